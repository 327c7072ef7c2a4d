import { assert, assertEquals, assertRejects } from "@std/assert";
import { MultiplexServer } from "../support/multiplex_server.ts";
import {
  connect,
  FetchTransport,
  HistoryChangedError,
  type KvorumClient,
  liveConfiguration,
  mirror,
  OutcomeUnknownError,
  Session,
} from "../../src/client/mod.ts";
import { encodeToBytes } from "../../src/proto/codec.ts";
import { CommandKind } from "../../src/proto/command.ts";
import { LeaseGrantRequest } from "../../src/proto/lease.ts";
import { ReadReplica } from "../../src/host/read_replica/mod.ts";
import { TestCluster } from "../../src/testing/mod.ts";
import { LocalMember } from "../support/local_member.ts";
import { BreakingCluster } from "../host/read_replica/breaking_cluster.ts";
import { until } from "../support/until.ts";
import { KvorumError } from "../../src/client/errors.ts";

/** A member with `count` writes of `value` to the key "mode". */
async function memberWith(value: string, count: number, identity: object = {}) {
  const member = Object.assign(new LocalMember(), identity);
  using server = new MultiplexServer({ backend: member });
  await using client = connect(() => server.connect());
  for (let i = 0; i < count; i++) await client.put("mode", value);
  return member;
}

/** One address, behind which the cluster can be replaced. */
class Address implements Disposable {
  cluster: BreakingCluster;
  readonly dial = () => this.cluster.dial();

  constructor(member: LocalMember) {
    this.cluster = new BreakingCluster(member);
  }

