import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { KV } from "../../src/proto/kv.ts";
import { intercept } from "./recipes/intercept.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";
import {
  type Clock,
  compare,
  connect,
  type KvorumClient,
  KvorumError,
  leasing,
  namespaced,
  op,
  OutcomeUnknownError,
  transact,
} from "../../src/client/mod.ts";
import { CommandKind } from "../../src/proto/command.ts";
import { channelPair } from "../../src/net/channel/channel.ts";
import { MemberError } from "../../src/backend/errors.ts";
import { PLATFORM_CLOCK } from "../../src/platform/clock.ts";
import { LocalMember } from "../support/local_member.ts";
import { TurningClock } from "../support/manual_clock.ts";
import { until } from "../support/until.ts";
import { everyTransport } from "./every_transport.ts";
import { turn } from "./recipes/fixture.ts";

const PREFIX = "leasing/";

interface Fixture {
  readonly member: LocalMember;
  /** A client without a cache. */
  readonly plain: KvorumClient;
  /** Another process's client with a cache. */
  readonly cached: (clock?: Clock) => KvorumClient;
}

/** Silences a cache's watches on its keys, which would hide a write that has revoked nothing. */
function withoutKeyWatches(client: KvorumClient): KvorumClient {
  const { transport } = client;
  const open = transport.open.bind(transport);
  const silent = { next: () => new Promise(() => {}), send() {}, cancel() {} };
  transport.open = (method, request) =>
    request.createRequest?.watchId ? silent : open(method, request);
  return client;
}

async function withFixture(run: (fixture: Fixture) => Promise<void>): Promise<void> {
  using member = new LocalMember();
  using server = new MultiplexServer({ backend: member });
  await using stack = new AsyncDisposableStack();
  const connected = (clock: Clock = PLATFORM_CLOCK) =>
    stack.use(connect(() => server.connect(), { clock }));
  const cached = (clock?: Clock) => stack.use(leasing(withoutKeyWatches(connected(clock)), PREFIX));
  await run({ member, plain: connected(), cached });
}

/** The number of reads and writes that reach the member during `run`. */
async function requestsDuring(member: LocalMember, run: () => Promise<unknown>): Promise<number> {
  const before = member.linearized + member.proposed;
  await run();
  return member.linearized + member.proposed - before;
}

async function ownedKeys(plain: KvorumClient): Promise<string[]> {
  const { kvs } = await plain.range({ prefix: PREFIX });
  return kvs.map(({ name }) => name.slice(PREFIX.length)).filter((name) =>
    !name.startsWith("~session/")
  );
}

Deno.test("leasing() serves owned keys from memory, including missing ones", () =>
  withFixture(async ({ member, plain, cached }) => {
    await plain.put("k", "1");
    const client = cached();
    assertEquals((await client.get("k"))?.text(), "1");
    assertEquals(await client.get("none"), null);
    assertEquals(await ownedKeys(plain), ["k", "none"]);
    const requested = await requestsDuring(member, async () => {
      for (let i = 0; i < 10; i++) {
        assertEquals((await client.get("k"))?.modRevision, 2);
        assertEquals(await client.get("none"), null);
      }
    });
    assertEquals(requested, 0);
    assertEquals((await client.range("k")).revision, 4, "one put, the marker and one acquisition");
    const { proposed } = member;
    await Promise.all([1, 2, 3].map(() => client.get("new")));
    assertEquals(member.proposed - proposed, 1, "the key is acquired once");
  }));

Deno.test("leasing() bypasses the cache for past revisions and filtered reads", () =>
  withFixture(async ({ plain, cached }) => {
    await plain.put("k", "1");
    const client = cached();
    await client.put("k", "2");
    assertEquals((await client.get("k"))?.text(), "2");
    assertEquals((await client.get("k", { revision: 2 }))?.text(), "1");
    const [metadata] = (await client.range("k", { keysOnly: true })).kvs;
    assertEquals(metadata.text(), "");
    assertEquals((await client.range("k", { countOnly: true })).kvs, []);
    assertEquals((await client.range("k", { minModRevision: 1_000 })).kvs, []);
  }));

