import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { connect, Live, op } from "../../../src/client/mod.ts";
import { laterStatus } from "../../../src/host/browser/status.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { fill, TRICKLE } from "../../simulator/endurance/client_links.ts";
import { Rig } from "../../simulator/endurance/rig.ts";
import { LINKS } from "../../support/link_grid.ts";
import { track } from "../../support/virtual_time.ts";

const LOCAL = { serializable: true };

async function setUp() {
  const rig = new Rig(1);
  await rig.start();
  const writer = rig.connect();
  const run = (promise) => rig.finish("a step", 60_000, promise);
  const open = (link, options = {}) =>
    run(ReadReplica.open({ ...rig.routeOver(link), ...options }));
  return { rig, writer, run, open, [Symbol.asyncDispose]: () => rig.close() };
}

Deno.test("A lagging replica reports its age and its state, and keeps to maxAgeMs", async () => {
  await using it = await setUp();
  const { rig, writer, run } = it;
  await run(writer.put("flag", "old"));
  const states = [];
  const onStatus = ({ state }) => states.push(state);
  const replica = await it.open(LINKS.phone, { maxAgeMs: 15_000, onStatus });
  const get = (path) => run(replica.fetch(new Request(`http://127.0.0.1${path}`)));
  await run(fill(writer, 100, 25_000));
  const { revision } = await run(writer.put("flag", "new"));
  const changedMs = rig.world.nowMs;
  while (rig.world.nowMs - changedMs < 15_000) {
    await rig.pass(500);
    assert(replica.status.ageMs >= rig.world.nowMs - changedMs);
  }
  assertEquals(replica.status.state, "catching up");
  assertStringIncludes(replica.status.reason, "late");
  assertStringIncludes(await (await get("/metrics")).text(), "kvorum_replica_live 0");
  assertEquals((await get("/readyz")).status, 503);
  assert(replica.status.revision < revision);
  assertEquals((await run(replica.client.get("flag", LOCAL))).text(), "new");

  await rig.until("the replica to catch up", 20_000, () => states.at(-1) === "live");
  assertEquals([states, replica.status.revision], [["catching up", "live"], revision]);
  for (let seconds = 0; seconds < 12; seconds++) {
    await rig.pass(1_000);
    assert(replica.status.ageMs < 10_000, `an idle replica is ${replica.status.ageMs} ms old`);
  }
});

Deno.test("A write through a lagging replica ends with its deadline or its signal", async () => {
  await using it = await setUp();
  const { client } = await it.open(LINKS.phone);
  await it.run(fill(it.writer, 80, 25_000));
  const controller = new AbortController();
  const timed = track(client.put("timed", "", { deadlineMs: 6_000 }));
  const aborted = track(client.put("aborted", "", { signal: controller.signal }));
  const granted = track(client.leases.grant(60));
  const patient = client.put("patient", "value", { deadlineMs: 60_000 });
  await it.rig.pass(4_900);
  assertEquals([timed.state, aborted.state, granted.state], ["pending", "pending", "resolved"]);
  controller.abort("stop");
  await it.rig.pass(200);
  assertEquals([timed.state, aborted.value], ["resolved", "stop"]);
  assertEquals((await it.run(patient.then(() => client.get("patient", LOCAL)))).text(), "value");
});

Deno.test("A write through a replica outlasts a long outage, and is applied once", async () => {
  await using it = await setUp();
  const { rig } = it;
  const replica = await it.open(LINKS.regions);
  const client = connect(() => replica.dial(), { clock: rig.routeOver(LINKS.regions).clock });
  rig.isCut = () => true;
  await rig.pass(20_000);
  const patient = client.put("patient", "", { deadlineMs: 60_000 });
  const [outcome, hasty] = [track(patient), track(client.put("hasty", "", { deadlineMs: 15_000 }))];
  await rig.pass(25_000);
  assertEquals(
    { patient: outcome.state, hasty: hasty.state },
    { patient: "pending", hasty: "rejected" },
  );
  rig.isCut = () => false;
  await it.run(patient);
  assertEquals((await it.run(client.get("patient"))).version, 1);
  await it.run(client.close());
});

/** Opens a replica on a phone's link, which gets the new value of `flag` only after 40 s. */
async function behindBacklog(it, options) {
  await it.run(it.writer.put("flag", "old"));
  const replica = await it.open(LINKS.phone, options);
  await it.run(fill(it.writer, 160, 25_000));
  await it.run(it.writer.put("flag", "new"));
  return replica;
}

for (const reconnects of [false, true]) {
  Deno.test(`A new view on a lagging replica is current; it reconnects: ${reconnects}`, async () => {
    await using it = await setUp();
    const { client } = await behindBacklog(it, reconnects ? { maxAgeMs: 15_000 } : {});
    if (reconnects) it.rig.dropConnections();
    await it.rig.pass(16_000);
    const view = await it.run(Live.follow(client, "flag", (keys) => keys.get("flag").text()));
    assertEquals(view.value, "new");
    await it.run(view.close());
  });
}

