/** What a program reads is what was stored, and a call that would change a value is refused. */
import { deepStrictEqual } from "node:assert/strict";
import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import * as K from "../../src/entries/client.ts";
import { testOnBoth, withClient } from "./recipes/fixture.ts";

testOnBoth("the bytes of every result convert to their text", async ({ client }) => {
  const { id: lease } = await client.leases.grant(60);
  const { revision } = await client.put("a/n", "5", { lease });
  await using watch = client.watch("a/n", { startRevision: revision });
  const { value: { events } } = await watch[Symbol.asyncIterator]().next();
  const results = [
    await client.get("a/n"),
    (await client.range({ prefix: "a/" })).kvs[0],
    await K.typed(client, K.bytesCodec).get("a/n"),
    events[0].kv,
    (await K.transact(client, (memory) => memory.get("a/n"))).value,
  ];
  for (const { key, value } of results) {
    assertEquals([`old/${key}`, Number(value) + 1, value.toString("utf8")], ["old/a/n", 6, "5"]);
    deepStrictEqual(value, Uint8Array.of(53));
    assertThrows(() => value.toString("base64"), TypeError, "Buffer.from");
  }
  assertEquals(Object.keys(results[0]).slice(0, 2), ["key", "value"]);

  const [folder] = await Array.fromAsync(K.listFolder(client, ""));
  const { keys } = await client.leases.state(lease, { keys: true });
  assertEquals([`${folder.key}`, `${keys}`], ["a/", "a/n"]);

  const queue = new K.Queue(client, "q");
  await queue.enqueue("item");
  await queue.enqueue("record", { jobId: "id" });
  const jobs = [];
  await K.work(queue, { untilEmpty: true }, ({ data }) => void jobs.push(`${data}`));
  assertEquals(jobs, ["item", "record"]);
});

Deno.test("binary values convert to different texts, and valid UTF-8 to its own", () =>
  withClient(async ({ client }) => {
    const textsOf = async (value) => {
      await client.put("k", value);
      const kv = await client.get("k");
      return { ofBytes: `${kv.value}`, ofKey: `${kv}`, text: kv.text() };
    };
    for (const byte of [200, 201]) {
      assertEquals(await textsOf(Uint8Array.of(0, byte)), {
        ofBytes: `0,${byte}`,
        ofKey: `0,${byte}`,
        text: "\0\uFFFD",
      });
    }
    const text = "é\uFFFD";
    assertEquals(await textsOf(text), { ofBytes: text, ofKey: text, text });
  }));

Deno.test("a JSON value's toJSON runs once, also that of an error", () =>
  withClient(async ({ client }) => {
    let callCount = 0;
    const failure = Object.assign(new Error("no"), { toJSON: () => ({ call: ++callCount }) });
    await K.typed(client).put("k", { failure, none: null });
    assertEquals((await K.typed(client).get("k")).value, { failure: { call: 1 }, none: null });
    assertEquals(callCount, 1);
  }));

Deno.test("typed values, jobs and metadata refuse what JSON would change", () =>
  withClient(async ({ client }) => {
    const writes = [
      (value) => K.typed(client).put("k", value),
      (value) => new K.Queue(client, "q", K.jsonCodec()).enqueue(value),
      (value) => K.Presence.join(client, "room", value),
    ];
    const cases = [
      [Infinity, "Infinity"],
      [{ list: [1, NaN] }, "NaN"],
      [{ at: new Date(NaN) }, "invalid date"],
      [{ hash: Uint8Array.of(1) }, "bytes"],
      [{ hash: new Uint8Array() }, "bytes"],
      [[Buffer.from("a")], "bytes"],
      [{ toJSON: () => -Infinity }, "-Infinity"],
      [{ failure: Object.assign(new Error("lost"), { code: 1 }) }, "drops its message"],
    ];
    for (const write of writes) {
      for (const [value, cause] of cases) await assertRejects(() => write(value), TypeError, cause);
    }
    assertEquals((await client.range({ all: true })).count, 0);

    const lookalike = { none: null, row: { 0: 1 }, file: { type: "Buffer" } };
    await K.typed(client).put("k", lookalike);
    assertEquals((await K.typed(client).get("k")).value, lookalike);

    class Vector extends Float32Array {
      toJSON = () => [...this];
    }
    await K.typed(client).put("k", { at: Vector.of(1, 2) });
    assertEquals((await K.typed(client).get("k")).value, { at: [1, 2] });
  }));

