import { assert, assertEquals } from "@std/assert";
import { ReadBarriers } from "../../../src/backend/member/read_barriers.ts";
import { VirtualCluster, type VirtualNode } from "./virtual_cluster.ts";
import { fullSizeTest } from "../../support/size.ts";

/** Starts a read. The flags are updated when it settles. */
function read(
  barriers: ReadBarriers,
  deadlineAtMs = 7_000,
): { isServed: boolean; isRefused: boolean } {
  const state = { isServed: false, isRefused: false };
  barriers.add(deadlineAtMs).then(() => state.isServed = true, () => state.isRefused = true);
  return state;
}

Deno.test("ReadBarriers accepts a response that arrives after the request was retried", async () => {
  const barriers = new ReadBarriers(1);
  const early = read(barriers);
  const first = barriers.openRound(0);
  assert(!barriers.wantsRound);
  barriers.expire(499);
  assert(!barriers.wantsRound);
  barriers.expire(500);
  assert(barriers.wantsRound, "an unanswered request must be retried");
  const second = barriers.openRound(500);
  assert(second !== first);
  assert(!barriers.wantsRound);
  const late = read(barriers);
  barriers.onReadIndex(first, 7);
  barriers.serve(7);
  await Promise.resolve();
  assertEquals([early.isServed, late.isServed], [true, false]);
  assertEquals(barriers.slowCount, 1);

  // Safety: the response to the retry may predate the later read.
  barriers.onReadIndex(second, 7);
  const third = barriers.openRound(600);
  barriers.onReadIndex(second, 7);
  barriers.serve(7);
  await Promise.resolve();
  assert(!late.isServed);
  barriers.onReadIndex(third, 8);
  barriers.serve(8);
  await Promise.resolve();
  assert(late.isServed);
});

Deno.test("ReadBarriers times out a read and stops retrying for it", async () => {
  const barriers = new ReadBarriers(1);
  const lonely = read(barriers, 1_000);
  barriers.openRound(0);
  barriers.expire(500);
  barriers.openRound(500);
  barriers.expire(1_000);
  await Promise.resolve();
  assert(lonely.isRefused);
  assert(!barriers.wantsRound);
  assertEquals(barriers.failedCount, 1);
});

Deno.test("ReadBarriers serves each read as soon as its index is applied", async () => {
  const barriers = new ReadBarriers(1);
  const reads = [read(barriers)];
  const first = barriers.openRound(0);
  reads.push(read(barriers));
  barriers.onReadStates([{ context: first, index: 9 }], 5);
  barriers.onReadStates([{ context: barriers.openRound(0), index: 7 }], 5);
  let isReached = false;
  barriers.reach(8).then(() => isReached = true);
  const served = async (appliedIndex: number) => {
    barriers.serve(appliedIndex);
    await Promise.resolve();
    return [...reads.map(({ isServed }) => isServed), isReached, barriers.waitingCount];
  };
  assertEquals(await served(6), [false, false, false, 2]);
  assertEquals(await served(7), [false, true, false, 1]);
  assertEquals(await served(8), [false, true, true, 1]);
  assertEquals(await served(9), [true, true, true, 0]);
  const last = read(barriers);
  barriers.onReadStates([{ context: barriers.openRound(0), index: 9 }], 9);
  await Promise.resolve();
  assertEquals([last.isServed, barriers.waitingCount], [true, 0]);
});

Deno.test("ReadBarriers sends pending reads to a new leader, and times out each at its own deadline", async () => {
  const barriers = new ReadBarriers(1);
  const reads = [10, 700, 5_000].map((deadlineAtMs) => read(barriers, deadlineAtMs));
  const lost = barriers.openRound(0);
  reads.push(read(barriers, 5_000));
  barriers.reopen();
  assert(barriers.wantsRound);
  const context = barriers.openRound(400);
  assert(!barriers.wantsRound);
  const gathered = read(barriers, 20);
  barriers.onReadIndex(lost, 1);
  barriers.expire(600);
  assert(!barriers.wantsRound, "the retry timer must start with the new request");
  barriers.onReadIndex(context, 1);
  barriers.expire(700);
  await Promise.resolve();
  assertEquals([...reads, gathered].map(({ isRefused }) => isRefused), [
    true,
    true,
    false,
    false,
    true,
  ]);
  barriers.serve(1);
  await Promise.resolve();
  assertEquals(reads.map(({ isServed }) => isServed), [false, false, true, true]);
  assertEquals([barriers.waitingCount, barriers.failedCount], [0, 3]);
});

Deno.test("ReadBarriers.rejectAll() rejects reads at every stage", async () => {
  const barriers = new ReadBarriers(1);
  const reads: ReturnType<typeof read>[] = [];
  reads.push(read(barriers));
  barriers.onReadIndex(barriers.openRound(0), 9);
  reads.push(read(barriers));
  barriers.openRound(0);
  reads.push(read(barriers));
  barriers.rejectAll(new Error("it stops"));
  await Promise.resolve();
  assertEquals(reads.map(({ isRefused }) => isRefused), [true, true, true]);
  assertEquals([barriers.waitingCount, barriers.failedCount, barriers.wantsRound], [0, 3, false]);
});

fullSizeTest("ReadBarriers.rejectAll() handles a very large number of waiters", async () => {
  const barriers = new ReadBarriers(1);
  const waiting = Array.from({ length: 150_000 }, () => barriers.reach(7).catch(String));
  barriers.rejectAll(new Error("The member has stopped"));
  assertEquals(new Set(await Promise.all(waiting)), new Set(["Error: The member has stopped"]));
});

Deno.test("Member sends the next ReadIndex request as soon as the previous one returns", async () => {
  const timing = { heartbeatIntervalMs: 1_000, electionTimeoutMs: 10_000 };
  await using cluster = await VirtualCluster.start(3, { timing, tripMs: 50 });
  await cluster.run(2_000);
  const follower = cluster.nodes.find((node) => node !== cluster.leader) as VirtualNode;
  for (let i = 0; i < 4; i++) {
    const first = follower.member.linearize();
    await cluster.run(25);
    const begunMs = cluster.clock.nowMs();
    await cluster.wait(Promise.all([first, follower.member.linearize()]));
    // Four one-way trips per request, with no wait for a tick.
    assert(cluster.clock.nowMs() - begunMs <= 400);
  }
});

Deno.test("ReadBarriers ignores a response to a request from before a restart", async () => {
  const crashed = new ReadBarriers(1);
  read(crashed);
  const earlier = crashed.openRound(0);
  const barriers = new ReadBarriers(2);
  const waiting = read(barriers);
  const current = barriers.openRound(0);
  barriers.onReadStates([{ context: earlier, index: 7 }], 7);
  await Promise.resolve();
  assert(!waiting.isServed);
  barriers.onReadStates([{ context: current, index: 9 }], 9);
  await Promise.resolve();
  assert(waiting.isServed);
});