Deno.test("A replica that catches up after an outage reads its own writes", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it);
  it.rig.dropConnections();
  await it.rig.pass(8_000);
  const writing = client.put("flag", "mine", { deadlineMs: 60_000 });
  await it.rig.pass(6_000);
  const local = track(client.get("flag", LOCAL));
  await it.rig.pass(10);
  assertEquals(local.value?.text(), "old");
  await it.run(writing);
  assertEquals((await it.run(client.get("flag", LOCAL))).text(), "mine");
});

Deno.test("A read-only transaction does not wait for a lagging copy", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it);
  const reading = track(client.txn().do(op.get("flag")).commit());
  await it.rig.pass(7_000);
  assertEquals(reading.state, "resolved");
});

Deno.test("A write outside a lagging copy succeeds, and keeps its reads local", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it, { select: [{ prefix: "data/" }, "flag"] });
  await it.run(Promise.all([client.delete("other"), client.increment("count")]));
  const local = track(client.get("flag", LOCAL));
  await it.rig.pass(10);
  assertEquals(local.value?.text(), "old");
});

Deno.test("A write outside the copy does not wait while it catches up after an outage", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it, { select: [{ prefix: "data/" }, "flag"] });
  it.rig.dropConnections();
  await it.rig.pass(8_000);
  const writes = track(Promise.all([client.delete("other"), client.increment("count")]));
  await it.rig.pass(6_000);
  assertEquals(writes.state, "resolved");
});

Deno.test("A replica is catching up while one large value arrives", async () => {
  await using it = await setUp();
  const replica = await it.open(TRICKLE);
  await it.run(it.writer.put("large", new Uint8Array(600_000)));
  await it.rig.pass(20_000);
  assertEquals(replica.status.state, "catching up");
});

Deno.test("A replica loads a value that takes 20 s, and is then current", async () => {
  await using it = await setUp();
  const { revision } = await it.run(it.writer.put("large", new Uint8Array(400_000)));
  const { status } = await it.open(TRICKLE);
  assertEquals([status.state, status.revision], ["live", revision]);
  assert(status.ageMs < 1_000, `${status.ageMs} ms`);
});

Deno.test("A tab reports a lagging worker as catching up", () => {
  const sent = { state: "live", isLagging: true, reason: "late", ageMs: 9_000, clusterId: 1n };
  const { state, reason, ageMs } = laterStatus(sent, 500);
  assertEquals([state, reason, ageMs], ["catching up", "late", 9_500]);
});

Deno.test("A read past maxAgeMs keeps its deadline while it awaits a confirmation", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it, { maxAgeMs: 1_000 });
  await it.rig.pass(1_500);
  const reading = track(client.get("flag", { ...LOCAL, deadlineMs: 100 }));
  await it.rig.pass(300);
  assertEquals(reading.value?.code, "DEADLINE_EXCEEDED");
});

const PATIENT = { ...LOCAL, deadlineMs: 60_000 };

/** A client of the replica's server. */
function clientOf({ rig }, replica) {
  const { clock, prng } = rig.routeOver(LINKS.regions);
  return connect(() => replica.dial(), { clock, prng: prng.fork(`${rig.prng.next()}`) });
}

/** The text of a key, if the copy serves it at once. */
async function readAtOnce({ rig }, client, key) {
  const reading = track(client.get(key, LOCAL));
  await rig.pass(10);
  return reading.state === "resolved" ? reading.value?.text() ?? null : reading.state;
}

function goOffline({ rig }) {
  rig.dropConnections();
  for (const node of rig.cluster.nodes) node.crash("process");
}

for (const place of ["beside", "of the server of"]) {
  const writerOf = (it, replica) => place === "beside" ? replica.client : clientOf(it, replica);

  Deno.test(`A client ${place} a lagging replica writes, and only its reads of that key wait`, async () => {
    await using it = await setUp();
    const replica = await behindBacklog(it);
    const [client, other] = [writerOf(it, replica), clientOf(it, replica)];
    await it.run(Promise.all([client.put("flag", "mine"), other.get("flag", LOCAL)]));
    assertEquals(await readAtOnce(it, other, "flag"), "old");
    assertEquals(await readAtOnce(it, client, "unwritten"), null);
    const hasty = track(client.range({ prefix: "f" }, { ...LOCAL, deadlineMs: 500 }));
    assertEquals((await it.run(client.get("flag", PATIENT))).text(), "mine");
    assertEquals(hasty.value.code, "DEADLINE_EXCEEDED");
  });

  Deno.test(`A client ${place} a lagging replica reads its first write after a second`, async () => {
    await using it = await setUp();
    const client = writerOf(it, await behindBacklog(it));
    await it.run(client.put("flag", "mine"));
    await it.run(client.put("second", "mine"));
    assertEquals((await it.run(client.get("flag", PATIENT))).text(), "mine");
  });

  Deno.test(`A client ${place} a lagging replica takes no lock`, async () => {
    await using it = await setUp();
    const client = writerOf(it, await behindBacklog(it));
    const { id: lease } = await it.run(client.leases.grant(60));
    const locking = track(client.txn().do(op.put("lock", "", { lease })).commit());
    await it.rig.pass(11_000);
    assertEquals(locking.value?.name, "OutcomeUnknownError");
  });

  Deno.test(`A client ${place} a lagging replica opens a view as that goes offline`, async () => {
    await using it = await setUp();
    const replica = await behindBacklog(it);
    const client = writerOf(it, replica);
    await it.rig.pass(16_000);
    const opening = Live.follow(client, "flag", (keys) => keys.get("flag").text());
    await it.rig.pass(20);
    goOffline(it);
    await it.rig.until("the feed to end", 7_000, () => !/ms late/.test(replica.status.reason));
    const view = await it.rig.finish("the view", 1_500, opening);
    assertEquals(view.value, "old");
    await it.run(view.close());
  });
}