  replace(member: LocalMember): void {
    const old = this.cluster;
    this.cluster = new BreakingCluster(member);
    old[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.cluster[Symbol.dispose]();
  }
}

const REPLACEMENTS: Record<string, (old: LocalMember) => Promise<LocalMember>> = {
  "recreated": () => memberWith("new", 1),
  "recreated and already at the same revision": () => memberWith("new", 10),
  "recreated and already further": () => memberWith("new", 20),
  "restored from a snapshot": () => memberWith("new", 20, { clusterId: 0x456n }),
  "rolled back to a copy of its data directory": ({ instanceId }) =>
    memberWith("new", 1, { instanceId }),
};

for (const [how, replacementOf] of Object.entries(REPLACEMENTS)) {
  Deno.test(`Watches end and views reload when the cluster is ${how}`, async () => {
    const old = await memberWith("old", 10);
    using address = new Address(old);
    await using stack = new AsyncDisposableStack();
    const replica = stack.use(await ReadReplica.open({ endpoints: address.dial }));
    const clients = [address.dial, () => replica.dial()].map((dial) => stack.use(connect(dial)));
    const checks: (() => Promise<unknown>)[] = [];
    for (const client of [...clients, replica.client]) {
      const view = stack.use(await liveConfiguration(client, "", { mode: "" }));
      const watch = client.watch("mode");
      await watch.opened();
      checks.push(
        () => view.until(({ mode }) => mode === "new"),
        () => assertRejects(() => Array.fromAsync(watch), HistoryChangedError, "restored"),
      );
    }
    const target = stack.use(connect(stack.use(new BreakingCluster()).dial));
    const steps = mirror(clients[0], target, { all: true });
    await steps.next();
    address.replace(await replacementOf(old));
    for (const check of checks) await check();
    assertEquals((await steps.next()).value?.type, "base");
    await steps.return();
    assertEquals((await target.get("mode"))?.text(), "new");
  });
}

Deno.test("mirror() notices on restart that its source was recreated and has passed its progress", async () => {
  using address = new Address(await memberWith("old", 3));
  using standby = new BreakingCluster();
  await using source = connect(address.dial);
  await using target = connect(standby.dial);
  const step = async (progressKey = "at") => {
    for await (const progress of mirror(source, target, { prefix: "m", progressKey, all: true })) {
      return progress.type;
    }
  };
  await source.put("more", "only in the old cluster");
  await step();
  address.replace(await memberWith("new", 20));
  const copies = async () => (await target.range({ prefix: "m" })).kvs.map((kv) => kv.text());
  await assertRejects(step, KvorumError, "restored or recreated");
  await source.compact((await source.put("other", "")).revision);
  await assertRejects(step, KvorumError, "restored or recreated");
  assertEquals(await copies(), ["old", "only in the old cluster"]);
  assertEquals(await step("anew"), "base");
  assertEquals(await copies(), ["new"]);
});

Deno.test("mirror() keeps its target when the source is recreated while it runs", async () => {
  using address = new Address(await memberWith("old", 3));
  using standby = new BreakingCluster();
  await using source = connect(address.dial);
  await using target = connect(standby.dial);
  await source.put("more", "only in the old cluster");
  const steps = mirror(source, target, { all: true });
  await steps.next();
  address.replace(await memberWith("new", 1));
  await assertRejects(() => steps.next(), KvorumError, "restored or recreated");
  const { kvs } = await target.range({ all: true });
  assertEquals(kvs.map((kv) => kv.text()), ["old", "only in the old cluster"]);
});

Deno.test("Watch resumes on a lagging member, and keeps waiting for a future start revision", async () => {
  const leader = await memberWith("old", 10);
  const lagging = await memberWith("old", 5, { instanceId: leader.instanceId });
  using address = new Address(leader);
  await using client = connect(address.dial);
  const watches = [client.watch("mode"), client.watch("mode", { startRevision: 13 })];
  for (const watch of watches) await watch.opened();
  const firsts = watches.map((watch) => watch[Symbol.asyncIterator]().next());
  const caughtUp = Promise.withResolvers<void>();
  let reads = 0;
  lagging.linearize = () => (reads++, caughtUp.promise);
  address.replace(lagging);
  await until(() => reads === 2);
  for (let i = 0; i < 7; i++) await client.put("mode", "old");
  caughtUp.resolve();
  assertEquals((await Promise.all(firsts)).map(({ value }) => value?.revision), [12, 13]);
});

Deno.test("Watch resumes after all members were replaced one by one", async () => {
  using address = new Address(await memberWith("old", 3));
  await using client = connect(address.dial);
  await using watch = client.watch("mode");
  await watch.opened();
  address.replace(await memberWith("old", 4, { memberId: 0xdefn }));
  assertEquals((await watch[Symbol.asyncIterator]().next()).value?.revision, 5);
});

Deno.test("A client that moves to a restored cluster loses its sessions and repeats no write", async () => {
  const old = await memberWith("old", 1);
  using address = new Address(old);
  await using client = connect(address.dial);
  const session = await Session.open(client);
  let isSent = false;
  old.propose = () => (isSent = true, new Promise(() => {}));
  const put = assertRejects(() => client.put("late", ""), OutcomeUnknownError, "restored");
  await until(() => isSent);
  address.replace(await memberWith("new", 1, { clusterId: 0x456n }));
  await put;
  assert(session.lost.aborted);
  assertEquals(await client.get("late"), null);
});

Deno.test("A client behind a read replica loses its sessions when the cluster is restored", async () => {
  using address = new Address(await memberWith("old", 1));
  await using replica = await ReadReplica.open({ endpoints: address.dial });
  await using client = connect(() => replica.dial());
  const session = await Session.open(client);
  // The backup has the lease, but none of the keys that were attached to it later.
  const restored = await memberWith("new", 1, { clusterId: 0x456n });
  const grant = encodeToBytes(LeaseGrantRequest, { id: session.lease, ttl: 60 });
  await restored.propose(CommandKind.LeaseGrant, grant);
  address.replace(restored);
  assertEquals(await client.leases.renew(session.lease), 60);
  assert(session.lost.aborted);
});

Deno.test("A client does not move to an endpoint that has always belonged to another cluster", async () => {
  using ours = new BreakingCluster(await memberWith("ours", 1));
  using other = new BreakingCluster(await memberWith("other", 1, { clusterId: 0x456n }));
  other.isReachable = false;
  await using client = connect([ours.dial, other.dial]);
  await client.get("mode");
  [ours.isReachable, other.isReachable] = [false, true];
  ours.breakOff();
  await assertRejects(() => client.get("mode", { deadlineMs: 300 }), Error, "another cluster");
});

Deno.test("A watch over fetch ends when the cluster is recreated", async () => {
  await using old = await TestCluster.start({ members: 1 });
  await using recreated = await TestCluster.start({ members: 1 });
  for (let i = 0; i < 3; i++) await recreated.client.put("mode", "new");
  let cluster = old;
  const urls = ["http://member-0:2379"];
  const fetch = (request: Request) => cluster.member(0)!.fetch(request);
  await using client: KvorumClient = connect(urls, {
    transport: new FetchTransport(urls, { fetch }),
  });
  const watch = client.watch("mode");
  await watch.opened();
  cluster = recreated;
  await old.close();
  await assertRejects(() => watch[Symbol.asyncIterator]().next(), HistoryChangedError);
});
