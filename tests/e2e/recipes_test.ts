import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  connect,
  FetchTransport,
  liveOwners,
  ownPartitions,
  PriorityQueue,
  Queue,
  rateLimit,
  schedule,
  transact,
  work,
} from "../../src/entries/client.ts";
import { aborted } from "../../src/client/recipes/wait.ts";
import { openStore } from "../../src/host/serverless/mod.ts";
import { until } from "../support/until.ts";
import { ETCD, LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";

/** Uses the recipes that depend most on their server. */
async function useRecipes(client, largeBytes) {
  const queue = new PriorityQueue(client, "q");
  const items = ["bad", "x".repeat(largeBytes), ...Array.from({ length: 40 }, (_, i) => `${i}`)];
  await Promise.all(items.map((item, i) => queue.enqueue(item, i % 3)));
  await new Queue(client, "q").enqueue("plain");
  const stop = new AbortController();
  const done = [];
  const options = {
    concurrency: 8,
    attempts: 2,
    backoff: { minMs: 10 },
    onError() {},
    signal: stop.signal,
  };
  const workers = Promise.all([1, 2, 3].map(() =>
    work(client, "q", options, ({ item }) => {
      if (item.text() === "bad") throw new Error("fails");
      done.push(item.text());
    })
  ));
  const isOver = async () => done.length >= items.length && await queue.deadLetters.count() === 1;
  await Promise.race([workers, until(isOver)]);
  stop.abort();
  await workers;
  assertEquals(done.sort(), [...items.slice(1), "plain"].sort());

  const permit = (perSeconds) => rateLimit(client, `rate ${perSeconds}`, { count: 1, perSeconds });
  assertEquals((await permit(600)).isAllowed, true);
  const { isAllowed, retryAfterMs } = await permit(600);
  assert(!isAllowed && retryAfterMs > 500_000 && retryAfterMs <= 600_000, `${retryAfterMs}`);
  await permit(1);
  await until(async () => (await permit(1)).isAllowed);

  const ran = new AbortController();
  await schedule(client, "s", { everySeconds: 0.1, signal: ran.signal }, () => ran.abort());
  for (let i = 0; i < 3; i++) await client.put("expiring", "v", { ttlSeconds: 7_777 });
  const states = await Promise.all(
    (await client.leases.list()).map((id) => client.leases.state(id)),
  );
  assertEquals(states.filter(({ ttlSeconds }) => ttlSeconds === 7_777).length, 1);
  await usePartitions(client);
}

/** Each partition lists its owners in a fenced checkpoint, while two workers come and go. */
async function usePartitions(client) {
  const count = 120;
  const start = (value: string) => {
    const stop = new AbortController();
    const options = {
      count,
      value,
      signal: stop.signal,
      onError: (error) => Promise.reject(error),
    };
    const done = ownPartitions(client, "p", options, async ({ partition, signal, fence }) => {
      const key = `owners/${partition}`;
      const earlier = (await client.get(key))?.text() ?? "";
      runCount++;
      await aborted(signal);
      await transact(client, (memory) => memory.put(key, earlier + value), { when: [fence] });
    });
    return () => (stop.abort(), done);
  };
  let runCount = 0;
  await using owners = await liveOwners(client, "p");
  const stopA = start("a");
  await until(() => runCount === count);
  await assertRejects(() => ownPartitions(client, "p", { count: 2 }, () => {}), Error, "use 120");
  const stopB = start("b");
  await until(() => runCount === 1.5 * count);
  await stopA();
  await until(() => runCount === 2 * count);
  await owners.until((values) => values.every((value) => value === "b"));
  await stopB();
  const { kvs } = await client.range({ prefix: "owners/" });
  assertEquals(kvs.map((kv) => kv.text()), Array(count).fill("ab"));
}

Deno.test("recipes work on etcd", { ignore: lacks("etcd") }, async () => {
  await using cluster = new LocalCluster(1, [], ETCD);
  await cluster.start();
  const url = cluster.members[0].clientUrl;
  await using client = connect(url, { transport: new FetchTransport([url]) });
  await useRecipes(client, 1_000_000);
});

Deno.test("recipes work on a server with low request limits", async () => {
  await using cluster = new LocalCluster(1, ["--max-request-bytes=8192", "--max-txn-ops=16"]);
  await cluster.start();
  await using client = connect(cluster.members[0].clientUrl);
  await useRecipes(client, 8_000);
});

Deno.test("recipes work on the serverless store", async () => {
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv });
  await useRecipes(store.client, 100_000);
});
