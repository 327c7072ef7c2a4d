import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { Invocation, SHARED_FLAGS } from "../../../src/server/cli/command.ts";
import { splitCommandLine } from "../../../src/server/cli/command_line.ts";
import { ctl } from "../../../src/server/cli/ctl.ts";
import { VERIFY_COMMAND, verifyWith } from "../../../src/server/cli/cluster/verify_command.ts";
import { EventType } from "../../../src/proto/key_value.ts";
import { Deployment } from "../../backend/serverless/deployment.ts";
import { Served } from "../../backend/serverless/served.ts";
import { FakeTerminal } from "../cli/fake_terminal.ts";
import * as doubles from "./doubles.ts";

/** Runs the command in virtual time on four instances, with each client wrapped. */
async function verify(deployment, flags, wrap = (client) => client, terminal = new FakeTerminal()) {
  await using stores = new AsyncDisposableStack();
  const participants = [];
  while (participants.length < 4) {
    const { client, closed } = stores.use((await deployment.open()).store);
    participants.push({ client: wrap(client, participants.length), closed });
  }
  const code = await verifyWith(invocationOf(flags, terminal), participants);
  return { code, text: terminal.text };
}

function invocationOf(flags, terminal) {
  const line = splitCommandLine([...VERIFY_COMMAND.flags, ...SHARED_FLAGS], flags, () => undefined);
  return new Invocation(line, terminal, {});
}

/** The violated guarantees of a run that must fail. */
async function violationsOf(deployment, wrap, duration = "--duration=3s") {
  const { code, text } = await verify(deployment, [duration, "--json"], wrap);
  const { verdict, guarantees } = JSON.parse(text);
  assertEquals([code, verdict], [1, "violated"], text);
  return guarantees.filter(({ verdict }) => verdict === "violated");
}

function test(name, run) {
  Deno.test(`kvorum verify ${name}`, () => new Deployment().run(run));
}

const FAULTS = [
  ["a stale read", (client) => doubles.withStaleReads(client), "reads", /did not see a revision/],
  [
    "a stale read that claims the current revision",
    (client) => doubles.withStaleReads(client, true),
    "reads",
    /differs from the state/,
  ],
  ["a write that is applied twice", doubles.withRepeatedWrites, "once", /two revisions/],
  ["a lost write", doubles.withLostWrites, "durability", /not in the history/],
  ["a dropped watch event", doubles.withDroppedEvents, "watches", /skipped an event/],
  ["an ignored condition", doubles.withIgnoredConditions, "transactions", /condition was false/],
  ["a needless refusal", doubles.withRefusedTransactions, "transactions", /its condition held/],
  ["a torn transaction", doubles.withTornTransactions, "transactions", /exactly one write/],
  ["a rejected write that is applied", doubles.withFalseRejections, "once", /it had failed/],
  ["a write with an outdated token", doubles.withOutdatedTokens, "locks", /without holding/],
  ...[0, 1].map((blind) => [
    `a key that only watcher ${blind + 1} never sees`,
    (client, index) => index === blind ? doubles.withHiddenKeys(client) : client,
    "watches",
    /Two watches disagree/,
  ]),
  ["a lock with two holders", doubles.withOpenLocks, "locks", /Two clients hold the lock/],
  ["an early expiry", doubles.withEarlyExpiry, "expiry", /before its TTL/],
];

for (const [fault, wrap, guarantee, summary] of FAULTS) {
  test(`catches ${fault}, and blames no other guarantee`, async (it) => {
    const violations = await violationsOf(it, wrap);
    assertEquals(violations.map(({ name }) => name), [guarantee]);
    const [{ counterexample }] = violations;
    assertMatch(counterexample.summary, summary);
    assert(counterexample.evidence.length >= 2 && counterexample.evidence.length <= 3);
  });
}

for (
  const [fault, wrap, guarantee] of [
    ["an increment that counts twice", doubles.withRepeatedIncrements, "once"],
    ["a lost increment", doubles.withLostIncrements, "durability"],
    ["a touch without effect", doubles.withIgnoredTouches, "expiry"],
  ]
) {
  test(`catches ${fault}`, async (it) => {
    const { text } = await verify(it, ["--duration=8s", "--json"], wrap);
    const violations = JSON.parse(text).guarantees.filter(({ verdict }) => verdict === "violated");
    assertEquals(violations.map(({ name }) => name), [guarantee]);
  });
}

