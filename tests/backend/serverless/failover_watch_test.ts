/** Remote clients that reconnect after a database's failover. Virtual time. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { dataRoutes } from "../../../src/api/http_protocols.ts";
import type { EntryReader } from "../../../src/api/kv_connect/entry_reader.ts";
import { watchEntries } from "../../../src/api/kv_connect/entry_watch.ts";
import { historyOf } from "../../../src/api/services/history.ts";
import { ServingStack } from "../../../src/api/serving_stack.ts";
import * as kvorum from "../../../src/entries/client.ts";
import { openKv } from "../../../src/extras/deno_kv/mod.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { create } from "../../../src/proto/codec.ts";
import { WatchCreateRequest, WatchRequest } from "../../../src/proto/watch.ts";
import { HeldKey } from "../../../src/server/cli/locks/held_key.ts";
import { track } from "../../support/virtual_time.ts";
import { NEAR } from "./deployment.ts";
import { MemoryDatabase } from "./memory_database.ts";
import { Served } from "./served.ts";

const { HistoryChangedError, Lock, ReadLock, Session } = kvorum;
const ALL = { prefix: "" };

function test(name: string, scenario: (it: Served) => Promise<void>): void {
  Deno.test(name, () =>
    new Served().run(async (it) => {
      await using _stack = it.stack;
      it.server = await it.start();
      await scenario(it);
    }));
}

/** Collects the keys that a watch reports, and then the name of its error. */
async function follow(client: kvorum.KvorumClient): Promise<string[]> {
  const seen: string[] = [];
  const watch = client.watch(ALL);
  await watch.opened();
  (async () => {
    for await (const { events } of watch) seen.push(...events.map(({ kv }) => kv.name));
  })().catch((error) => seen.push(error.name));
  return seen;
}

function namesOf(kvs: readonly { name: string }[]): string[] {
  return kvs.map(({ name }) => name);
}

test("after a failover that lost writes, a watch ends and a live view reloads", async (it) => {
  const client = it.connect();
  const seen = await follow(client);
  await using view = await kvorum.liveList(client, ALL);
  await it.loseWrite();
  assertEquals(seen, ["lost", HistoryChangedError.name]);
  assertEquals(namesOf(view.value), ["new 1", "new 2"]);
});

test("after a failover that lost writes, a read replica reloads", async (it) => {
  await using replica = await ReadReplica.open({ endpoints: it.dial, ...it.settings });
  const seen = await follow(it.connect(() => replica.dial()));
  await it.loseWrite();
  assertEquals(namesOf((await replica.client.range(ALL)).kvs), ["new 1", "new 2"]);
  assertEquals(seen, ["lost", HistoryChangedError.name]);
});

test("after a failover, observers report new values that repeat a lost revision", async (it) => {
  const client = it.connect();
  using kv = await openKv(client);
  await kv.set(["key"], "first");
  const write = async (writer: kvorum.KvorumClient, value: string) => {
    const session = await Session.open(writer, { ttlSeconds: 60 });
    await writer.put(`election/${session.lease.toString(16)}`, value, { lease: session.lease });
    using kv = await openKv(writer);
    await kv.set(["key"], value);
  };
  const promote = it.database.detachStandby();
  await write(client, "lost");
  const leaders = kvorum.observeLeader(client, "election");
  const entries = kv.watch([["key"]]).values();
  const next = async () => {
    const [leader, entry] = await Promise.all([leaders.next(), entries.next()]);
    return [leader.value?.text(), entry.value?.[0].value];
  };
  assertEquals(await next(), ["lost", "lost"]);
  const changed = next();
  await it.sleep(1_000);
  promote();
  const server = await it.start();
  await write(it.connect(() => server.stack.sockets.connect()), "new");
  it.moveTo(server);
  assertEquals(await changed, ["new", "new"]);
  await Promise.all([leaders.return(null), entries.return!()]);
});

