import { assert, assertEquals, assertRejects } from "@std/assert";
import type { Channel } from "../../../src/net/channel/channel.ts";
import {
  compare,
  KvorumError,
  Lock,
  op,
  ReadReplica,
  type ReadReplicaOptions,
  type ReadReplicaStatus,
  Session,
} from "../../../src/entries/read_replica.ts";
import { connect } from "../../../src/client/connect.ts";
import * as ChannelCode from "../../../src/proto/multiplex/channel_code.ts";
import { channelPair } from "../../../src/net/channel/channel.ts";
import { Login } from "../../../src/proto/login.ts";
import { StorageError } from "../../../src/storage/errors.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import type { LocalMember } from "../../support/local_member.ts";
import { GuardedMember, PASSWORD } from "../../api/users.ts";
import { BreakingCluster } from "./breaking_cluster.ts";
import { take } from "../../client/transport_suite.ts";
import { intercept, keysIn } from "../../client/recipes/intercept.ts";
import { TurningClock } from "../../support/manual_clock.ts";
import { until } from "../../support/until.ts";
import { Roles } from "../../../src/client/admin/users.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";
import { sized } from "../../support/size.ts";

const NIGHT_MS = 8 * 3_600_000;
const LOCAL = { serializable: true };
const KEYS = ["a/1", "a/2", "b/1", "c"];

