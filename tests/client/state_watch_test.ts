import { assertEquals, assertRejects } from "@std/assert";
import { MultiplexServer } from "../support/multiplex_server.ts";
import { connect, KvorumError, watchState } from "../../src/client/mod.ts";
import { LocalMember } from "../support/local_member.ts";
import { intercept } from "./recipes/intercept.ts";

Deno.test("watchState() yields a snapshot and then each change", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using client = connect(() => server.connect());
  for (let i = 0; i < 3; i++) await client.put(`k${i}`, `${i}`);
  const controller = new AbortController();
  const updates = watchState(client, { prefix: "k" }, { signal: controller.signal });
  const first = (await updates.next()).value;
  assertEquals(first?.type === "snapshot" && [first.revision, first.kvs.length], [4, 3]);
  await client.delete("k1");
  const second = (await updates.next()).value;
  assertEquals(second?.type === "change" && [second.revision, second.events[0].type], [
    5,
    "delete",
  ]);
  const third = updates.next();
  controller.abort(new Error("aborted"));
  await assertRejects(() => third, Error, "aborted");
});

Deno.test("watchState() yields a new snapshot after missed revisions were compacted", async () => {
  const member = new LocalMember();
  using first = new MultiplexServer({ backend: member });
  using second = new MultiplexServer({ backend: member });
  let server = first;
  await using client = connect(() => server.connect());
  await using writer = connect(() => second.connect());
  await client.put("k", "1");
  const updates = watchState(client, "k");
  await updates.next();
  const next = updates.next();
  first.close();
  for (let i = 2; i < 6; i++) await writer.put("k", `${i}`);
  await writer.compact(6);
  server = second;
  const { value } = await next;
  assertEquals(value?.type === "snapshot" && [value.revision, value.kvs[0].text()], [6, "5"]);
  await writer.put("k", "6");
  const change = (await updates.next()).value;
  assertEquals(change?.type === "change" && change.events[0].kv.text(), "6");
  await updates.return();
});

for (const range of [{ prefix: "k" }, { from: "k" }, { all: true }]) {
  Deno.test(`watchState() reads each key of a large range once: ${Object.keys(range)}`, async () => {
    using server = new MultiplexServer({ backend: new LocalMember() });
    await using client = connect(() => server.connect());
    const names = Array.from({ length: 1_100 }, (_, i) => `k${1_000 + i}`);
    await Promise.all(names.map((name) => client.put(name, "")));
    let readCount = 0;
    intercept(client, async (_method, _request, send) => {
      const response = await send();
      readCount += response.kvs?.length ?? 0;
      // No later page may show this write.
      if (response.more) await client.put("k9", "");
      return response;
    });
    const updates = watchState(client, range);
    assertEquals((await updates.next()).value.kvs.map(({ name }) => name), names);
    assertEquals(readCount, names.length);
    assertEquals((await updates.next()).value.events[0].kv.name, "k9");
    await updates.return();
  });
}

/** Holds a client's next watch back until its first read has a response, and `run` has ended. */
function readBeforeWatch({ transport }, run: () => Promise<unknown>, failsFirst: boolean): void {
  const { call, open } = transport;
  const hasRun = Promise.withResolvers();
  transport.call = (...args) => {
    transport.call = call;
    return call.apply(transport, args).finally(() => run().then(hasRun.resolve));
  };
  transport.open = (...args) => {
    transport.open = open;
    const stream = hasRun.promise.then(() => {
      if (failsFirst) throw new KvorumError("UNAVAILABLE", "no connection", { retryable: true });
      return open.apply(transport, args);
    });
    return {
      next: () => stream.then((it) => it.next()),
      cancel: () => void stream.then((it) => it.cancel(), () => {}),
    };
  };
}

Deno.test("watchState() misses no write between its first page and its watch", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using client = connect(() => server.connect());
  await client.put("k", "before");
  readBeforeWatch(client, () => client.put("k", "between"), false);
  const updates = watchState(client, "k");
  assertEquals((await updates.next()).value.kvs[0].text(), "between");
  await updates.return();
});

Deno.test("watchState() discards the first page of a cluster that was then recreated", async () => {
  using old = new MultiplexServer({ backend: new LocalMember() });
  using recreated = new MultiplexServer({ backend: new LocalMember() });
  let server = old;
  await using client = connect(() => server.connect());
  for (let i = 0; i < 5; i++) await client.put("k", "old");
  readBeforeWatch(client, () => {
    server = recreated;
    old.close();
    return client.put("k", "new");
  }, true);
  const updates = watchState(client, "k");
  assertEquals((await updates.next()).value.kvs[0].text(), "new");
  await updates.return();
});