test("a watch ends if it resumes on an instance that has yet to notice a failover", async (it) => {
  let isCutOff = false;
  const other = await it.start({ fate: () => isCutOff ? { ...NEAR, lost: "request" } : NEAR });
  // An instance that has a watcher does not catch up before it creates another one.
  await follow(it.connect(() => other.stack.sockets.connect()));
  const seen = await follow(it.connect());
  isCutOff = true;
  const promote = it.database.detachStandby();
  await it.server.put("lost", "1");
  await it.sleep(50);
  promote();
  const writer = await it.start();
  for (const key of ["new 1", "new 2"]) await writer.put(key, "");
  it.moveTo(other);
  await it.sleep(500);
  isCutOff = false;
  await it.sleep(60_000);
  assertEquals(seen, ["lost", HistoryChangedError.name]);
});

test("a watch moves between instances of one timeline, and those that report none", async (it) => {
  await it.switchOver();
  const instances = [await it.start()];
  it.database.isReadable = false;
  instances.push(await it.start(), it.server);
  it.database.isReadable = true;
  // The second instance never learns the timeline, as one of 0.16.0 does not.
  Object.defineProperty(instances[1].log, "timeline", { value: null });
  const seen = await follow(it.connect());
  for (const [at, instance] of instances.entries()) {
    it.moveTo(instance);
    await instance.put(`${at}`, "");
    await it.sleep(5_000);
  }
  assertEquals(seen, ["0", "1", "2"]);
});

test("a switchover ends no open watch, and starts no new lineage of backups", async (it) => {
  const seen = await follow(it.connect());
  const before = historyOf(it.server.log);
  await it.switchOver();
  await it.server.put("after", "");
  await it.sleep(1_000);
  assertEquals(seen, ["after"]);
  assertEquals(historyOf(it.server.log), before);
});

test("a watch resumes on an instance that has followed the log across a switchover", async (it) => {
  const seen = await follow(it.connect());
  await it.switchOver();
  it.moveTo(it.server);
  await it.server.put("after", "");
  await it.sleep(5_000);
  assertEquals(seen, ["after"]);
});

for (const [name, kind] of Object.entries({ Lock, ReadLock })) {
  test(`a holder and a waiting ${name} outlast a reconnection after a switchover`, async (it) => {
    const client = it.connect();
    const held = await Lock.acquire(await Session.open(client, { ttlSeconds: 10 }), "job");
    await using key = new HeldKey(client, held);
    const waiting = kind.acquire(await Session.open(it.connect(), { ttlSeconds: 10 }), "job");
    await it.sleep(1_000);
    await it.switchOver();
    it.moveTo(await it.start());
    await it.sleep(30_000);
    assert(!key.lost.aborted);
    await client.delete(held.key);
    await waiting;
    await it.sleep(100);
    assert(key.lost.aborted);
  });
}

/** Loses the write of "lost" while the instance is cut off for so long that the log is trimmed. */
async function loseWriteInOutage(it: Served): Promise<void> {
  const promote = it.database.detachStandby();
  await it.server.put("lost", "1");
  await it.sleep(1_000);
  it.isCutOff = true;
  promote();
  await it.writeAndTrim("new");
}

for (const kind of ["an open watch", "a watch that resumes"]) {
  test(`${kind} ends if its instance skips to a snapshot across a failover`, async (it) => {
    await it.useWeakLink();
    const client = it.connect();
    const seen = await follow(client);
    await using view = await kvorum.liveList(client, ALL);
    await loseWriteInOutage(it);
    if (kind === "a watch that resumes") it.moveTo(it.server);
    await it.skipToSnapshot();
    assertEquals(seen, ["lost", HistoryChangedError.name]);
    assertEquals(namesOf(view.value), namesOf((await client.range(ALL)).kvs));
  });
}