Deno.test("leasing() does not pin transact() to a compacted revision", () =>
  withFixture(async ({ plain, cached }) => {
    const client = cached();
    await client.get("quiet");
    const { revision } = await plain.put("busy", "1");
    await plain.compact(revision);
    const { value, attempts } = await transact(client, async (memory) => {
      await memory.get("quiet");
      return (await memory.get("busy"))?.text();
    });
    assertEquals([value, attempts], ["1", 1]);
  }));

Deno.test("leasing() rejects an empty prefix and invalid options", () =>
  withFixture(({ plain }) => {
    assertThrows(() => leasing(plain, ""), TypeError, "empty prefix");
    assertThrows(() => leasing(plain, PREFIX, { ttlSeconds: 0 }), TypeError, "ttlSeconds");
    assertThrows(() => leasing(plain, PREFIX, { keysMax: -1 }), TypeError, "keysMax");
    return Promise.resolve();
  }));

Deno.test("leasing() revokes ownership before another client's write", () =>
  withFixture(async ({ plain, cached }) => {
    const [reader, writer] = [cached(), cached()];
    for (let round = 0; round < 5; round++) {
      assertEquals((await reader.get("k"))?.text() ?? "", round === 0 ? "" : `${round - 1}`);
      await writer.put("k", `${round}`);
      assertEquals((await reader.get("k"))?.text(), `${round}`);
      if (round === 3) await writer.delete({ all: true });
      if (round === 3) assertEquals(await reader.get("k"), null);
      if (round === 3) await writer.put("k", "3");
    }
    assertEquals((await plain.get("k"))?.text(), "4");
  }));

Deno.test("leasing() revokes ownership before an unbounded range delete", () =>
  withFixture(async ({ plain, cached }) => {
    const [reader, writer] = [cached(), cached()];
    // These keys sort after the prefix, so the delete does not cover their owner keys.
    await plain.txn().do(op.put("x", "1"), op.put("y", "1")).commit();
    assertEquals((await reader.get("x"))?.text(), "1");
    assertEquals((await writer.get("y"))?.text(), "1");
    await writer.txn().do(op.delete({ from: "x" })).commit();
    assertEquals([await reader.get("x"), await writer.get("y")], [null, null]);
  }));

Deno.test("leasing() revokes ownership for the writes of either branch of a transaction", () =>
  withFixture(async ({ member, cached }) => {
    const [reader, writer] = [cached(), cached()];
    for (const key of ["k", "x"]) await reader.get(key);
    const otherwise = writer.txn().when(compare.exists("none")).otherwise(op.put("k", "1"));
    assertEquals((await otherwise.commit()).succeeded, false);
    assertEquals((await reader.get("k"))?.text(), "1");
    await reader.delete({ from: "k", to: "l" });
    assertEquals(await requestsDuring(member, () => reader.get("x")), 0, "it was not deleted");
  }));

Deno.test("leasing() does not cache a read that overlaps its own write", () =>
  withFixture(async ({ plain }) => {
    await using client = leasing(plain, PREFIX);
    await client.put("k", "1");
    await client.get("k");
    const { transport } = plain;
    const call = transport.call.bind(transport);
    const [sent, responded, delivered] = [1, 2, 3].map(() => Promise.withResolvers<void>());
    transport.call = async (...args) => {
      transport.call = call;
      await sent.promise;
      return await call(...args);
    };
    const put = client.put("k", "2");
    assertEquals((await client.get("k"))?.text(), "1");
    sent.resolve();
    await put;
    assertEquals((await client.get("k"))?.text(), "2");

    await client.put("k", "3");
    transport.call = async (...args) => {
      transport.call = call;
      const response = await call(...args);
      responded.resolve();
      await delivered.promise;
      return response;
    };
    const get = client.get("k");
    await responded.promise;
    await client.put("k", "4");
    delivered.resolve();
    assertEquals((await get)?.text(), "3");
    assertEquals((await client.get("k"))?.text(), "4");
  }));

