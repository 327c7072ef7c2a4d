import { assert, assertEquals, assertRejects } from "@std/assert";
import { UNCOMMITTED_BYTES_MAX } from "../../../src/base/limits.ts";
import { CommandKind, decodeBatch } from "../../../src/proto/command.ts";
import { Login } from "../../../src/proto/login.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { Proposals } from "../../../src/backend/member/proposals.ts";
import { fullSizeTest } from "../../support/size.ts";

/** Queues a write, and returns its result or the reason for its rejection. */
function write(proposals: Proposals, deadlineAtMs: number, byteLength = 1): Promise<unknown> {
  const body = new Uint8Array(byteLength);
  return proposals.add(CommandKind.Put, body, {}, Login.Anonymous, deadlineAtMs)
    .catch((error) => (error as MemberError).reason);
}

/** A state machine that has applied every batch and kept no results. */
const AHEAD = {
  isPast: ({ incarnation }: { incarnation: number }) => incarnation <= 1_000,
  storedResultOf: () => null,
};

Deno.test("Proposals counts each failed command once", async () => {
  for (const end of ["snapshot", "stop", "time"]) {
    const proposals = new Proposals(1n, 1);
    const outcomes = [write(proposals, 10), write(proposals, 20), write(proposals, 20)];
    proposals.nextBatch();
    if (end === "stop") outcomes.push(write(proposals, 30));
    proposals.expire(9);
    assertEquals(proposals.failedCount, 0);
    proposals.expire(10);
    assertEquals(proposals.failedCount, 1);
    if (end === "snapshot") proposals.settleFromSnapshot(AHEAD);
    else if (end === "stop") {
      proposals.rejectAll(new MemberError("stopped", "The member has stopped"));
    } else proposals.expire(20);
    const { failedCount, pendingCount, byteLength } = proposals;
    assertEquals([failedCount, pendingCount, byteLength], [outcomes.length, 0, 0]);
    assertEquals(proposals.inflightBytes, 0, "a failed batch must leave the window");
    const [first, ...others] = await Promise.all(outcomes);
    assertEquals(
      [first, ...new Set(others)],
      ["timed out", end === "stop" ? "stopped" : "timed out"],
    );
  }
});

Deno.test("Proposals builds batches of up to 1 MiB in order, and a larger command gets its own", () => {
  const proposals = new Proposals(1n, 1);
  for (const length of [400_000, 400_001, 400_002, 3_000_000, 1, 2]) write(proposals, 10, length);
  const lengths: number[][] = [];
  for (let batch = proposals.nextBatch(); batch !== null; batch = proposals.nextBatch()) {
    lengths.push(decodeBatch(batch.bytes).commands.map(({ body }) => body.length));
  }
  assertEquals(lengths, [[400_000, 400_001], [400_002], [3_000_000], [1, 2]]);
  assertEquals([proposals.pendingCount, proposals.inflightCount], [6, 4]);
});

Deno.test("Proposals settles a batch only from its own entry", async () => {
  const proposals = new Proposals(1n, 7);
  const outcomes = [write(proposals, 10), write(proposals, 10)];
  proposals.nextBatch();
  const outcome = (revision: number) => ({ reason: null, response: null, revision });
  const results = [outcome(8), outcome(9)];
  const own = { origin: 1n, incarnation: 7, number: 1, duplicate: false, results };
  const others = [
    { ...own, origin: 2n },
    { ...own, incarnation: 6 },
    { ...own, number: 0 },
    { ...own, duplicate: true, results: [] },
  ];
  for (const other of others) proposals.settle(other);
  assertEquals(proposals.pendingCount, 2);
  for (let time = 0; time < 2; time++) proposals.settle(own);
  assertEquals([proposals.pendingCount, proposals.byteLength], [0, 0]);
  assertEquals(await Promise.all(outcomes), results);
});

Deno.test("Proposals reuses no batch number after a rollback", () => {
  const proposals = new Proposals(1n, 7);
  const next = () => {
    write(proposals, 10);
    const { incarnation, number } = decodeBatch(proposals.nextBatch()!.bytes);
    return [incarnation, number];
  };
  const respond = (incarnation: number, number: number) =>
    proposals.settle({ origin: 1n, incarnation, number, duplicate: false, results: [] });
  assertEquals(next(), [7, 1]);
  respond(6, 9);
  respond(7, 1);
  assertEquals(next(), [7, 2]);
  respond(7, 3);
  assertEquals(next(), [8, 3]);
  respond(20, 1);
  assertEquals(next(), [21, 4]);
  proposals.settleFromSnapshot(AHEAD);
  assert(next()[0] > 1_000);
});

Deno.test("Proposals rejects commands while too many bytes are uncommitted", async () => {
  const proposals = new Proposals(1n, 1);
  const half = UNCOMMITTED_BYTES_MAX / 2;
  const outcomes = [write(proposals, 10, half), write(proposals, 20, half)];
  await assertRejects(
    () => proposals.add(CommandKind.Put, new Uint8Array(1), {}, Login.Anonymous, 20),
    MemberError,
    "pending writes",
  );
  proposals.expire(10);
  outcomes.push(write(proposals, 20));
  proposals.expire(20);
  assertEquals(await Promise.all(outcomes), ["timed out", "timed out", "timed out"]);
  assertEquals([proposals.failedCount, proposals.byteLength], [4, 0]);
});

fullSizeTest("Proposals.rejectAll() handles a very large number of commands", async () => {
  const proposals = new Proposals(1n, 1);
  const outcomes = Array.from({ length: 150_000 }, () => write(proposals, 10));
  proposals.rejectAll(new MemberError("stopped", "The member has stopped"));
  assertEquals(new Set(await Promise.all(outcomes)), new Set(["stopped"]));
});

Deno.test("Proposals postpones no batch of which a command has timed out", async () => {
  const proposals = new Proposals(1n, 1);
  const outcomes = [write(proposals, 10), write(proposals, 20)];
  const batch = proposals.nextBatch()!;
  proposals.expire(10);
  proposals.postpone(batch, 100);
  proposals.expire(20);
  assertEquals([proposals.failedCount, proposals.pendingCount], [2, 0]);
  assertEquals(await Promise.all(outcomes), ["timed out", "timed out"]);
});
