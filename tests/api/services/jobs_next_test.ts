/** `Next`, as a worker sees it. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { INTERNAL_CONTEXT } from "../../../src/api/call_context.ts";
import {
  connect,
  KvorumError,
  namespaced,
  op,
  PriorityQueue,
  Queue,
} from "../../../src/entries/client.ts";
import { encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { NextRequest, NextStop } from "../../../src/proto/jobs.ts";
import { AlarmType } from "../../../src/proto/maintenance.ts";
import { raiseAlarmCommand } from "../../../src/core/state_machine/own_commands.ts";
import { everyTransport } from "../../client/every_transport.ts";
import { LocalMember } from "../../support/local_member.ts";
import { contentsOf, next, nextRequest, raiseTo6, text, wait } from "./job_calls.ts";

const { LIMIT, EMPTY, BLOCKED } = NextStop;
const ITEM = "17000000000009000000001";
const txnOf = (...ops) => ({ compare: [], success: ops.map(({ wire }) => wire), failure: [] });

function test(name, run) {
  Deno.test(name, async () => {
    const member = await raiseTo6(new LocalMember());
    using server = new MultiplexServer({ backend: member });
    await using client = connect(() => server.connect());
    const { id: lease } = await client.leases.grant(60);
    const take = (fields) => next(client, { lease, ...fields });
    await run({ member, client, lease, take, queue: new Queue(client, "q") });
  });
}

for (const [name, connectTo] of Object.entries(everyTransport)) {
  Deno.test(`Next and Wait work in a namespace, ${name}`, async () => {
    await using connected = await connectTo(await raiseTo6(new LocalMember()));
    const client = namespaced(namespaced(connected.client, "app/"), "é/");
    const { id: lease } = await client.leases.grant(60);
    const woken = name.endsWith("over fetch")
      ? assertRejects(() => wait(client), KvorumError, "requires a WebSocket")
      : wait(client);
    await new Queue(client, "q").enqueue("job");
    await woken;
    const { taken, txn } = await next(client, {
      lease,
      txn: txnOf(op.put("a", ""), op.range("a")),
    });
    assertEquals([taken[0].value, text(txn.responses[1].responseRange.kvs[0].key)], ["job", "a"]);
    assert(text(taken[0].kv.key).startsWith("q/"));
    assertEquals((await next(client, { lease, finished: taken })).stop, EMPTY);
    assertEquals(await contentsOf(connected.client), { "app/é/a": "" });
  });
}

Deno.test("Next is rejected below level 6 and does not raise it, while Wait needs no level", async () => {
  const member = new LocalMember();
  using server = new MultiplexServer({ backend: member });
  await using client = connect(() => server.connect());
  await client.touch("missing", { ttlSeconds: 5 });
  await new Queue(client, "q").enqueue("job");
  await assertRejects(() => next(client, { limit: 0 }), KvorumError, "below feature level 6");
  await wait(client);
  assertEquals(member.machine.level, 5);
});

test("Next claims an item with the keys of a worker's transaction", async ({ client, lease, take }) => {
  const { revision } = await client.txn()
    .do(op.put(`q/${ITEM}`, "job"), op.put(`__q/.trace/${ITEM}`, "context")).commit();
  const { taken: [job], stop } = await take({ isIsolated: true });
  const id = `${ITEM}.${revision}`;
  assertEquals([job.id, job.isItem, text(job.trace), stop], [id, true, "context", LIMIT]);
  assertEquals(await contentsOf(client), {
    [`__q/.active/${id}`]: '{"attempts":1,"isolatedAttempt":1}',
    [`__q/.data/${id}/00000`]: "job",
    [`__q/hands/${id}`]: "",
  });
  const claim = await client.get(`__q/hands/${id}`);
  assertEquals([claim.lease, claim.createRevision], [lease, job.token]);
});

test("Next counts the attempt in a record, and keeps its other fields", async ({ client, take }) => {
  const id = `${ITEM}.5`;
  const before = {
    attempts: 2,
    error: 'naïve "😀"\n\ud800',
    inOrder: true,
    isolatedAttempt: 2,
    x: 1,
  };
  await client.txn().do(
    op.put(`__q/.retry/0000000000001000/${id}`, JSON.stringify(before)),
    op.put(`__q/.data/${id}/00000`, "job"),
    op.put(`__q/.data/${id}/~0000000000001000`, ""),
  ).commit();
  const early = await take({ nowMs: 999 });
  assertEquals([early.taken, early.stop, early.dueMs], [[], EMPTY, 1_000]);
  const { taken } = await take({ nowMs: 1_000 });
  const after = { attempts: 3, error: before.error, x: 1 };
  assertEquals([taken[0].state, taken[0].value, taken[0].hasOnePart], [after, "job", false]);
  assertEquals((await client.get(`__q/.active/${id}`)).json(), after);
  await take({ finished: taken });
  assertEquals(await contentsOf(client), {});
});

test("Next leaves a value of several parts to the worker", async ({ client, take }) => {
  const id = `${ITEM}.5`;
  await client.txn().do(
    op.put(`__q/.retry/0000000000001000/${id}`, '{"attempts":1}'),
    ...["00000", "00001"].map((part) => op.put(`__q/.data/${id}/${part}`, "half")),
  ).commit();
  const { taken: [job] } = await take();
  assertEquals([job.kv, job.hasOnePart], [undefined, false]);
});

test("Next takes by priority, then delayed jobs, then in order of arrival", async ({ client, take }) => {
  const queue = new PriorityQueue(client, "q");
  await queue.enqueue("item 1", 5);
  await queue.enqueueJob("named", 5, { jobId: "a" });
  await queue.enqueue("item 2", 5);
  await queue.enqueueJob("delayed", 5, { delayMs: 60_000 });
  await queue.enqueue("last", 30_000);
  await queue.enqueue("urgent", 1);
  await new Queue(client, "q").enqueue("without priority");
  const values = [];
  for (let i = 0; i < 7; i++) values.push(...(await take({ nowMs: Date.now() + 70_000 })).values);
  const middle = ["delayed", "item 1", "named", "item 2"];
  assertEquals(values, ["urgent", ...middle, "last", "without priority"]);
});

test("Next finishes a job only under its own claim", async ({ client, take, queue }) => {
  await queue.enqueue("job");
  const { taken: [job] } = await take();
  const before = await contentsOf(client);
  await take({ finished: [{ ...job, token: job.token - 1 }] });
  assertEquals(await contentsOf(client), before);
  await take({ finished: [job, job], limit: 0, lease: 0n });
  assertEquals(await contentsOf(client), {});
});

test("Next frees a jobId and its hints, unless a newer job has it", async ({ client, take, queue }) => {
  const jobId = "a/b c~é😀%\t";
  await queue.enqueueJob("first", { jobId });
  await client.put(`__q/.failed/${encodeURIComponent(jobId)}/${ITEM}.1`, "");
  await take({ finished: (await take()).taken });
  assertEquals(await contentsOf(client), {});
  await queue.enqueueJob("second", { jobId });
  const { taken } = await take();
  const { id } = await queue.enqueueJob("third", { jobId, replace: true });
  assertEquals((await take({ finished: taken })).stop, BLOCKED);
  assertEquals((await client.get(`__q/.ids/${jobId}`)).text(), id);
});

test("Next does not claim the job that it has just finished", async ({ client, take, lease }) => {
  const { revision } = await client.put(`q/${ITEM}`, "still being copied");
  const id = `${ITEM}.${revision}`;
  const claim = await client.txn()
    .do(op.put(`__q/.active/${id}`, '{"attempts":1}'), op.put(`__q/hands/${id}`, "", { lease }))
    .commit();
  assertEquals((await take()).stop, EMPTY);
  const { taken, stop } = await take({ finished: [{ id, token: claim.revision }] });
  assertEquals([taken, stop], [[], BLOCKED]);
});

test("Next takes a job that its own transaction has released", async ({ take }) => {
  const { values, txn, header } = await take({ txn: txnOf(op.put(`q/${ITEM}`, "released")) });
  assertEquals([values, header.revision], [["released"], txn.header.revision + 1]);
});

test("Next skips the keys of a queue with a longer name", async ({ client, take, queue }) => {
  await new Queue(client, "q/1").enqueue("foreign");
  await queue.enqueue("own");
  const { values, stop } = await take({ limit: 10 });
  assertEquals([values, stop], [["own"], EMPTY]);
  assertEquals((await take({ queue: "q/1" })).values, ["foreign"]);
});

test("Next keeps its response within 256 KiB", async ({ take, queue }) => {
  for (let i = 0; i < 3; i++) await queue.enqueue(new Uint8Array(100_000));
  const { taken, stop } = await take({ limit: 10 });
  assertEquals([taken.length, stop], [2, LIMIT]);
});

const due = (i, priority) =>
  op.put(
    `__q/.retry/${String(i + 1).padStart(16, "0")}/${priority}/${"0".repeat(16)}.${i}`,
    '{"attempts":1}',
  );
const record = (json) => [op.put(`__q/.retry/0000000000000001/${ITEM}.1`, json)];
const BLOCKERS = {
  "a large item": [op.put(`q/${ITEM}`, new Uint8Array(300_000))],
  "an item of the first layout": [op.put("q/17000000000000000000001", "")],
  "an abandoned job": [op.put(`__q/.active/${ITEM}.1`, '{"attempts":1}'), op.put(`q/${ITEM}`, "")],
  "a successor": record(`{"attempts":0,"after":"${ITEM}.2"}`),
  "a record that is not JSON": record("{"),
  "a record without a count": record("null"),
  "a record that it could not write back": record('{"attempts":1,"error":"\\u0141"}'),
  "a deeply nested record": record(`{"attempts":1,"x":${"[".repeat(8_000)}${"]".repeat(8_000)}}`),
  "due jobs that may hide an urgent one": Array.from({ length: 17 }, (_, i) => due(i, "00009")),
  "too many foreign keys": Array.from({ length: 1_001 }, (_, i) => op.put(`q/0/${i}`, "")),
};
for (const [name, puts] of Object.entries(BLOCKERS)) {
  test(`Next stops at ${name}, and changes nothing`, async ({ client, member, take }) => {
    for (const put of puts) await client.txn().do(put).commit();
    const { revision } = member.machine.store;
    const { taken, stop, header } = await take({ limit: 2 });
    assertEquals([taken, stop, header.revision], [[], BLOCKED, revision]);
  });
}

test("an invalid Next gets an error that names the rule, and changes nothing", async (fixture) => {
  const { client, member, take, queue, lease } = fixture;
  await queue.enqueue("running");
  await queue.enqueue("waiting");
  const { taken: finished } = await take();
  const before = await contentsOf(client);
  const cases = [
    [{ limit: 129 }, "limit must be from 0 to 128"],
    [{ limit: -1 }, "limit must be from 0 to 128"],
    [{ nowMs: -1 }, "nowMs must be from 0"],
    [{ queue: "q".repeat(1_025) }, "name may have 1024 bytes"],
    [{ finished: Array(129).fill(finished[0]) }, "may finish 128 jobs"],
    [{ finished: [...finished, { id: "" }] }, "needs a valid id"],
    [{ finished: [{ ...finished[0], jobId: "j".repeat(3_001) }] }, "jobId may have 3000 bytes"],
    [{ lease: 12_345n }, "lease not found"],
    [{ txn: txnOf(op.put("a", ""), op.put("a", "")) }, "duplicate key"],
    [{ txn: txnOf(op.put("a", "", { lease: 12_345n })) }, "lease not found"],
  ];
  for (const [fields, message] of cases) {
    const all = { finished, lease, txn: txnOf(op.put("written", "")), ...fields };
    await assertRejects(() => take(all), KvorumError, message);
    // The state machine does not rely on the API's checks.
    const body = encodeToBytes(NextRequest, nextRequest(all));
    assert((await member.propose(CommandKind.Next, body)).reason !== null, message);
  }
  assertEquals(
    (await member.propose(CommandKind.Next, Uint8Array.of(0xff))).reason,
    "malformed command",
  );
  assertEquals(await contentsOf(client), before);
});

test("a retry of Next gets the jobs of its first attempt", async ({ member, queue, lease }) => {
  for (const value of ["a", "b"]) await queue.enqueue(value);
  const { jobs } = createServices(member);
  const context = { ...INTERNAL_CONTEXT, requestIdentity: { client: 7n, sequence: 1 } };
  const send = async () => {
    const { header, taken } = await jobs.next(nextRequest({ lease }), context);
    return [header.revision, taken.map(({ id, kv }) => [id, text(kv.value)])];
  };
  assertEquals(await send(), await send());
  assertEquals((await queue.counts()).waiting, 1);
});

test("Next drains a full store within the headroom, and finishes jobs beyond it", async (fixture) => {
  const { member, client, take, queue } = fixture;
  for (let i = 0; i < 30; i++) await queue.enqueue(new Uint8Array(200_000));
  member.state.quotaBytes = member.machine.store.bytesInUse;
  const finished = (await take()).taken;
  assertEquals([finished.length, member.machine.alarms.has(AlarmType.NOSPACE)], [1, true]);
  await assertRejects(() => client.put("other", ""), KvorumError, "space exceeded");
  member.state.quotaBytes -= 2_097_152;
  await assertRejects(() => take(), KvorumError, "space exceeded");
  await assertRejects(
    () => take({ limit: 0, txn: txnOf(op.put("a", new Uint8Array(500_000))) }),
    KvorumError,
    "space exceeded",
  );
  await take({ finished, limit: 0 });
  assertEquals(await queue.counts(), { waiting: 29, delayed: 0, active: 0, dead: 0 });
});

test("Next raises no alarm in a small store that has room", async ({ member, take, queue }) => {
  member.state.quotaBytes = 50_000;
  await queue.enqueue("job");
  assertEquals(
    [(await take()).values, member.machine.alarms.has(AlarmType.NOSPACE)],
    [["job"], false],
  );
});

test("a CORRUPT alarm rejects Next", async ({ member, take }) => {
  const { kind, body } = raiseAlarmCommand(member.memberId, AlarmType.CORRUPT);
  await member.propose(kind, body);
  await assertRejects(() => take({ limit: 0 }), KvorumError, "corrupt");
});

test("Next does not give a job the tracing context of an earlier item", async ({ client, take }) => {
  await client.put(`__q/.trace/${ITEM}`, "earlier");
  await client.put(`q/${ITEM}`, "job");
  const { taken: [job] } = await take();
  assertEquals([job.value, text(job.trace)], ["job", ""]);
});

Deno.test("a member catches up before it rejects a Next for its level", async () => {
  const member = new LocalMember();
  using server = new MultiplexServer({ backend: member });
  await using client = connect(() => server.connect());
  await new Queue(client, "q").enqueue("job");
  const { id: lease } = await client.leases.grant(60);
  // The cluster has raised its level, and this member applies that entry only when it catches up.
  member.linearize = () => member.reachLevel(6);
  assertEquals((await next(client, { lease })).values, ["job"]);
});