Deno.test("leasing() retries a release until it succeeds, and reports no unknown outcome for a read", () =>
  withFixture(async ({ member, plain, cached }) => {
    const clock = new TurningClock();
    const client = cached(clock);
    await client.get("k");
    const propose = member.propose.bind(member);
    const hang = () =>
      new Promise<void>((resolve) => {
        member.propose = (kind, ...rest) => {
          if (kind !== CommandKind.Txn) return propose(kind, ...rest);
          member.propose = propose;
          resolve();
          return new Promise(() => {});
        };
      });
    const isGiven = hang();
    await plain.put(`${PREFIX}k`, "REVOKE", { keepLease: true });
    await isGiven;
    clock.advance(10_000);
    while ((await ownedKeys(plain)).length > 0);

    const requested = hang();
    const get = assertRejects(
      () => client.get("other"),
      KvorumError,
      "no response before the deadline",
    );
    await requested;
    clock.advance(10_000);
    assertEquals((await get).name, "KvorumError", "nothing was to be written");
  }));

Deno.test("leasing() reads its own writes, and keeps ownership", () =>
  withFixture(async ({ member, plain, cached }) => {
    const client = cached();
    assertEquals((await client.range("k")).revision, 3);
    assertEquals(await requestsDuring(member, () => client.put("k", "1")), 1);
    await assertRejects(() => client.put("k", "2", { lease: 7n }), KvorumError, "lease not found");
    const { proposed } = member;
    await client.get("k");
    assertEquals(member.proposed, proposed, "the failed write kept the ownership");
    assertEquals((await client.get("k"))?.text(), "1");
    const outcome = await client.txn()
      .when(compare.value("k", "==", "1"))
      .do(op.put("k", "2"), op.get("k"))
      .commit();
    assert(outcome.succeeded);
    assertEquals([outcome.results[1]?.text(), (await client.get("k"))?.text()], ["2", "2"]);
    assertEquals(await requestsDuring(member, () => client.get("k")), 0);
    assertEquals((await client.delete("k", { previous: true })).previous[0].text(), "2");
    assertEquals(await client.get("k"), null);
    assertEquals(await ownedKeys(plain), ["k"]);
    // A range delete releases the keys that it covers.
    await client.delete({ prefix: "k" });
    assertEquals(await ownedKeys(plain), []);
  }));

Deno.test("leasing() releases a key when an etcd client requests it", () =>
  withFixture(async ({ plain, cached }) => {
    const client = cached();
    await client.get("k");
    const ownerKey = await plain.get(`${PREFIX}k`);
    assert(ownerKey !== null && ownerKey.lease !== 0n);
    assertEquals(ownerKey.text(), "");
    const watch = plain.watch(`${PREFIX}k`, { without: "puts" });
    await watch.opened();
    await plain.put(`${PREFIX}k`, "REVOKE", { keepLease: true });
    for await (const _batch of watch) break;
    await plain.put("k", "1");
    assertEquals((await client.get("k"))?.text(), "1");
  }));

Deno.test("leasing() drops a key whose owner key was deleted", () =>
  withFixture(async ({ plain, cached }) => {
    await plain.put("k", "1");
    const client = cached();
    assertEquals((await client.get("k"))?.text(), "1");
    await plain.delete(`${PREFIX}k`);
    await plain.put("k", "2");
    await until(async () => (await client.get("k"))?.text() === "2");
  }));

