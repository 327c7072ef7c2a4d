/** Runs Deno's KV client against Kvorum, with a local database as the reference. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { concatBytes } from "../../../src/base/bytes.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import {
  entriesPrefix,
  readRecord,
  recordKey,
} from "../../../src/core/state_machine/databases/layout.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { NO_LEASE } from "../../../src/core/mvcc/results.ts";
import { INTERNAL_CONTEXT } from "../../../src/api/call_context.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { AtomicWrite, Mutation, ReadRange, SnapshotRead } from "../../../src/proto/kv_connect.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { until } from "../../support/until.ts";
import { ServedDatabases } from "./served_databases.ts";
import { sized } from "../../support/size.ts";

/** Maps versionstamps to their ranks, because only their order is comparable across databases. */
class Stamps {
  readonly #seen = new Set<string>();

  note(value: unknown): void {
    JSON.stringify(value, (key, inner) => {
      if (key === "versionstamp" && typeof inner === "string") this.#seen.add(inner);
      return typeof inner === "bigint" ? String(inner) : inner;
    });
  }

  placeOf(stamp: string | null): number | null {
    return stamp === null ? null : [...this.#seen].sort().indexOf(stamp);
  }
}

const KEYS: readonly Deno.KvKey[] = [["a"], ["a", 1], ["a", 2n], ["b", true], ["b", "x"]];
const value = fc.oneof(
  fc.constantFrom("text", 1, -2.5, 7n, -(2n ** 70n), null, undefined, true),
  fc.constant({ nested: [1, new Map([["x", new Date(0)]])] }),
  fc.constantFrom(new Deno.KvU64(3n), new Deno.KvU64(2n ** 64n - 1n), new Uint8Array([1, 2])),
);
const operand = fc.constantFrom<unknown>(new Deno.KvU64(5n), 5n, -5n, 2.5, -1, 3);
const bounds = fc.constantFrom<object>({}, {}, { min: 0 }, { max: 6, clamp: true }, { min: 0n });

const place = fc.nat(KEYS.length - 1);
const mutation = fc.oneof(
  fc.record({ type: fc.constant("set"), place, value }),
  fc.record({ type: fc.constant("delete"), place }),
  fc.record({ type: fc.constant("sum"), place, value: operand, bounds }),
  fc.record({ type: fc.constantFrom("min", "max"), place, value: fc.constant(new Deno.KvU64(4n)) }),
);
/** A check claims that an entry is absent, has its current version, or has an old version. */
const check = fc.record({ place, claims: fc.constantFrom("absent", "present", "old") });
const write = fc.record({
  checks: fc.array(check, { maxLength: 1 }),
  mutations: fc.array(mutation, { minLength: 0, maxLength: 3 }),
});
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;

async function entriesOf(kv: Deno.Kv, options?: Deno.KvListOptions) {
  const entries = await Array.fromAsync(kv.list({ prefix: [] }, options));
  return entries.map(({ key, value, versionstamp }) => ({ key, value, versionstamp }));
}

/**
 * Commits a write.
 * @returns its versionstamp, or null if a check failed
 */
async function commit(kv: Deno.Kv, old: string | null, write: Write): Promise<string | null> {
  const atomic = kv.atomic();
  for (const { place, claims } of write.checks) {
    const { versionstamp } = await kv.get(KEYS[place]);
    const claimed = { absent: null, present: versionstamp, old }[claims] ?? null;
    atomic.check({ key: KEYS[place], versionstamp: claimed });
  }
  for (const { place, ...rest } of write.mutations) {
    const { bounds = {}, ...mutation } = { bounds: undefined, ...rest };
    // Deno's types allow only sums of Deno.KvU64.
    atomic.mutate({ key: KEYS[place], ...mutation, ...bounds } as Deno.KvMutation);
  }
  const result = await atomic.commit();
  return result.ok ? result.versionstamp : null;
}

Deno.test("A database behaves like a local one for random atomic writes", async () => {
  await using served = new ServedDatabases();
  const token = await served.create("shop");
  await fc.assert(
    fc.property(fc.array(write, { minLength: 1, maxLength: 12 }), async (writes) => {
      using remote = await served.open("shop", token);
      using local = await Deno.openKv(":memory:");
      for (const { key } of await entriesOf(remote)) await remote.delete(key);
      const stamps = [new Stamps(), new Stamps()];
      const old: (string | null)[] = [null, null];
      for (const write of writes) {
        const results = await Promise.all([remote, local].map(async (kv, i) => {
          try {
            const versionstamp = await commit(kv, old[i], write);
            old[i] ??= versionstamp;
            return { versionstamp };
          } catch (error) {
            assert(error instanceof Error);
            return "refused";
          }
        }));
        // A local database keeps the mutations that precede a rejected one.
        if (results.every((result) => result === "refused")) return;
        const states = await Promise.all([remote, local].map((kv) => entriesOf(kv)));
        states.forEach((state, i) => stamps[i].note([results[i], state]));
        const seen = states.map((state, i) => ({
          result: results[i] === "refused"
            ? "refused"
            : stamps[i].placeOf((results[i] as { versionstamp: string | null }).versionstamp),
          entries: state.map((entry) => ({
            ...entry,
            versionstamp: stamps[i].placeOf(entry.versionstamp),
          })),
        }));
        assertEquals(seen[0], seen[1]);
      }
    }),
    { numRuns: sized(10, 60) },
  );
  assertEquals(served.errors, []);
});

Deno.test("A database accepts and rejects the same sums as a local one", async () => {
  await using served = new ServedDatabases();
  using remote = await served.open("shop", await served.create("shop"));
  using local = await Deno.openKv(":memory:");
  const u64 = (value: bigint) => new Deno.KvU64(value);
  const values = [u64(2n ** 64n - 1n), u64(3n), 3n, -(2n ** 100n), 4, 0.1, -0, "text", null];
  const limits = [
    {},
    { min: 0 },
    { max: 5 },
    { min: 0n, clamp: true },
    { max: 5n },
    { clamp: true },
  ];
  const sums = await Promise.all([remote, local].map(async (kv) => {
    const outcomes: unknown[] = [];
    for (const old of values) {
      for (const value of values) {
        for (const limit of limits) {
          await kv.set(["sum"], old);
          const sum = { type: "sum", key: ["sum"], value, ...limit } as Deno.KvMutation;
          const done = await kv.atomic().mutate(sum).commit().then(() => true, () => false);
          outcomes.push({ old, value, limit, done, sum: done && (await kv.get(["sum"])).value });
        }
      }
    }
    return outcomes;
  }));
  sums[0].forEach((sum, i) => assertEquals(sum, sums[1][i]));
});

Deno.test("A database lists in both directions, in pages and from cursors, like a local one", async () => {
  await using served = new ServedDatabases();
  using remote = await served.open("shop", await served.create("shop"));
  using local = await Deno.openKv(":memory:");
  const responses = await Promise.all([remote, local].map(async (kv) => {
    for (let i = 0; i < 250; i++) await kv.set(["item", i], i);
    await kv.set(["other"], "text");
    const outcomes: unknown[] = [];
    for (const reverse of [false, true]) {
      for (const options of [{ batchSize: 7 }, { limit: 3 }, { batchSize: 500 }]) {
        const iterator = kv.list({ prefix: ["item"] }, { ...options, reverse });
        const found = await Array.fromAsync(iterator);
        outcomes.push(found.map(({ key }) => key), iterator.cursor);
      }
      const first = kv.list({ prefix: ["item"] }, { limit: 10, reverse });
      for await (const _ of first);
      const { cursor } = first;
      const next = await Array.fromAsync(
        kv.list({ prefix: ["item"] }, { limit: 4, reverse, cursor }),
      );
      outcomes.push(next.map(({ value }) => value));
    }
    outcomes.push(
      await Array.fromAsync(kv.list({ start: ["item", 5], end: ["item", 9] }), ({ key }) => key),
    );
    const many = await kv.getMany([["item", 3], ["nothing"], ["other"]]);
    outcomes.push(many.map(({ value }) => value));
    return outcomes;
  }));
  assertEquals(responses[0], responses[1]);
});

const keyPart: fc.Arbitrary<Deno.KvKeyPart> = fc.oneof(
  fc.string({ unit: "grapheme", maxLength: 4 }),
  fc.uint8Array({ maxLength: 3 }),
  fc.double({ noNaN: true }),
  fc.constantFrom(0, -0, 1, -1, Infinity, -Infinity),
  fc.bigInt({ min: -(2n ** 80n), max: 2n ** 80n }),
  fc.constantFrom(0n, 255n, 256n, -255n, -256n, 2n ** 64n - 1n, 2n ** 64n, -(2n ** 64n)),
  fc.boolean(),
);

Deno.test("A database orders arbitrary keys like a local one", async () => {
  await using served = new ServedDatabases();
  using remote = await served.open("order", await served.create("order"));
  const key = fc.array(keyPart, { minLength: 1, maxLength: 3 });
  const keys = await fc.sample(key, { numRuns: 900, seed: 20 });
  using local = await Deno.openKv(":memory:");
  const seen = await Promise.all([remote, local].map(async (kv) => {
    for (let i = 0; i < keys.length; i += 300) {
      const atomic = kv.atomic();
      keys.slice(i, i + 300).forEach((key, at) => atomic.set(key, i + at));
      assert((await atomic.commit()).ok);
    }
    const values = async (options?: Deno.KvListOptions) =>
      (await entriesOf(kv, options)).map(({ key, value }) => [key, value]);
    return [await values(), await values({ reverse: true })];
  }));
  assertEquals(seen[0], seen[1]);
  assert(seen[0][0].length > 500);
});

Deno.test("A database expires entries and notifies their watchers", async () => {
  await using served = new ServedDatabases();
  using kv = await served.open("shop", await served.create("shop"));
  await kv.set(["session"], "ann", { expireIn: 30_000 });
  await kv.set(["kept"], 1);
  const watch = kv.watch([["session"], ["kept"]]).getReader();
  const next = async () => (await watch.read()).value?.map(({ value }) => value);
  assertEquals(await next(), ["ann", 1]);
  served.member.state.nowMs = 29_000;
  assertEquals((await kv.get(["session"])).value, "ann");
  served.member.state.nowMs = 31_000;
  assertEquals((await kv.get(["session"])).value, null);
  assertEquals(await Array.fromAsync(kv.list({ prefix: [] }), ({ key }) => key), [["kept"]]);
  // Checks also treat an expired entry as absent.
  const check = { key: ["session"], versionstamp: null };
  assertEquals((await kv.atomic().check(check).set(["session"], "bob").commit()).ok, true);
  assertEquals(await next(), ["bob", 1]);
  await watch.cancel();
});

Deno.test("A database watch continues after its member installs a compacted snapshot", async () => {
  await using served = new ServedDatabases();
  using kv = await served.open("shop", await served.create("shop"));
  await kv.set(["price"], 1);
  const watch = kv.watch([["price"]]).getReader();
  const next = async () => (await watch.read()).value?.[0].value;
  assertEquals(await next(), 1);
  const { machine } = served.member;
  const ahead = new Machine();
  const behind = machine.snapshot();
  ahead.restore(behind.header, behind.segments);
  const record = readRecord(ahead.store.get(recordKey("shop"))!.value)!;
  const place = concatBytes([entriesPrefix(record.id), encodeUtf8("\x02price\0")]);
  const { value } = ahead.store.get(place)!;
  for (let i = 0; i < 5; i++) {
    const txn = ahead.store.begin();
    txn.put(place, value, NO_LEASE);
    txn.end();
  }
  ahead.store.compact(ahead.store.revision);
  const { header, segments } = ahead.snapshot();
  machine.restore(header, segments);
  await kv.set(["price"], 2);
  while (await next() !== 2) { /* The snapshot's state may be reported first. */ }
  await watch.cancel();
});

Deno.test("A database requires its own valid token", async () => {
  await using served = new ServedDatabases();
  const token = await served.create("shop");
  await served.create("bank");
  await assertRejects(() => served.open("bank", token), Error, "no database");
  await assertRejects(() => served.open("nothing", token), Error, "no database");
  await assertRejects(() => served.open("shop", `${token}x`), Error, "401");
});

Deno.test("A read-only token cannot write, and a revoked token cannot read", async () => {
  await using served = new ServedDatabases();
  using kv = await served.open("shop", await served.create("shop"));
  await kv.set(["a"], 1);
  const { databases } = served.services;
  const tokenRequest = { name: "shop", readOnly: true, ttlSeconds: 3_600 };
  const { token, id } = await databases.tokenAdd(tokenRequest, INTERNAL_CONTEXT);
  using reader = await served.open("shop", token);
  assertEquals((await reader.get(["a"])).value, 1);
  await assertRejects(() => reader.set(["a"], 2), Error, "read-only");
  await databases.tokenRemove({ name: "shop", id }, INTERNAL_CONTEXT);
  await assertRejects(() => reader.get(["a"]), Error, "is not valid for it");
});

Deno.test("A dropped database leaves no keys, and its tokens do not open a new one of the same name", async () => {
  await using served = new ServedDatabases();
  const token = await served.create("shop");
  using kv = await served.open("shop", token);
  for (let i = 0; i < 20; i++) await kv.set(["a", i], i);
  const { databases } = served.services;
  await databases.drop({ name: "shop" }, INTERNAL_CONTEXT);
  assertEquals(served.member.machine.store.keyCount, 0);
  await assertRejects(() => kv.set(["a"], 1), Error, "is not valid for it");
  using anew = await served.open("shop", await served.create("shop"));
  assertEquals((await anew.get(["a", 1])).value, null);
  await assertRejects(() => kv.get(["a", 1]), Error, "is not valid for it");
});

Deno.test("A failed create leaves no database behind", async () => {
  await using served = new ServedDatabases();
  const { member, services: { databases } } = served;
  using kv = await served.open("shop", await served.create("shop"));
  await kv.set(["a"], 1);
  const { propose } = member;
  member.propose = (kind, ...rest) => {
    if (kind !== CommandKind.DeleteRange) return propose.call(member, kind, ...rest);
    return Promise.reject(new MemberError("leader changed", ""));
  };
  // The next create deletes the keys left by the failed drop.
  await assertRejects(() => databases.drop({ name: "shop" }, INTERNAL_CONTEXT), MemberError);
  await assertRejects(() => served.create("bank"), MemberError);
  assertEquals((await databases.list({}, INTERNAL_CONTEXT)).databases, []);
  member.propose = propose;
  await served.open("bank", await served.create("bank")).then((bank) => bank.close());
  assertEquals(member.machine.store.keyCount, 1);
});

Deno.test("A full database accepts deletes, and then writes that fit", async () => {
  await using served = new ServedDatabases();
  const { token } = await served.services.databases.create(
    { name: "small", quotaBytes: 10_000 },
    INTERNAL_CONTEXT,
  );
  using kv = await served.open("small", token);
  for (let i = 0; i < 3; i++) await kv.set(["a", i], new Uint8Array(3_000));
  await assertRejects(() => kv.set(["a", 3], new Uint8Array(3_000)), Error, "full");
  await kv.delete(["a", 0]);
  // Let the smaller size be measured.
  served.member.state.nowMs += 1;
  await until(() => kv.set(["a", 3], new Uint8Array(3_000)).then(() => true, () => false));
});

Deno.test("KvConnect validates requests and reports what is wrong", async () => {
  await using served = new ServedDatabases();
  const token = await served.create("shop");
  const post = async (path: string, body: BodyInit, headers: HeadersInit = {}) => {
    const response = await fetch(served.http1Url("shop") + path, {
      method: "POST",
      body,
      headers: { authorization: `Bearer ${token}`, ...headers },
    });
    return { status: response.status, text: await response.text() };
  };
  const described = await post("", `{"supportedVersions":[1,2,3]}`);
  const { databaseId, endpoints, version } = JSON.parse(described.text);
  assertEquals([version, endpoints[0].url], [3, "./shop/strong"]);
  const first = JSON.parse((await post("", "")).text);
  assertEquals([first.version, URL.canParse(first.endpoints[0].url)], [1, true]);
  assertEquals((await post("", `{"supportedVersions":[4]}`)).status, 400);
  assertEquals((await post("", "not json")).status, 400);
  const headers = { "x-denokv-database-id": databaseId };
  const read = (ranges: Partial<ReadRange>[]) =>
    encodeToBytes(SnapshotRead, { ranges: ranges.map((range) => create(ReadRange, range)) });
  const send = (method: string, body: Uint8Array) =>
    post(`/strong/${method}`, body as Uint8Array<ArrayBuffer>, headers);
  served.member.linearized = 0;
  assertEquals((await send("snapshot_read", read([{ limit: 1 }]))).status, 200);
  assertEquals(served.member.linearized, 1);
  const one = read([{ limit: 1 }]) as Uint8Array<ArrayBuffer>;
  assertEquals((await post("/eventual/snapshot_read", one, headers)).status, 200);
  assertEquals(served.member.linearized, 1);
  assertEquals((await send("snapshot_read", read([{ limit: 0 }]))).status, 400);
  assertEquals((await send("snapshot_read", read([{ limit: 1_001 }]))).status, 400);
  assertEquals((await send("snapshot_read", Uint8Array.of(0xff))).status, 400);
  assertEquals((await send("nothing", read([]))).status, 404);
  assertEquals((await post("/strong/snapshot_read", "")).status, 400);
  const write = (mutation: Partial<Mutation>) =>
    encodeToBytes(AtomicWrite, {
      checks: [],
      enqueues: [],
      mutations: [create(Mutation, { key: Uint8Array.of(1), ...mutation })],
    });
  const value = { encoding: 2, data: new Uint8Array(7) };
  assertEquals((await send("atomic_write", write({ mutationType: 1, value }))).status, 400);
  assertEquals((await send("atomic_write", write({ mutationType: 1 }))).status, 400);
  assertEquals((await send("atomic_write", write({ mutationType: 77, value }))).status, 400);
  const queued = encodeToBytes(AtomicWrite, {
    checks: [],
    mutations: [],
    enqueues: [{ payload: new Uint8Array(1) }],
  });
  assertMatch((await send("atomic_write", queued)).text, /Queue/);
});

Deno.test("A write with an unknown outcome is not retried, but a rejected one is", async () => {
  await using served = new ServedDatabases();
  using kv = await served.open("shop", await served.create("shop"));
  const { state } = served.member;
  state.refusal = new MemberError("timed out", "");
  await assertRejects(() => kv.set(["a"], 1), Error, "outcome of the write is unknown");
  state.refusal = new MemberError("too many requests", "");
  const done = kv.set(["a"], 2);
  const before = served.member.refused;
  await until(() => served.member.refused > before + 1);
  state.refusal = null;
  assertEquals((await done).ok, true);
});
