/** Remote clients that reconnect after a database's failover. Virtual time. */
import { assert, assertEquals } from "@std/assert";
import { historyOf } from "../../../src/api/services/history.ts";
import * as kvorum from "../../../src/entries/client.ts";
import { openKv } from "../../../src/extras/deno_kv/mod.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import type { Channel } from "../../../src/net/channel/channel.ts";
import * as ChannelCode from "../../../src/proto/multiplex/channel_code.ts";
import { HeldKey } from "../../../src/server/cli/locks/held_key.ts";
import { Deployment, type Instance, NEAR } from "./deployment.ts";
import { TimelineDatabase } from "./timeline_database.ts";

const { HistoryChangedError, Lock, ReadLock, Session } = kvorum;
const ALL = { prefix: "" };

/** One address, behind which the instance can be replaced. */
class Served extends Deployment {
  override readonly database = new TimelineDatabase(() => this.clock.wallMs());
  readonly stack = new AsyncDisposableStack();
  readonly #channels: Channel[] = [];
  server!: Instance;

  readonly dial = (): Channel => {
    const channel = this.server.stack.sockets.connect();
    this.#channels.push(channel);
    return channel;
  };

  connect(dial: () => Channel = this.dial): kvorum.KvorumClient {
    return this.stack.use(kvorum.connect(dial, { clock: this.clock }));
  }

  /** Breaks all connections, so that the clients reconnect to `next`. */
  moveTo(next: Instance): void {
    this.server = next;
    for (const channel of this.#channels.splice(0)) {
      channel.close(ChannelCode.Unavailable, "moved");
    }
  }

  /** Loses the write of "lost". A new instance passes its revision, and then serves the clients. */
  async loseWrite(): Promise<void> {
    const promote = this.database.detachStandby();
    await this.server.put("lost", "1");
    await this.sleep(1_000);
    promote();
    const next = await this.start();
    for (const key of ["new 1", "new 2"]) await next.put(key, "1");
    this.moveTo(next);
    await this.sleep(5_000);
  }

  /** Promotes a standby that has every write, and lets the instance notice. */
  async switchOver(): Promise<void> {
    this.database.detachStandby()();
    await this.server.get("any");
  }
}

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
  await using replica = await ReadReplica.open({ endpoints: it.dial, clock: it.clock });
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