Deno.test("leasing() does not reacquire a revoked key for a while", () =>
  withFixture(async ({ member, plain, cached }) => {
    const clock = new TurningClock();
    const client = cached(clock);
    await client.get("k");
    const revoke = () => plain.put(`${PREFIX}k`, "REVOKE", { keepLease: true });
    await revoke();
    await until(async () => (await ownedKeys(plain)).length === 0);
    await client.get("k");
    assertEquals(await ownedKeys(plain), []);
    clock.advance(2_000);

    // The same if it is revoked before the acquisition's response arrives.
    const propose = member.propose.bind(member);
    const held = Promise.withResolvers<void>();
    member.propose = async (...args) => {
      member.propose = propose;
      const result = await propose(...args);
      await held.promise;
      return result;
    };
    const get = client.get("k");
    await until(async () => (await ownedKeys(plain)).length === 1);
    await revoke();
    await until(async () => (await ownedKeys(plain)).length === 0);
    held.resolve();
    await get;
    await client.get("k");
    assertEquals(await ownedKeys(plain), []);
  }));

Deno.test("leasing() releases only its own keys", () =>
  withFixture(async ({ plain, cached }) => {
    await cached().get("mine");
    const { id } = await plain.leases.grant(1_000);
    await plain.put(`${PREFIX}theirs`, "", { lease: id });
    for (const name of ["theirs", "mine"]) {
      await plain.put(`${PREFIX}${name}`, "REVOKE", { keepLease: true });
    }
    await until(async () => !(await ownedKeys(plain)).includes("mine"));
    assertEquals(await ownedKeys(plain), ["theirs"]);
  }));

Deno.test("leasing() releases its own key directly, and does not repeat a pending revocation", () =>
  withFixture(async ({ member, plain, cached }) => {
    const client = cached();
    await client.get("k");
    const requested = requestsDuring(member, () => client.delete({ prefix: "k" }));
    assertEquals(await requested, 3, "a failed attempt, the release, and the delete");
    const { id } = await plain.leases.grant(1_000);
    await plain.put(`${PREFIX}k`, "REVOKE", { lease: id });
    const put = client.put("k", "1");
    await until(() => member.machine.watches.watcherCount === 2);
    assertEquals((await plain.get(`${PREFIX}k`))?.version, 1);
    await plain.leases.revoke(id);
    await put;
  }));

Deno.test("leasing() does not cache a key that has a lease", () =>
  withFixture(async ({ member, plain, cached }) => {
    const { id } = await plain.leases.grant(100);
    await plain.put("leased", "1", { lease: id });
    const client = cached();
    await client.get("leased");
    await client.get("later");
    await client.put("later", "2", { lease: id });
    assertEquals((await client.get("later"))?.text(), "2");
    await plain.leases.revoke(id);
    assertEquals([await client.get("leased"), await client.get("later")], [null, null]);
    assert(await requestsDuring(member, () => client.get("leased")) > 0);
  }));

Deno.test("leasing() drops its cache when the lease may have expired, before any timer fires", () =>
  withFixture(async ({ member, plain, cached }) => {
    let pausedMs = 0;
    const clock: Clock = {
      ...PLATFORM_CLOCK,
      nowMs: () => PLATFORM_CLOCK.nowMs() + pausedMs,
      after: (delayMs, fn) => PLATFORM_CLOCK.after(delayMs, fn),
      every: (periodMs, fn) => PLATFORM_CLOCK.every(periodMs, fn),
    };
    const client = cached(clock);
    await plain.put("k", "1");
    await client.get("k");
    assertEquals(await requestsDuring(member, () => client.get("k")), 0);
    pausedMs = 60_000;
    await plain.put("k", "2");
    assertEquals((await client.get("k"))?.text(), "2");
    pausedMs *= 2;
    await plain.put("k", "3");
    await client.get("what begins another session");
    assertEquals((await client.get("k"))?.text(), "3");
  }));

Deno.test("leasing() reads from the cluster when its lease was revoked unnoticed", () =>
  withFixture(async ({ plain, cached }) => {
    const client = cached();
    await client.get("first");
    for (const lease of await plain.leases.list()) await plain.leases.revoke(lease);
    await plain.put("k", "1");
    assertEquals((await client.get("k"))?.text(), "1");
  }));