Deno.test("An offline replica serves its copy at once, although that lacks a write", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it);
  await it.run(client.put("flag", "mine"));
  const waiting = client.get("flag", LOCAL);
  goOffline(it);
  assertEquals((await it.run(waiting)).text(), "old");
  assertEquals(await readAtOnce(it, client, "flag"), "old");
});

Deno.test("A replica whose server has no quorum serves a copy that lacks a write", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it, {
    endpoints: it.rig.routeOver(LINKS.phone).endpoints[0],
  });
  await it.run(client.put("flag", "mine"));
  for (const node of it.rig.cluster.nodes.slice(1)) node.crash("process");
  await it.rig.pass(20_000);
  assertEquals((await it.run(client.get("flag", LOCAL))).text(), "old");
});

Deno.test("A reloading replica acknowledges a write and a lock, and their clients' reads wait", async () => {
  await using it = await setUp();
  const replica = await behindBacklog(it);
  const holder = clientOf(it, replica);
  const { id: lease } = await it.run(it.writer.leases.grant(120));
  await it.run(it.writer.compact((await it.run(it.writer.put("last", ""))).revision));
  it.rig.dropConnections();
  await it.rig.pass(8_000);
  const locking = holder.txn().do(op.put("lock", "", { lease })).commit();
  await it.run(Promise.all([replica.client.put("own", "mine"), locking]));
  const reads = [replica.client.get("own", PATIENT), holder.get("flag", PATIENT)];
  assertEquals((await it.run(Promise.all(reads))).map((kv) => kv?.text()), ["mine", "new"]);
});

Deno.test("A replica of a lagging replica reads its own writes", async () => {
  await using it = await setUp();
  const near = await it.open(LINKS.phone);
  const { client } = await it.open(LINKS.regions, { endpoints: () => near.dial() });
  await it.run(fill(it.writer, 160, 25_000));
  await it.rig.pass(10_000);
  await it.run(client.put("own", "mine"));
  assertEquals((await it.run(client.get("own", PATIENT)))?.text(), "mine");
});

Deno.test("Expired writes do not hold up local reads at a replica's server", async () => {
  await using it = await setUp();
  const client = clientOf(it, await behindBacklog(it));
  await it.run(client.get("flag", LOCAL));
  goOffline(it);
  const put = () => client.put("large", new Uint8Array(1_000_000), { deadlineMs: 1_000 });
  await it.run(Promise.allSettled(Array.from({ length: 24 }, put)));
  await it.rig.pass(2_000);
  assertEquals(await readAtOnce(it, client, "flag"), "old");
});

/** A client that starts on the first of these replicas. */
async function clientOfAll({ rig, run }, replicas) {
  const { clock, prng } = rig.routeOver(LINKS.regions);
  let start;
  const dials = replicas.map((_, i) => () => replicas.at(i - (start ??= i)).dial());
  const client = connect(dials, { clock, prng: prng.fork("of all") });
  await run(client.get("flag", LOCAL));
  return client;
}

Deno.test("A write that misses its short deadline does not end a healthy replica's connection", async () => {
  await using it = await setUp();
  const client = await clientOfAll(it, [await it.open(LINKS.ocean), await it.open(LINKS.ocean)]);
  const writing = track(client.put("flag", "", { deadlineMs: 20 }));
  await it.rig.pass(3_000);
  assertEquals([writing.value.name, client.status.connectionCount], ["OutcomeUnknownError", 1]);
});

Deno.test("Clients stay on a replica that reconnects within a second", async () => {
  await using it = await setUp();
  const own = await it.open({ ...LINKS.ocean, roundTripMs: 300 });
  const client = await clientOfAll(it, [own, await it.open({ ...LINKS.ocean, roundTripMs: 2 })]);
  it.rig.dropConnections();
  await it.rig.pass(5_000);
  assertEquals(client.status.connectionCount, 1);
});

Deno.test("A revocation through a reloading replica holds up no read", async () => {
  await using it = await setUp();
  const { client } = await behindBacklog(it);
  const { id } = await it.run(it.writer.leases.grant(120));
  await it.run(it.writer.compact((await it.run(it.writer.put("last", ""))).revision));
  it.rig.dropConnections();
  await it.rig.pass(8_000);
  await it.run(client.leases.revoke(id));
  assertEquals(await readAtOnce(it, client, "flag"), "old");
});
