/** Workers, producers and schedules of the previous release, beside the current ones. */
import { assert, assertEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import * as current from "../../src/entries/client.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { until } from "../support/until.ts";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES } from "./releases.ts";

const JOB_COUNT = 600;

for (const server of ["current", PREVIOUS]) {
  Deno.test(`clients of ${PREVIOUS} share queues and schedules on a ${server} server`, {
    ignore: !hasHistory,
  }, async (t) => {
    const release = await cachedRelease(RELEASES[PREVIOUS]);
    const previous = await import(pathToFileURL(`${release.root}/src/client/mod.ts`).href);
    const program = server === PREVIOUS ? release.program : undefined;
    await using cluster = new LocalCluster(1, ["--storage", "memory"], program);
    await cluster.start();
    await using clients = new AsyncDisposableStack();
    const connect = (library) =>
      clients.use(library.connect(cluster.members[0].clientUrl, { deadlineMs: 60_000 }));
    const [ours, theirs] = [current, previous].map((it) => new it.Queue(connect(it), "q"));

    await t.step("every job succeeds once", async () => {
      const serials = Array.from({ length: JOB_COUNT }, (_, i) => i);
      const optionsOf = (i) => i % 10 === 0 ? { jobId: `${i}`, delayMs: i } : {};
      await Promise.all(serials.map((i) => (i % 3 ? ours : theirs).enqueue(`${i}`, optionsOf(i))));
      const [stop, done, winners] = [new AbortController(), [], new Set()];
      const options = { signal: stop.signal, ttlSeconds: 600, backoff: { minMs: 1 }, onError() {} };
      await Promise.all(Array.from({ length: 12 }, (_, i) => {
        const library = i % 2 ? current : previous;
        return library.work(connect(library), "q", options, ({ item, attempt }) => {
          if (Number(item.text()) % 25 === 0 && attempt === 1) throw new Error("injected");
          winners.add(library);
          if (done.push(Number(item.text())) === JOB_COUNT) stop.abort();
        });
      }));
      assertEquals([done.sort((a, b) => a - b), winners.size], [serials, 2]);
    });

    await t.step("each release runs the jobs that the other's crash has interrupted", async () => {
      const names = [..."abcdefgh"];
      for (const [i, name] of names.entries()) {
        await ours.enqueue(name, i % 2 ? { jobId: name } : {});
      }
      const options = { concurrency: 3, attempts: 20, ttlSeconds: 600 };
      const done = [];
      for (const library of [previous, current, current, previous, previous, current]) {
        const [client, stuck] = [connect(library), Promise.withResolvers<string>()];
        let count = 0;
        // Its first job succeeds, and it crashes during the next.
        library.work(client, "q", options, ({ item, key }) => {
          if (count++ > 0) return new Promise(() => stuck.resolve(key));
          done.push(item.text());
        });
        const { lease } = await ours.client.get(await stuck.promise);
        await until(async () => {
          const { waiting, active } = await ours.counts();
          return waiting + active + done.length === names.length;
        });
        await client.transport.close();
        await ours.client.leases.revoke(lease);
      }
      await previous.work(theirs, { ...options, untilEmpty: true }, ({ item }) => {
        done.push(item.text());
      });
      assertEquals(done.sort(), names);
    });

    await t.step("each release finds and cancels the other's delayed job", async () => {
      for (const [producer, other] of [[ours, theirs], [theirs, ours]]) {
        await producer.enqueue("later", { jobId: "a", delayMs: 9_000_000 });
        assertEquals([(await other.get("a")).state, await other.cancel("a")], ["delayed", true]);
      }
      assertEquals((await ours.client.range({ prefix: "__q/" })).kvs, []);
    });

    await t.step("a worker stays inside its namespace", async () => {
      await ours.enqueue("outside");
      const inside = current.namespaced(connect(current), "a/");
      for (const client of [inside, current.namespaced(inside, "b/")]) {
        const run = [];
        await new current.Queue(client, "q").enqueue("inside");
        await current.work(client, "q", { untilEmpty: true }, ({ item }) => {
          run.push(item.text());
        });
        assertEquals(run, ["inside"]);
      }
    });

    await t.step("a schedule continues from one release to the other", async () => {
      const times = [];
      for (const library of [previous, current, previous, current]) {
        const stop = new AbortController();
        const options = { everySeconds: 0.1, signal: stop.signal };
        await library.schedule(connect(library), "s", options, ({ time }) => {
          if (times.push(time.getTime()) % 2 === 0) stop.abort();
        });
      }
      assert(times.every((ms, i) => ms === times[0] + 100 * i), `${times}`);
    });
  });
}