Deno.test("leasing() reads from the cluster while it gets no lease, and retries periodically", () =>
  withFixture(async ({ member, plain, cached }) => {
    await plain.put("k", "1");
    const clock = new TurningClock();
    const client = cached(clock);
    const propose = member.propose.bind(member);
    let requested = 0;
    member.propose = (kind, ...rest) => {
      if (kind !== CommandKind.LeaseGrant) return propose(kind, ...rest);
      requested++;
      return Promise.reject(new MemberError("request too large", "not now"));
    };
    // One of several concurrent reads opens the session, and the others do not wait for it.
    const get = async () => (await client.get("k"))?.text();
    assertEquals(await Promise.all([get(), get(), get()]), ["1", "1", "1"]);
    const before = requested;
    assertEquals([await get(), requested], ["1", before]);
    clock.advance(2_000);
    assertEquals([await get(), requested], ["1", 2 * before]);
    member.propose = propose;
    clock.advance(2_000);
    await client.get("k");
    assertEquals(await requestsDuring(member, get), 0);
  }));

Deno.test("leasing() periodically retries a key that it could not acquire", () =>
  withFixture(async ({ member, plain, cached }) => {
    const clock = new TurningClock();
    const [holder, client] = [cached(), cached(clock)];
    await Promise.all([holder.get("theirs"), client.get("mine")]);
    /** The number of writes that a read causes: one if it tries to acquire the key. */
    const proposedFor = async (key: string) => {
      const { proposed } = member;
      await client.get(key).catch(() => "refused");
      return member.proposed - proposed;
    };
    assertEquals([await proposedFor("theirs"), await proposedFor("theirs")], [1, 0]);
    const { propose } = member;
    member.propose = () => Promise.reject(new MemberError("request too large", ""));
    await assertRejects(() => client.get("other"), KvorumError);
    member.propose = propose;
    assertEquals(await proposedFor("other"), 0);
    clock.advance(2_000);
    assertEquals([await proposedFor("theirs"), await proposedFor("other")], [1, 1]);
    assertEquals(await ownedKeys(plain), ["mine", "other", "theirs"]);
  }));

Deno.test("leasing() does not cache a key whose ownership ended before the response arrived", () =>
  withFixture(async ({ member, plain, cached }) => {
    const client = cached();
    await client.get("first");
    const propose = member.propose.bind(member);
    const held = Promise.withResolvers<void>();
    member.propose = async (...args) => {
      member.propose = propose;
      const result = await propose(...args);
      await held.promise;
      return result;
    };
    const get = client.get("k");
    while (await plain.get(`${PREFIX}k`) === null);
    await plain.delete(`${PREFIX}k`);
    // These responses arrive after the watch event.
    for (let i = 0; i < 5; i++) await client.range({ prefix: "none" });
    held.resolve();
    assertEquals(await get, null);
    await plain.put("k", "1");
    assertEquals((await client.get("k"))?.text(), "1");
  }));

Deno.test("leasing() releases all keys on close, and then works without a cache", () =>
  withFixture(async ({ member, plain, cached }) => {
    const client = cached();
    await Promise.all(["a", "b", "c"].map((key) => client.get(key)));
    await client.get("a");
    await client.close();
    assertEquals(await ownedKeys(plain), []);
    assertEquals(await requestsDuring(member, () => client.get("a")), 1);
    await client.put("a", "1");
    assertEquals((await client.get("a"))?.text(), "1");
    assertEquals(await plain.leases.list(), []);

    // Including a key that it was acquiring.
    const other = cached();
    const get = other.get("a");
    await other.close();
    assertEquals((await get)?.text(), "1");
    assertEquals(await plain.leases.list(), []);
  }));