const isDelete = ({ type }) => type === EventType.DELETE;
/** Each guarantee that applies to a kind of key, with a fault that breaks it. */
function faultsOf(kind) {
  const writes = (fault) => (client) =>
    doubles.withFaultyWrites(client, kind, doubles.WRITE_FAULTS[fault]);
  const events = (isDropped) => (client) => doubles.withoutEvents(client, kind, isDropped);
  const isExpiring = kind === "expiring/";
  const isQueue = kind === "lock/" || kind === "election/";
  return [
    !isQueue && ["a lost write", writes("lost"), "durability"],
    !isQueue && ["a repeated write", writes("repeated"), "once"],
    !isQueue && ["a rejected write that is applied", writes("denied"), "once"],
    ["dropped puts", events((event) => !isDelete(event)), "watches"],
    (isExpiring || isQueue) && ["dropped deletes", events(isDelete), "watches"],
    isExpiring && ["a lost TTL", writes("permanent"), "expiry"],
    !isExpiring && !isQueue && kind !== "touched" &&
    ["an outdated final read", (client) => doubles.withStaleKeys(client, kind), "watches"],
  ].filter(Boolean);
}

for (const kind of ["register/", "expiring/", "fenced/", "election/", "counter", "touched"]) {
  for (const [fault, wrap, guarantee] of faultsOf(kind)) {
    test(`catches ${fault} of ${kind}`, async (it) => {
      const names = (await violationsOf(it, wrap, "--duration=2s")).map(({ name }) => name);
      assert(names.includes(guarantee), names.join());
    });
  }
}

for (const [lostMs, verdict] of [[0, "ok"], [300, "violated"]]) {
  const name = `kvorum verify reports "${verdict}" after a failover that lost ${lostMs} ms`;
  Deno.test(name, () =>
    new Served().run(async (it) => {
      await using _stack = it.stack;
      it.server = await it.start();
      const closed = new Promise(() => {});
      const participants = Array.from({ length: 4 }, () => ({ client: it.connect(), closed }));
      const terminal = new FakeTerminal();
      const ended = verifyWith(invocationOf(["--duration=10s", "--json"], terminal), participants);
      await it.sleep(3_000);
      const promote = it.database.detachStandby();
      if (lostMs > 0) await it.sleep(lostMs);
      promote();
      const next = await it.start();
      // The lost revisions are issued again before any client reconnects.
      for (let i = 0; i < 200; i++) await next.put("other", "");
      it.moveTo(next);
      await ended;
      assertEquals(JSON.parse(terminal.text).verdict, verdict, terminal.text);
    }));
}

test("catches two concurrent increments that return one count", async (it) => {
  const [violation, ...others] = await violationsOf(it, doubles.withTwinIncrements());
  assertEquals([violation.counterexample.summary, others], ["An increment was lost", []]);
});

test("does not pass a store that keeps an expired key", async (it) => {
  const { code, text } = await verify(it, ["--duration=3s"], doubles.withLateExpiry);
  assertEquals(code, 2, text);
  assertStringIncludes(text, "expiring/1 has not expired 30 s after the run");
});

test("passes a sound store", async (it) => {
  const { code, text } = await verify(it, ["--duration=4s"]);
  assertEquals(code, 0, text);
});

/** Runs the command with a client for each of three endpoints, of which the last is wrapped. */
async function verifyEndpoints(it, wrap) {
  await using stores = new AsyncDisposableStack();
  const open = async () => stores.use((await it.open()).store).client;
  const pinned = new Map([["one", await open()], ["two", await open()]]);
  pinned.set("three", wrap(await open()));
  const terminal = new FakeTerminal();
  const invocation = invocationOf(["--duration=4s"], terminal);
  return {
    code: await verifyWith(invocation, [{ client: await open() }], pinned),
    text: terminal.text,
  };
}

test("names the endpoint whose reads are stale, or whose watch skips events", async (it) => {
  const stale = await verifyEndpoints(it, doubles.withStaleReads);
  assertEquals(stale.code, 1);
  assertMatch(stale.text, /three, [\d.]+ to [\d.]+ s: read/);
  const blind = await verifyEndpoints(it, doubles.withHiddenKeys);
  assertEquals(blind.code, 1);
  assertStringIncludes(blind.text, "watcher 4 (three)");
});

test("passes although an endpoint stays down, unless that has hardly responded", async (it) => {
  for (const [upMs, expected] of [[3_000, 0], [200, 2]]) {
    const { code, text } = await verifyEndpoints(it, (client) => {
      const downMs = it.clock.nowMs() + upMs;
      return doubles.withOutage(client, () => it.clock.nowMs() > downMs);
    });
    assertEquals(code, expected, text);
    assertMatch(text, /ENDPOINT +RESPONSES\none +\d+\ntwo +\d+\nthree +\d+/);
  }
});

test("catches a database whose conditional write is not atomic", async (it) => {
  doubles.breakConditionalWrites(it);
  const violations = await violationsOf(it, undefined);
  assert(violations.some(({ name }) => name === "durability"), JSON.stringify(violations));
});