test("a read replica reloads if its instance skips to a snapshot across a failover", async (it) => {
  await it.useWeakLink();
  await using replica = await ReadReplica.open({ endpoints: it.dial, ...it.settings });
  await loseWriteInOutage(it);
  await it.skipToSnapshot();
  const [copied, stored] = [await replica.client.range(ALL), await it.connect().range(ALL)];
  assertEquals(namesOf(copied.kvs), namesOf(stored.kvs));
});

test("a watch of KV Connect ends if its instance skips across a failover", async (it) => {
  await it.useWeakLink();
  const body = watchEntries({
    backend: it.server.log,
    reader: { get: () => null } as unknown as EntryReader,
    databaseId: new Uint8Array(16),
    keys: [new Uint8Array([1])],
    isAllowed: () => true,
    signal: undefined,
  });
  let hasEnded = false;
  Array.fromAsync(body).then(() => hasEnded = true);
  await loseWriteInOutage(it);
  assertEquals(hasEnded, false);
  await it.skipToSnapshot();
  assertEquals(hasEnded, true);
});

test("a watch ends if a failover falls between a read and the snapshot after it", async (it) => {
  await it.useWeakLink();
  const seen = await follow(it.connect());
  await it.server.put("before", "1");
  it.isCutOff = true;
  await it.writeAndTrim("new");
  it.onCall = (method) => void (method === "readSnapshot" && (it.database.current = 2));
  await it.skipToSnapshot();
  assertEquals(seen, ["before", HistoryChangedError.name]);
});

for (const kind of ["append", "appendOrdered"]) {
  test(`in ${kind}(), a lost write whose response arrives after the failover hides no event`, async (it) => {
    const isAppend = (method: string) => method.startsWith("append");
    // The read that accompanies an append must reach the new primary.
    const far = { ...NEAR, requestMs: 20 };
    let responseMs = NEAR.responseMs;
    it.moveTo(
      await it.start({ fate: (method) => isAppend(method) ? { ...NEAR, responseMs } : far }),
    );
    const rival = await it.start();
    // An instance orders its appends once they have met those of another.
    while (kind === "appendOrdered" && !it.server.calls.includes(kind)) {
      await Promise.all([rival.put("busy", ""), it.server.put("busy", "")]);
    }
    await rival.log.close();
    const seen = await follow(it.connect());
    await it.sleep(100);
    const promote = it.database.detachStandby();
    responseMs = 2_000;
    track(it.server.put("lost", "1"));
    await it.sleep(NEAR.requestMs + 1);
    promote();
    await it.server.log.closed;
    assertEquals(it.server.calls.findLast(isAppend), kind);
    const next = await it.start();
    for (const key of ["new 1", "new 2"]) await next.put(key, "1");
    it.moveTo(next);
    await it.sleep(5_000);
    assertEquals(seen, ["new 1", "new 2"]);
  });
}

test("a watch ends if the new primary is read-only at first", async (it) => {
  await it.useWeakLink();
  const seen = await follow(it.connect());
  const promote = it.database.detachStandby();
  await it.server.put("lost", "1");
  await it.sleep(1_000);
  it.isCutOff = true;
  promote();
  const next = await it.start();
  for (const key of ["new 1", "new 2"]) await next.put(key, "1");
  it.database.mayBeDeposed = true;
  it.isCutOff = false;
  await it.sleep(10_000);
  it.database.mayBeDeposed = false;
  await it.server.log.closed;
  it.moveTo(next);
  await it.sleep(10_000);
  assertEquals(seen, ["lost", HistoryChangedError.name]);
});

test("a watch continues if its instance skips to a snapshot within a timeline", async (it) => {
  await it.useWeakLink();
  const seen = await follow(it.connect());
  await it.switchOver();
  it.isCutOff = true;
  await it.writeAndTrim("new");
  await it.skipToSnapshot();
  it.moveTo(it.server);
  await it.server.put("after", "1");
  await it.sleep(5_000);
  assertEquals(seen, [...Array.from({ length: 10 }, (_, i) => `new ${i}`), "after"]);
});