Deno.test("leasing() waits on close for a revocation that is already in progress", async () => {
  const member = new LocalMember();
  using first = new MultiplexServer({ backend: member });
  using second = new MultiplexServer({ backend: member });
  let server = first;
  await using inner = connect(() => server.connect());
  await using plain = connect(() => second.connect());
  const client = leasing(inner, PREFIX);
  await client.get("k");
  const propose = member.propose.bind(member);
  const held = Promise.withResolvers<void>();
  const isRevoked = new Promise<void>((resolve) => {
    member.propose = async (kind, ...rest) => {
      if (kind === CommandKind.LeaseRevoke) {
        resolve();
        await held.promise;
      }
      return await propose(kind, ...rest);
    };
  });
  // The watch misses compacted events, which ends the session.
  first.close();
  await plain.put("other", "1");
  await plain.compact((await plain.put("other", "2")).revision);
  server = second;
  await isRevoked;
  let isClosed = false;
  const closed = client.close().then(() => isClosed = true);
  await turn();
  assert(!isClosed);
  held.resolve();
  await closed;
  assertEquals(await ownedKeys(plain), []);
});

Deno.test("leasing() revokes a lease that is granted after close", () =>
  withFixture(async ({ member, plain, cached }) => {
    const client = cached();
    const propose = member.propose.bind(member);
    const requested = Promise.withResolvers<void>();
    const closed = Promise.withResolvers<void>();
    member.propose = async (kind, ...rest) => {
      if (kind === CommandKind.LeaseGrant) {
        requested.resolve();
        await closed.promise;
      }
      return await propose(kind, ...rest);
    };
    const read = client.get("k");
    await requested.promise;
    const closing = client.close();
    closed.resolve();
    await closing;
    await read.catch(() => "it may be too late");
    await until(async () => (await plain.leases.list()).length === 0);
  }));

Deno.test("leasing() fails a write whose key is not released by the deadline", () =>
  withFixture(async ({ plain, cached }) => {
    const { id } = await plain.leases.grant(1_000);
    await plain.put(`${PREFIX}k`, "", { lease: id });
    const clock = new TurningClock();
    const client = cached(clock);
    const late = assertRejects(() => client.put("k", "1"), KvorumError, "timed out after");
    while ((await plain.get(`${PREFIX}k`))?.text() !== "REVOKE");
    clock.advance(10_000);
    assert(!(await late instanceof OutcomeUnknownError));
    assertEquals(await plain.get("k"), null);
    const put = client.put("k", "1");
    await plain.leases.revoke(id);
    await put;
    assertEquals((await plain.get("k"))?.text(), "1");
  }));

Deno.test("leasing() fences a delayed write whose outcome was reported as unknown", () =>
  withFixture(async ({ member, plain, cached }) => {
    const clock = new TurningClock();
    const client = cached(clock);
    await client.get("k");
    const { propose } = member;
    const held = Promise.withResolvers<void>();
    const late = Promise.withResolvers<boolean>();
    const arrived = new Promise<void>((resolve) => {
      member.propose = async (kind, body) => {
        member.propose = propose;
        resolve();
        await held.promise;
        // Without its identity, as on etcd, only the lost ownership can stop the write.
        const result = await propose.call(member, kind, body);
        late.resolve((result.response as { succeeded: boolean }).succeeded);
        return result;
      };
    });
    const put = assertRejects(() => client.put("k", "late"), OutcomeUnknownError);
    await arrived;
    clock.advance(10_000);
    await put;
    while ((await ownedKeys(plain)).length > 0);
    assertEquals(await client.get("k"), null);
    assertEquals(await ownedKeys(plain), ["k"]);
    held.resolve();
    assertEquals(await late.promise, false);
    assertEquals([await client.get("k"), await plain.get("k")], [null, null]);
  }));