test("prints the operations that contradict each other", async (it) => {
  const { text } = await verify(it, ["--duration=2s"], doubles.withLostWrites);
  assertMatch(text, /No acknowledged write is lost +violated +\d+/);
  assertMatch(text, /client \d, [\d.]+ to [\d.]+ s: put register\/. = "v\d+" -> wrote revision/);
});

test("passes a store that is compacted and unavailable for a while", async (it) => {
  const { store: { client } } = await it.open();
  const running = verify(it, ["--duration=12s"]);
  for (let i = 0; i < 8; i++) {
    await it.sleep(400);
    await client.compact((await client.put("other", "")).revision);
  }
  it.database.isReadOnly = true;
  await it.sleep(3_000);
  it.database.isReadOnly = false;
  const { code, text } = await running;
  assertEquals([code, text.match(/ ok +\d+/g)?.length], [0, 7], text);
  assertMatch(text, /Every guarantee held\. \d+ operations completed, [1-9]\d* failed/);
});

test("checks the locks of a store that is too slow to renew a short lease", async (it) => {
  const slow = (client) => doubles.withLatency(client, 1_600);
  const { code, text } = await verify(it, ["--duration=90s"], slow);
  assertEquals(code, 0, text);
});

test("ends soon after its duration at a high rate", async (it) => {
  const startMs = it.clock.nowMs();
  const { code, text } = await verify(it, ["--duration=6s", "--rate=600"]);
  assertEquals(code, 0, text);
  // The last key takes 2 s to expire.
  assert(it.clock.nowMs() - startMs < 10_000, `${it.clock.nowMs() - startMs} ms of virtual time`);
});

test("reports a full store before it starts", async (it) => {
  const { store: { client } } = await it.open({ quotaBytes: 2 ** 20 });
  await assertRejects(async () => {
    for (let i = 0; i < 100; i++) await client.put(`filler/${i}`, new Uint8Array(100_000));
  });
  const terminal = new FakeTerminal();
  const { code, text } = await verify(it, [], () => client, terminal);
  assertEquals([code, text], [2, ""]);
  assertMatch(terminal.stderr, /Cannot use the keys under .* database space exceeded/);
});

test("names its keys at once when interrupted during an outage", async (it) => {
  const terminal = new FakeTerminal();
  const running = verify(it, [], undefined, terminal);
  await it.sleep(1_000);
  it.database.isReadOnly = true;
  terminal.interrupt();
  const { stderr } = terminal;
  it.database.isReadOnly = false;
  assertEquals((await running).code, 2);
  assertMatch(stderr, /Deleting the keys under kvorum-verify\/[0-9a-f]+\//);
});

test("calls a run with few operations inconclusive", async (it) => {
  const { code, text } = await verify(it, ["--duration=5s", "--rate=2"]);
  assertEquals(code, 2);
  assertStringIncludes(text, "Inconclusive: too few operations completed");
});

test("does not pass a store that stays down at the end, and names the keys left", async (it) => {
  const terminal = new FakeTerminal();
  const running = verify(it, ["--duration=8s"], undefined, terminal);
  await it.sleep(7_000);
  it.database.isReadOnly = true;
  assertEquals((await running).code, 2);
  assertMatch(terminal.stderr, /Cannot delete the keys under kvorum-verify\/[0-9a-f]+\//);
});

test("keeps to its prefix and rate, and cleans up when interrupted", async (it) => {
  const { store: { client } } = await it.open();
  const { revision } = await client.put("checks/mine", "kept");
  const terminal = new FakeTerminal();
  let requestCount = 0;
  const counted = (inner) => doubles.observed(inner, () => requestCount++);
  const running = verify(it, ["--rate=50", "--prefix=checks/"], counted, terminal);
  await it.sleep(10_000);
  terminal.interrupt();
  assertEquals((await running).code, 2);
  // Starting and stopping take a few requests more.
  assert(requestCount > 300 && requestCount <= 50 * 11, `${requestCount} requests`);

  const { kvs, revision: last } = await client.range({ all: true });
  assertEquals(kvs.map((kv) => [kv.name, kv.text()]), [["checks/mine", "kept"]]);
  // This watch fails if the run has compacted.
  for await (const batch of client.watch({ all: true }, { startRevision: revision + 1 })) {
    for (const { kv } of batch.events) assertMatch(kv.name, /^checks\/[0-9a-f]+\//);
    if (batch.revision === last) break;
  }
});

Deno.test("kvorum verify rejects a run that it could not hold in memory", async () => {
  const terminal = new FakeTerminal();
  assertEquals(await ctl(["verify", "--duration=1h", "--rate=1000"], terminal), 1);
  assertStringIncludes(terminal.stderr, "at most 200000 requests");
});