test("a live view of the store's own client reloads after such a skip", async (it) => {
  const { store } = await it.open({
    fate: () => it.isCutOff ? { ...NEAR, lost: "request" } : NEAR,
  });
  await using _store = store;
  await using view = await kvorum.liveList(store.client, ALL);
  await loseWriteInOutage(it);
  assertEquals(namesOf(view.value), ["lost"]);
  it.isCutOff = false;
  await it.sleep(60_000);
  assertEquals(namesOf(view.value), Array.from({ length: 10 }, (_, i) => `new ${i}`));
});

test("a watch that was open during a switchover moves to another instance later", async (it) => {
  await using replica = await ReadReplica.open({ endpoints: it.dial, ...it.settings });
  await using chained = await ReadReplica.open({
    endpoints: () => replica.dial(),
    ...it.settings,
  });
  const clients = [it.connect(), ...[replica, chained].map((of) => it.connect(() => of.dial()))];
  const seen = await Promise.all(clients.map(follow));
  await it.switchOver();
  await it.sleep(1_000);
  it.moveTo(await it.start());
  await it.server.put("after", "");
  await it.sleep(5_000);
  assertEquals(seen, [["after"], ["after"], ["after"]]);
});

test("a watch moves between read replicas after a switchover", async (it) => {
  const open = (endpoints: typeof it.dial) => ReadReplica.open({ endpoints, ...it.settings });
  const other = await it.start();
  await using first = await open(it.dial);
  await using second = await open(() => other.stack.sockets.connect());
  let replica = first;
  const seen = await follow(it.connect(() => replica.dial()));
  await it.switchOver();
  await it.sleep(5_000);
  replica = second;
  await first.close();
  await it.server.put("after", "");
  await it.sleep(5_000);
  assertEquals(seen, ["after"]);
});

/** Serves the clients from an instance that is about to lose "lost", which `first` never sees. */
async function loseWriteElsewhere(it: Served, meanwhile = () => Promise.resolve()): Promise<void> {
  const first = it.server;
  it.moveTo(await it.start());
  await it.sleep(1_000);
  it.isCutOff = true;
  const promote = it.database.detachStandby();
  await it.server.put("lost", "1");
  await it.sleep(1_000);
  await meanwhile();
  promote();
  it.isCutOff = false;
  await (await it.start()).put("new", "1");
  await first.log.linearize();
  it.moveTo(first);
  await it.sleep(10_000);
}

test("a replica's watch ends if its feed returns from an instance with lost writes", async (it) => {
  await it.useWeakLink();
  await using replica = await ReadReplica.open({ endpoints: it.dial, ...it.settings });
  await replica.client.get("any");
  const seen = await follow(it.connect(() => replica.dial()));
  await loseWriteElsewhere(it);
  assertEquals(seen, ["lost", HistoryChangedError.name]);
});

/** Starts a mirror, and returns functions that stop it and that start it again. */
async function startMirror(it: Served) {
  await it.server.put("first", "1");
  const target = it.stack.use(await openStore({ database: new MemoryDatabase(), ...it.settings }));
  const start = (signal?: AbortSignal) =>
    kvorum.mirror(it.connect(), target.client, { all: true, progressKey: "progress", signal });
  const stopping = new AbortController();
  const running = Promise.allSettled([Array.fromAsync(start(stopping.signal))]);
  await it.sleep(1_000);
  return { start, stop: async () => void (stopping.abort(), await running) };
}

test("a mirror that returns from an instance with lost writes deletes nothing", async (it) => {
  await it.useWeakLink();
  const { start, stop } = await startMirror(it);
  await loseWriteElsewhere(it, stop);
  await assertRejects(() => start().next(), kvorum.KvorumError, "the source lacks keys");
});