Deno.test("leasing() receives a revocation after a reconnect", async () => {
  const member = new LocalMember();
  using first = new MultiplexServer({ backend: member });
  using second = new MultiplexServer({ backend: member });
  let server = first;
  await using inner = connect(() => server.connect());
  await using outer = connect(() => second.connect());
  await using reader = leasing(inner, PREFIX);
  await using writer = leasing(outer, PREFIX);
  await reader.get("k");
  first.close();
  const put = writer.put("k", "1");
  while ((await outer.get(`${PREFIX}k`))?.text() !== "REVOKE");
  server = second;
  await put;
  assertEquals((await reader.get("k"))?.text(), "1");
});

Deno.test("leasing() releases the oldest key beyond keysMax", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using inner = connect(() => server.connect());
  await using cached = leasing(inner, PREFIX, { keysMax: 3 });
  for (const key of ["a", "b", "c", "d", "e"]) await cached.get(key);
  while ((await ownedKeys(inner)).length > 3);
  assertEquals(await ownedKeys(inner), ["c", "d", "e"]);
  // Keys that are evicted while they are being acquired are released too.
  await Promise.all(["f", "g", "h", "i", "j"].map((key) => cached.get(key)));
  while ((await ownedKeys(inner)).length > 3);
  assertEquals(await ownedKeys(inner), ["h", "i", "j"]);
});

Deno.test("leasing() never returns a value older than a completed write", () =>
  withFixture(async ({ cached }) => {
    const clients = [cached(), cached(), cached()];
    const written = new Map<string, number>();
    const keys = ["a", "b"];
    let next = 0;
    let seed = 7;
    const random = (below: number) => (seed = (seed * 1_103_515_245 + 12_345) % 2 ** 31) % below;
    const busy = new Set<string>();
    const act = async (client: KvorumClient) => {
      for (let i = 0; i < 60; i++) {
        const key = keys[random(keys.length)];
        if (random(4) > 0 || busy.has(key)) {
          const least = written.get(key) ?? 0;
          const read = Number((await client.get(key))?.text() ?? 0);
          assert(read >= least, `${key} was ${least} before, and read as ${read}`);
        } else {
          busy.add(key);
          const value = ++next;
          await client.put(key, `${value}`);
          written.set(key, value);
          busy.delete(key);
        }
      }
    };
    await Promise.all(clients.flatMap((client) => [act(client), act(client)]));
    assert(next > 10);
  }));

Deno.test("leasing() keeps a read's deadline while it cannot open a session", async () => {
  const clock = new TurningClock();
  const [end] = channelPair();
  await using inner = connect(() => end, { clock });
  const client = leasing(inner, PREFIX);
  const late = assertRejects(() => client.get("k", { deadlineMs: 100 }), KvorumError);
  clock.advance(100);
  await turn();
  clock.advance(100);
  assertEquals((await late).code, "DEADLINE_EXCEEDED");
  const stop = new AbortController();
  const stopped = assertRejects(() => client.get("k", { signal: stop.signal }), Error, "aborted");
  stop.abort(new Error("aborted"));
  await stopped;
});

Deno.test("leasing() returns bytes that the caller may modify", () =>
  withFixture(async ({ plain, cached }) => {
    await plain.put("k", "hello");
    const client = cached();
    for (let i = 0; i < 3; i++) (await client.get("k"))?.value.fill(0);
    assertEquals((await client.get("k"))?.text(), "hello");
  }));

Deno.test("leasing() drops its whole cache if an older client revokes its session's marker", () =>
  withFixture(async ({ plain, cached }) => {
    const owner = cached();
    await owner.get("k");
    const { kvs: [marker] } = await plain.range({ prefix: `${PREFIX}~session/` });
    await plain.put(marker.key, "REVOKE", { keepLease: true });
    while ((await plain.range({ prefix: PREFIX })).count > 0);
    await plain.put("k", "new");
    assertEquals((await owner.get("k"))?.text(), "new");
  }));

