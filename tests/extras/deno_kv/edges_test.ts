/** The limits of reads, and the life of watches and borrowed clients. */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { KvU64, openKv } from "../../../src/extras/deno_kv/mod.ts";
import { decodeValue } from "../../../src/extras/deno_kv/values.ts";
import { KvorumError } from "../../../src/client/mod.ts";
import { DATABASES } from "../../../src/proto/database.ts";
import { ValueEncoding } from "../../../src/proto/kv_connect.ts";
import { until, watched, withClient } from "../../client/recipes/fixture.ts";
import { intercept } from "../../client/recipes/intercept.ts";

const valuesOf = (entries) => entries.map(({ value }) => value);

Deno.test("openKv() has Deno's limits on a read, and counts the keys of checks and deletes", () =>
  withClient(async ({ client }) => {
    using ours = await openKv(client);
    using denos = await Deno.openKv(":memory:");
    const keyOf = (bytes, at = 0) => [String(at).padEnd(bytes - 2)];
    const cases = [
      (kv, over) => kv.getMany(Array.from({ length: 10 + over }, (_, at) => [at])),
      (kv, over) => kv.get(keyOf(2_048 + over)),
      (kv, over) => kv.list({ start: keyOf(2_049 + over), end: [1] }).next(),
      (kv, over) => {
        const operation = kv.atomic().check({ key: keyOf(200 + over), versionstamp: null });
        for (let at = 0; at < 409; at++) operation.delete(keyOf(2_000, at));
        return operation.delete(keyOf(1_000)).commit();
      },
    ];
    for (const [at, call] of cases.entries()) {
      for (const kv of [denos, ours]) {
        await call(kv, 0);
        await assertRejects(() => call(kv, 1), TypeError, "max", `${at}`);
      }
    }
    await ours.list({ prefix: [] }, { batchSize: 1_000 }).next();
    await assertRejects(() => ours.list({ prefix: [] }, { batchSize: 1_001 }).next(), TypeError);
  }));

Deno.test("Kv.list() reads batches of Deno's sizes, with the caller's consistency", () =>
  withClient(async ({ client }) => {
    using kv = await openKv(client);
    const reads = [];
    intercept(client, (_method, { ranges: [{ limit }], isEventual }, send) => {
      reads.push([limit, isEventual]);
      return send();
    });
    for (
      const options of [
        {},
        { limit: 7, consistency: "eventual" },
        { limit: 5_000 },
        { batchSize: null },
      ]
    ) {
      await kv.list({ prefix: [] }, options).next();
    }
    assertEquals(reads, [[100, false], [7, true], [500, false], [100, false]]);
  }));

Deno.test("Kv.list() continues from a cursor that has URL-safe characters", () =>
  withClient(async ({ client }) => {
    using kv = await openKv(client);
    await kv.atomic().set([Uint8Array.of(0xff, 0xfe, 0xfb, 0xef, 0xbe)], 1).set(["z"], 2).commit();
    const first = kv.list({ prefix: [] }, { limit: 1 });
    await first.next();
    const { cursor } = first;
    assert(cursor.includes("-") && cursor.includes("_") && !/[+/]/.test(cursor), cursor);
    assertEquals(valuesOf(await Array.fromAsync(kv.list({ prefix: [] }, { cursor }))), [2]);
  }));

Deno.test("a KvU64 holds exactly 64 bits, and a stored one exactly eight bytes", async () => {
  assertEquals(new KvU64(2n ** 64n - 1n).value, 2n ** 64n - 1n);
  for (const value of [-1n, 2n ** 64n]) assertThrows(() => new KvU64(value), RangeError);
  for (const length of [7, 9]) {
    const stored = { encoding: ValueEncoding.LE64, value: new Uint8Array(length) };
    await assertRejects(() => decodeValue(stored), TypeError);
  }
});

Deno.test("Kv.watch() outlasts an outage, and fails and releases its client on a denial", () =>
  withClient(async ({ connect, pass }) => {
    const errors = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "PERMISSION_DENIED"];
    const clients = [];
    using kv = await openKv(() => {
      const borrowed = connect();
      intercept(borrowed, (method, _request, send) => {
        if (method !== DATABASES.Read) return send();
        const code = errors.shift();
        throw new KvorumError(code, code, { retryable: code === "UNAVAILABLE" });
      });
      clients.push(borrowed);
      return borrowed;
    });
    const reading = kv.watch([["a"]]).getReader().read();
    const state = watched(reading);
    await until(async () => (await pass(100), state.isSettled));
    await assertRejects(() => reading, KvorumError, "PERMISSION_DENIED");
    assert(clients.every(({ status }) => status.ended.aborted));
  }));

Deno.test("Kv.watch() copies its keys, and ends when it has none or its database is closed", () =>
  withClient(async ({ client }) => {
    using kv = await openKv(client);
    assertEquals(await Array.fromAsync(kv.watch([])), []);
    const key = ["a"];
    const reader = kv.watch([key]).getReader();
    key[0] = "changed";
    assertEquals((await reader.read()).value, [{ key: ["a"], value: null, versionstamp: null }]);
    const reading = reader.read();
    kv.close();
    assertEquals((await reading).done, true);
  }));

Deno.test("a key part that is a view of a larger buffer consists of the view's bytes", () =>
  withClient(async ({ client }) => {
    using kv = await openKv(client);
    await kv.set([Uint8Array.of(1, 2, 3, 4).subarray(1, 3)], "view");
    const entries = await Array.fromAsync(kv.list({ prefix: [] }));
    assertEquals(entries.map(({ key }) => key), [[Uint8Array.of(2, 3)]]);
  }));

Deno.test("a KvU64 moves between this database and Deno's own", () =>
  withClient(async ({ client }) => {
    using ours = await openKv(client);
    using denos = await Deno.openKv(":memory:");
    await ours.set(["n"], new Deno.KvU64(1n));
    await denos.atomic().set(["n"], (await ours.get(["n"])).value).sum(["n"], 2n).commit();
    assertEquals((await denos.get(["n"])).value, new KvU64(3n));
  }));

Deno.test("Kv.list() has the cursor that it was given, as in Deno", () =>
  withClient(async ({ client }) => {
    using ours = await openKv(client);
    using denos = await Deno.openKv(":memory:");
    for (const kv of [denos, ours]) {
      await kv.atomic().set([1], 1).set([2], 2).set([3], 3).commit();
      const first = kv.list({ prefix: [] }, { reverse: true, limit: 1 });
      assertThrows(() => first.cursor, Error, "before");
      await first.next();
      const rest = kv.list({ prefix: [] }, { reverse: true, cursor: first.cursor });
      assertEquals(rest.cursor, first.cursor);
      assertEquals(valuesOf(await Array.fromAsync(rest)), [2, 1]);
    }
    const truthy = ours.list({ prefix: [] }, { reverse: 1 });
    assertEquals(valuesOf(await Array.fromAsync(truthy)), [3, 2, 1]);
  }));

Deno.test("Deno.inspect() shows an atomic operation as it shows Deno's own", () =>
  withClient(async ({ client }) => {
    using ours = await openKv(client);
    using denos = await Deno.openKv(":memory:");
    const texts = (kv) =>
      [
        kv.atomic(),
        kv.atomic().check({ key: ["a"], versionstamp: null }).set(["a"], [1], { expireIn: 5 })
          .delete(["b"]).max(["c"], 1n),
      ].map((operation) => Deno.inspect(operation));
    assertEquals(texts(ours), texts(denos));
  }));