Deno.test("a builder can be extended once, whether or not its extension has committed", () =>
  withClient(async ({ client }) => {
    const base = client.txn().when(K.compare.missing("a"));
    const last = base.do(K.op.put("a", "1"));
    for (const succeeded of [true, false]) {
      assertThrows(() => base.do(K.op.put("b", "")), TypeError, "a function");
      await assertRejects(() => base.commit(), TypeError, "a function");
      assertEquals((await last.commit()).succeeded, succeeded);
    }
  }));

Deno.test("transact() says to await a read that is no longer needed", () =>
  withClient(async ({ client }) => {
    const run = (memory) => void Promise.allSettled([memory.get("k")]);
    await assertRejects(() => K.transact(client, run), TypeError, "no longer needed");
  }));

Deno.test("namespaced() takes null and NaN for an unset ID only as a whole segment", () =>
  withClient(({ client }) => {
    for (const prefix of ["null/", "t:null:", "t/NaN/x/", "t-undefined/"]) {
      assertThrows(() => K.namespaced(client, prefix), TypeError, "unset ID");
    }
    for (
      const prefix of ["u/jane.null@example.com/", "u/null@example.com:", "u/jo null/", "a-NaN/"]
    ) {
      K.namespaced(client, prefix);
    }
  }));

Deno.test("limit: Infinity reads a whole range", () =>
  withClient(async ({ client }) => {
    for (const key of ["a", "b"]) await client.put(key, "1");
    const [all, options] = [{ all: true }, { limit: Infinity }];
    const lists = [
      (await client.range(all, options)).kvs,
      (await client.txn().do(K.op.range(all, options)).commit()).results[0].kvs,
      await K.typed(client).range(all, options),
      await Array.fromAsync(client.entries(all, options)),
      await Array.fromAsync(K.streamRange(client, all, options)),
    ];
    for (const list of lists) assertEquals(list.map(({ name }) => name), ["a", "b"]);
  }));

Deno.test("a Unix time is refused as a duration, and a longer duration is not", () =>
  withClient(async ({ connect }) => {
    const client = connect({ wallOffsetMs: Date.now() });
    const ttlSeconds = Date.now() / 1_000 + 60;
    const queue = new K.Queue(client, "q");
    const calls = [
      () => client.put("k", "", { ttlSeconds }),
      () => client.increment("k", { ttlSeconds }),
      () => client.touch("k", { ttlSeconds }),
      () => client.leases.grant(ttlSeconds),
      () => queue.enqueue("", { delayMs: client.clock.wallMs() + 60_000 }),
      () => queue.reschedule("id", { delayMs: client.clock.wallMs() }),
    ];
    for (const call of calls) await assertRejects(call, TypeError, "Unix time");

    const centurySeconds = 100 * 365 * 86_400;
    await client.put("k", "", { ttlSeconds: centurySeconds });
    await queue.enqueue("", { delayMs: 1_000 * centurySeconds });
    assertEquals((await queue.counts()).delayed, 1);
  }));

Deno.test("work() refuses a handler that expects a callback, before it claims a job", () =>
  withClient(async ({ client }) => {
    const queue = new K.Queue(client, "q");
    await queue.enqueue("");
    await assertRejects(() => K.work(queue, (_job, done) => done()), TypeError, "done");
    assertEquals((await queue.counts()).waiting, 1);
  }));