Deno.test("leasing() caches nothing without its marker, and names the keys to grant", () =>
  withFixture(async ({ plain }) => {
    intercept(plain, (method, _request, send) => {
      if (method !== KV.Put) return send();
      throw new KvorumError("PERMISSION_DENIED", "etcdserver: permission denied");
    });
    await using client = leasing(plain, PREFIX);
    for (let i = 0; i < 2; i++) {
      await assertRejects(() => client.get("k"), KvorumError, "~session/");
    }
    assertEquals((await plain.range({ prefix: PREFIX })).count, 0);
  }));

Deno.test("leasing() deletes a range beside a crashed client that owned none of it", () =>
  withFixture(async ({ plain, cached }) => {
    const { id: lease } = await plain.leases.grant(600);
    for (const name of ["a", `~session/${lease.toString(16)}`]) {
      await plain.put(PREFIX + name, "", { lease });
    }
    const [owner, writer] = [cached(), cached()];
    for (const key of ["b", "x", "~session/user"]) await plain.put(key, "old");
    for (const key of ["b", "x", "~session/user"]) await owner.get(key);
    await writer.delete({ from: "m" });
    assertEquals([await owner.get("x"), await owner.get("~session/user")], [null, null]);
    assertEquals((await ownedKeys(plain)).slice(0, 2), ["a", "b"]);
  }));

Deno.test("leasing() revokes a key that is cached between two attempts of a range's delete", () =>
  withFixture(async ({ member, plain, cached }) => {
    const [owner, writer] = [cached(), cached()];
    await plain.put("x", "old");
    await owner.get("a");
    const { propose } = member;
    member.propose = async (...args) => {
      member.propose = propose;
      const result = await propose.apply(member, args);
      await owner.get("x");
      return result;
    };
    await writer.delete({ from: "m" });
    assertEquals(await owner.get("x"), null);
  }));

for (const [how, connectTo] of Object.entries(everyTransport)) {
  Deno.test(`leasing() notices plain writes of its keys, ${how}`, async () => {
    await using connection = await connectTo(new LocalMember());
    const { client } = connection;
    await using cached = leasing(namespaced(client, "app/"), PREFIX);
    const texts = () => Promise.all(["a", "b"].map(async (key) => (await cached.get(key))?.text()));
    await cached.put("a", "1");
    assertEquals([(await cached.get("a"))?.text(), await cached.get("b")], ["1", null]);
    await client.txn().do(op.delete("app/a"), op.put("app/b", "2")).commit();
    await until(async () => `${await texts()}` === ",2");
    await client.put("app/a", "3");
    await until(async () => `${await texts()}` === "3,2");
  });
}

Deno.test("leasing() caches no read that a plain write has overtaken", () =>
  withFixture(async ({ plain }) => {
    await using cache = leasing(plain, PREFIX);
    await cache.get("k");
    await cache.put("k", "old");
    const restore = intercept(plain, async (method, _request, send) => {
      const response = await send();
      if (method !== KV.Range) return response;
      restore();
      await using watch = plain.watch("k");
      await watch.opened();
      await plain.put("k", "new");
      await watch[Symbol.asyncIterator]().next();
      await turn();
      return response;
    });
    assertEquals((await cache.get("k"))?.text(), "old");
    assertEquals((await cache.get("k"))?.text(), "new");
  }));

Deno.test("leasing() notices a plain write that it missed while its watches were down", () =>
  withFixture(async ({ plain }) => {
    for (const code of ["UNAVAILABLE", "PERMISSION_DENIED"]) {
      await using cache = leasing(plain, PREFIX);
      const { transport } = plain;
      const open = transport.open.bind(transport);
      const failed = Promise.withResolvers();
      transport.open = (method, request) => {
        if (!request.createRequest.watchId) return open(method, request);
        transport.open = open;
        return { next: () => failed.promise, send() {}, cancel() {} };
      };
      await cache.get("k");
      await plain.put("k", code);
      failed.reject(new KvorumError(code, "injected", { retryable: code === "UNAVAILABLE" }));
      await until(async () => (await cache.get("k"))?.text() === code);
    }
  }));