test("a mirror that has followed a switchover resumes on another instance", async (it) => {
  const { start, stop } = await startMirror(it);
  await it.switchOver();
  await it.server.put("second", "1");
  await it.sleep(1_000);
  await stop();
  it.moveTo(await it.start());
  await it.connect().delete("first");
  const resumed = start();
  assertEquals((await resumed.next()).value?.deletes, 1);
  await resumed.return();
});

test("a switchover ends no watch of etcd's clients", async (it) => {
  const call = it.server.services.watch.watch(ANONYMOUS_CONTEXT);
  const createRequest = create(WatchCreateRequest, { key: new Uint8Array([1]) });
  call.send(create(WatchRequest, { createRequest }));
  await it.switchOver();
  assertEquals(call.ended, false);
  call.end();
});

/**
 * A client of `fetch` whose watches reach an instance that lags behind the write of "lost", and
 * whose other calls do not. `promote` loses that write.
 */
async function splitClient(it: Served, { isWatched }: { isWatched: boolean }) {
  let isStalled = false;
  const fate = () => isStalled ? { requestMs: 400, responseMs: 400 } : NEAR;
  const lagging = await it.start({ fate });
  // An instance that has a watcher does not catch up before it creates another one.
  if (isWatched) await follow(it.connect(() => lagging.stack.sockets.connect()));
  const fetch = (request: Request) => {
    const { services } = request.url.includes("/watch") ? lagging : it.server;
    return new ServingStack(services, [dataRoutes]).fetch(request);
  };
  const transport = new kvorum.FetchTransport(["http://store"], { fetch, ...it.settings });
  const client = it.stack.use(kvorum.connect([], { transport, ...it.settings }));
  await client.get("lost");
  const beginLoss = async () => {
    isStalled = true;
    const promote = it.database.detachStandby();
    await it.server.put("lost", "1");
    return async () => {
      promote();
      isStalled = false;
      it.server = await it.start();
      await it.sleep(10_000);
    };
  };
  return { client, beginLoss };
}

for (const isWatched of [true, false]) {
  const opens = isWatched ? "before" : "after";
  test(`a view drops a lost write if its watch opens elsewhere, ${opens} the loss`, async (it) => {
    const { client, beginLoss } = await splitClient(it, { isWatched });
    const lose = await beginLoss();
    const opening = kvorum.liveList(client, ALL);
    await it.sleep(100);
    await lose();
    await using view = await opening;
    assertEquals(namesOf(view.value), []);
  });
}

test("a watch ends if it starts after a lost write that its instance never saw", async (it) => {
  const { client, beginLoss } = await splitClient(it, { isWatched: true });
  const lose = await beginLoss();
  const { revision } = await client.range(ALL);
  await using watch = client.watch(ALL, { startRevision: revision + 1 });
  await watch.opened();
  const ending = assertRejects(() => Array.fromAsync(watch), HistoryChangedError);
  await lose();
  await ending;
});

test("kv.watch drops a lost write that its watch's instance never saw", async (it) => {
  const { client, beginLoss } = await splitClient(it, { isWatched: true });
  using kv = await openKv(client);
  await kv.set(["key"], "kept");
  await it.sleep(1_000);
  const lose = await beginLoss();
  await kv.set(["key"], "lost");
  const entries = kv.watch([["key"]]).values();
  assertEquals((await entries.next()).value?.[0].value, "lost");
  const next = track(entries.next());
  await it.sleep(50);
  await lose();
  assertEquals(next.value?.value[0].value, "kept");
  await entries.return!();
});

test("a leasing cache drops a lost write that its watch's instance never saw", async (it) => {
  const { client, beginLoss } = await splitClient(it, { isWatched: true });
  await using cached = kvorum.leasing(client, "cache/");
  await cached.get("other");
  const lose = await beginLoss();
  assertEquals((await cached.get("lost"))?.text(), "1");
  await lose();
  assertEquals(await cached.get("lost"), null);
});