async function begin(options: Partial<ReadReplicaOptions> = {}, replica?: LocalMember) {
  const stack = new AsyncDisposableStack();
  const cluster = stack.use(new BreakingCluster(replica));
  const open = async (more: Partial<ReadReplicaOptions> = {}) =>
    stack.use(await ReadReplica.open({ endpoints: cluster.dial, ...options, ...more }));
  const other = await open({ select: "nothing of interest" });
  for (const key of KEYS) await other.client.put(key, `${key}!`);
  return { cluster, writer: other.client, open, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

Deno.test("ReadReplica serves selected keys like the cluster, and forwards other reads", async () => {
  await using fixture = await begin();
  const { writer, cluster } = fixture;
  const { client, status } = await fixture.open({ select: [{ prefix: "a/" }, "c"] });
  assertEquals([status.state, status.revision, status.reason], ["live", 5, ""]);
  await writer.put("a/2", "again");
  await writer.delete("a/1");
  for (const serializable of [false, true]) {
    for (const range of ["a/2", "a/1", "b/1", "c", { prefix: "a/" }, { all: true } as const]) {
      const options = { serializable };
      assertEquals(await client.range(range, options), await writer.range(range, options));
    }
  }
  const { linearized } = cluster.member;
  const reads = Array.from({ length: 100 }, (_, i) => client.get(`a/${i % 3}`));
  assertEquals((await Promise.all(reads))[2]?.text(), "again");
  assertEquals(cluster.member.linearized, linearized + 1, "the reads share one confirmation");
  cluster.member.linearize = () => Promise.reject(new Error("unexpected linearizable read"));
  assertEquals((await client.get("c", LOCAL))?.text(), "c!");
  const both = client.txn().when(compare.exists("c")).do(op.get("c", LOCAL), op.get("a/2", LOCAL));
  assertEquals((await both.commit()).results.map((kv) => kv?.text()), ["c!", "again"]);
});

Deno.test("ReadReplica names no leader in the responses from its copy", async () => {
  await using fixture = await begin();
  const replica = await fixture.open({ allowUnauthenticated: true });
  const headerOf = async (path: string, body: object) => {
    const init = { method: "POST", body: JSON.stringify(body) };
    const response = await replica.fetch(new Request(`http://replica/v3/${path}`, init));
    const [line] = await take(response.body!.pipeThrough(new TextDecoderStream()).values(), 1);
    const message = JSON.parse(line);
    return (message.result ?? message).header;
  };
  const key = btoa("c");
  assertEquals((await headerOf("kv/put", { key })).leader_id, `${fixture.cluster.member.leader}`);
  assertEquals((await headerOf("kv/range", { key, ...LOCAL })).leader_id, undefined);
  assertEquals((await headerOf("watch", { create_request: { key } })).leader_id, undefined);
});

Deno.test("ReadReplica has a write in its copy when the write resolves", async () => {
  await using fixture = await begin();
  const { client } = await fixture.open({ select: { prefix: "a/" } });
  const names = async () =>
    (await client.range({ prefix: "a/" }, LOCAL)).kvs.map(({ name }) => name).join(" ");
  for (let i = 0; i < 20; i++) {
    const { id } = await client.leases.grant(60);
    await client.put("a/3", "", { lease: id });
    assertEquals(await names(), "a/1 a/2 a/3");
    await client.txn().do(op.put("a/4", ""), op.delete("a/1"), op.put("b", "")).commit();
    assertEquals(await names(), "a/2 a/3 a/4");
    await client.leases.revoke(id);
    assertEquals(await names(), "a/2 a/4");
    await client.delete({ from: "a/4" });
    assertEquals(await names(), "a/2");
    await client.put("a/1", "");
  }
});

Deno.test("ReadReplica returns bytes that the caller may modify", async () => {
  await using fixture = await begin();
  const { client } = await fixture.open();
  const { key, value } = await client.get("c", LOCAL);
  for (const bytes of [key, value]) bytes.fill(0);
  assertEquals((await client.get("c", LOCAL))?.text(), "c!");
});

/** Connects with the replica's own rights, as a tab connects to a browser replica. */
function dialAsOwner(replica: ReadReplica): Channel {
  const [ours, theirs] = channelPair();
  replica.attach(ours, Login.Internal);
  return theirs;
}

const DIALS = { "a client": (replica: ReadReplica) => replica.dial(), "its owner": dialAsOwner };

for (const [caller, dial] of Object.entries(DIALS)) {
  Deno.test(`ReadReplica applies a write once when ${caller} retries it through another replica`, async () => {
    await using fixture = await begin();
    const { member } = fixture.cluster;
    const channels: Channel[] = [];
    const ways = [await fixture.open(), await fixture.open()].map((way) => () => {
      channels.push(dial(way));
      return channels[channels.length - 1];
    });
    await using client = connect(ways);
    await client.get("c");
    const propose = member.propose.bind(member);
    member.propose = async (...args) => {
      member.propose = propose;
      const response = await propose(...args);
      for (const channel of channels) channel.close(ChannelCode.Unavailable, "broken");
      return response;
    };
    const { revision } = await client.put("once", "");
    assertEquals(channels.length, 2);
    const kv = await client.get("once");
    assertEquals([kv?.version, kv?.modRevision], [1, revision]);
  });
}

Deno.test("ReadReplica sends a lock none of the data below its name", async () => {
  await using fixture = await begin();
  const { client } = await fixture.open();
  await using session = await Session.open(client);
  let keyCount = 0;
  intercept(client, async (_method, _request, send) => {
    const response = await send();
    keyCount += keysIn(response);
    return response;
  });
  await Lock.acquire(session, "a");
  assertEquals(keyCount, 1);
});

Deno.test("ReadReplica supports cluster-wide locks", async () => {
  await using fixture = await begin();
  const [one, other] = [await fixture.open(), await fixture.open({ select: { prefix: "a/" } })];
  await using first = await Session.open(one.client, { ttlSeconds: 60 });
  await using second = await Session.open(other.client, { ttlSeconds: 60 });
  const order: string[] = [];
  const held = await Lock.acquire(first, "a/lock");
  const waiting = Lock.acquire(second, "a/lock").then(async (lock) => {
    order.push("second");
    await lock.release();
  });
  await until(async () => (await one.client.range({ prefix: "a/lock" })).count === 2);
  order.push("first");
  await held.release();
  await waiting;
  assertEquals(order, ["first", "second"]);
});

Deno.test("ReadReplica watches lose no event across reconnects and reloads", async () => {
  await using fixture = await begin();
  const { cluster, writer } = fixture;
  const { client } = await fixture.open({ select: { prefix: "a/" } });
  const [first] = await take(client.watch("a/1", { startRevision: 2 }), 1);
  assertEquals(first.revision, 2, "older history comes from the cluster");
  const seen: string[] = [];
  const watch = client.watch({ prefix: "a/" }, { previous: true });
  await watch.opened();
  const quiet = client.watch("a/quiet");
  await quiet.opened();
  const watching = (async () => {
    for await (const { revision, events } of watch) {
      for (const { type, kv, previous } of events) {
        seen.push(`${revision} ${type} ${kv.name} ${kv.text()} ${previous?.text() ?? "-"}`);
      }
      if (seen.at(-1)?.includes("end")) break;
    }
  })();
  const expected: string[] = [];
  for (let round = 0; round < sized(10, 30); round++) {
    if (round % 3 === 1) cluster.breakOff();
    const { revision, previous } = await writer.put("a/1", `${round}`, { previous: true });
    expected.push(`${revision} put a/1 ${round} ${previous?.text()}`);
    const gone = await writer.delete("a/1", { previous: true });
    expected.push(`${gone.revision} delete a/1  ${round}`);
    await writer.put("a/1", "between");
    expected.push(`${gone.revision + 1} put a/1 between -`);
    // Compact the revisions that the replica missed: it reloads, and its watches continue.
    if (round % 5 === 4) {
      await until(() => seen.length === expected.length);
      cluster.isReachable = false;
      cluster.breakOff();
      cluster.isReachable = true;
      await writer.put("other", "");
      await writer.compact(gone.revision + 2);
    }
  }
  const { revision } = await writer.put("a/2", "end");
  expected.push(`${revision} put a/2 end a/2!`);
  await watching;
  assertEquals(seen, expected);
  await writer.put("a/quiet", "");
  assertEquals((await take(quiet, 1))[0].revision, revision + 1);
});

Deno.test("ReadReplica starts from its stored copy, reports its age and catches up", async () => {
  await using fixture = await begin();
  const { cluster, writer } = fixture;
  const disk = new MemoryDisk();
  const options = () => ({ select: { prefix: "a/" }, storage: memoryLogStore(disk) });
  await (await fixture.open(options())).close();
  await writer.put("a/1", "newer");
  cluster.isReachable = false;
  cluster.breakOff();
  const statuses: ReadReplicaStatus[] = [];
  const replica = await fixture.open({ ...options(), onStatus: (status) => statuses.push(status) });
  const { client, status } = replica;
  assertEquals([status.state, status.revision], ["catching up", 5]);
  assert(status.ageMs >= 0 && status.ageMs < Infinity && status.reason !== "");
  assertEquals((await client.get("a/1", LOCAL))?.text(), "a/1!");
  await assertRejects(() => client.get("a/1", { deadlineMs: 60 }), KvorumError, "no response");
  cluster.isReachable = true;
  assertEquals((await client.get("a/1"))?.text(), "newer");
  await until(() => statuses.at(-1)?.state === "live");
  assertEquals((await client.get("a/1", { ...LOCAL, revision: 2 }))?.text(), "a/1!", "history");
  await replica.close();
  const another = await fixture.open({ select: { prefix: "b/" }, storage: memoryLogStore(disk) });
  assertEquals((await another.client.get("a/1", LOCAL))?.text(), "newer", "forwarded");
  assertEquals(another.status.storageProblem, "");
});

Deno.test("ReadReplica counts the time that the machine was suspended in its age", async () => {
  await using fixture = await begin();
  const { cluster } = fixture;
  const disk = new MemoryDisk();
  const storage = () => memoryLogStore(disk);
  const clock = new TurningClock();
  const replica = await fixture.open({ storage, clock });
  clock.suspend(NIGHT_MS);
  assertEquals(replica.status.ageMs, NIGHT_MS);
  cluster.isReachable = false;
  cluster.breakOff();
  await replica.close();
  clock.suspend(NIGHT_MS);
  assertEquals((await fixture.open({ storage, clock })).status.ageMs, 2 * NIGHT_MS);
});

Deno.test("ReadReplica reports the closed state once, with the copy's age", async () => {
  await using fixture = await begin();
  const reported: ReadReplicaStatus[] = [];
  const replica = await fixture.open({ onStatus: (status) => reported.push(status) });
  await replica.close();
  assertEquals(reported.map(({ state, ageMs }) => [state, ageMs < 60_000]), [["closed", true]]);
});

Deno.test("ReadReplica reloads when its cluster is recreated with the same ID", async () => {
  const disk = new MemoryDisk();
  const storage = () => memoryLogStore(disk);
  {
    await using before = await begin();
    await before.writer.put("c", "lost with its revision");
    await (await before.open({ storage })).close();
  }
  // The same cluster ID with different storage, as after a restore.
  await using after = await begin();
  const { writer } = after;
  await writer.delete("a/1");
  await writer.put("b/1", "other");
  const replica = await after.open({ storage });
  await until(() => replica.status.state === "live");
  for (const options of [{}, LOCAL]) {
    assertEquals(
      await replica.client.range({ all: true }, options),
      await writer.range({ all: true }),
    );
  }
});

Deno.test("ReadReplica passes on a deletion made at the revision that it loaded", async () => {
  await using fixture = await begin();
  const disk = new MemoryDisk();
  const storage = () => memoryLogStore(disk);
  await (await fixture.open({ storage })).close();
  await fixture.writer.delete("a/1");
  // A freshly loaded copy has the keys of its first revision but not the events.
  const first = await fixture.open();
  const second = await fixture.open({ endpoints: () => first.dial(), storage });
  await until(() => second.status.state === "live");
  assertEquals(await second.client.get("a/1", LOCAL), null);
});

Deno.test("ReadReplica holds only what its user may read, and drops revoked keys", async () => {
  using _hashes = cheapHashes();
  const guarded = await GuardedMember.with({ ann: [["READ", "a/", "a0"], ["READ", "c"]] });
  const disk = new MemoryDisk();
  await using fixture = await begin({ user: "root", password: PASSWORD }, guarded);
  const ann = { user: "ann", password: PASSWORD };
  const replica = await fixture.open({ ...ann, storage: memoryLogStore(disk) });
  const names = async (options = {}) =>
    (await replica.client.range({ from: "a/", to: "a0" }, options)).kvs.map(({ name }) => name);
  assertEquals(await names(LOCAL), ["a/1", "a/2"]);
  assertEquals((await replica.client.get("c", LOCAL))?.text(), "c!");
  await assertRejects(() => replica.client.get("b/1", LOCAL), KvorumError, "permission denied");
  await assertRejects(() => replica.client.put("a/1", ""), KvorumError, "permission denied");
  await guarded.change({ roleRevokePermission: { role: "ann", key: b("c"), rangeEnd: b("") } });
  await until(() => replica.client.get("c", LOCAL).then(() => false, () => true));
  assertEquals(await names(), ["a/1", "a/2"]);
  await guarded.change({ userRevokeRole: { name: "ann", role: "ann" } });
  await until(() => replica.status.state === "refused");
  assertEquals([replica.status.revision, replica.status.ageMs], [0, Infinity]);
  await assertRejects(() => names(LOCAL), KvorumError, "permission denied");
  await replica.close();
  const offline = ReadReplica.open({
    ...ann,
    endpoints: fixture.cluster.dial,
    storage: memoryLogStore(disk),
  });
  await assertRejects(() => offline, KvorumError, "permission denied");
});

Deno.test("ReadReplica loads only the gained keys after a change of permissions", async () => {
  const guarded = await GuardedMember.with({ ann: [["READ", "a/2"], ["READ", "c"]] });
  await using fixture = await begin({ user: "root", password: PASSWORD }, guarded);
  const { writer } = fixture;
  await writer.put("a/2", "x".repeat(100_000));
  let receivedBytes = 0;
  const dial = () => {
    const channel = fixture.cluster.dial();
    const start = channel.start.bind(channel);
    channel.start = (handler) =>
      start({
        ...handler,
        onMessage: (bytes) => (receivedBytes += bytes.length, handler.onMessage(bytes)),
      });
    return channel;
  };
  const replica = await fixture.open({ endpoints: dial, user: "ann" });
  receivedBytes = 0;
  await new Roles(writer).grant("ann", "read", { from: "a", to: "c" });
  await writer.put("b/2", "after the grant");
  await until(() => replica.status.state === "live" && replica.status.revision === 7);
  const all = { from: "a", to: "c\0" };
  assertEquals(await replica.client.range(all, LOCAL), await writer.range(all));
  assert(receivedBytes < 10_000, `${receivedBytes} bytes`);
});

Deno.test("ReadReplica.fetch() rejects an incomplete WebSocket upgrade", async () => {
  await using fixture = await begin();
  const replica = await fixture.open({ allowUnauthenticated: true });
  const connection = { connection: "upgrade" };
  const upgrade = { upgrade: "websocket" };
  for (const headers of [{}, connection, upgrade, { ...connection, ...upgrade }]) {
    const response = await replica.fetch(new Request("http://127.0.0.1/kvorum/v1", { headers }));
    assertEquals(
      [response.status, await response.text()],
      [426, "Clients connect here by WebSocket.\n"],
    );
  }
});

Deno.test("ReadReplica.open() refuses storage that holds a member's data", async () => {
  await using fixture = await begin();
  const disk = new MemoryDisk();
  const member = memoryLogStore(disk);
  await member.open();
  await member.saveIdentity(b("member"));
  await member.close();
  const opening = fixture.open({ storage: memoryLogStore(disk) });
  await assertRejects(() => opening, StorageError, "Choose another location");
  const again = memoryLogStore(disk);
  assertEquals((await again.open()).identity, b("member"));
  await again.close();
});

Deno.test("ReadReplica.open() names the cause of a failure", async () => {
  await using fixture = await begin();
  const { cluster } = fixture;
  await assertRejects(() => fixture.open({ select: { prefix: 7 as never } }), TypeError);
  const reason = new Error("enough");
  await assertRejects(() => fixture.open({ signal: AbortSignal.abort(reason) }), Error, "enough");
  cluster.isReachable = false;
  const controller = new AbortController();
  const opening = assertRejects(
    () => fixture.open({ signal: controller.signal }),
    Error,
    "enough",
  );
  controller.abort(reason);
  await opening;
  const lost = await assertRejects(() => fixture.open({ deadlineMs: 100 }), KvorumError);
  assertEquals(lost.code, "DEADLINE_EXCEEDED");
});

function b(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
