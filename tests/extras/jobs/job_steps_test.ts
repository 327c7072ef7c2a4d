/** Which step a worker takes in each situation. */
import { assertEquals } from "@std/assert";
import { nextStep } from "../../../src/extras/jobs/worker/steps.ts";

const EMPTY = {
  isScanned: true,
  hasJobs: false,
  dueMs: Infinity,
  blockedRounds: 0,
  blockedUntilMs: -Infinity,
};
const QUIET = { sinceMs: Infinity, dueMs: Infinity, mustScan: false, hasEnded: false };

/** The step of an idle worker that has just found its queue empty, as text. */
function stepOf({ status = {}, watch = {}, ...changes }) {
  const { action, state, delayMs } = nextStep({
    state: "idle",
    nowMs: 0,
    wallMs: 0,
    hasFreeSlot: true,
    lastRoundAtMs: 0,
    holdOffMs: 0,
    delayedUntilMs: -Infinity,
    status: status && { ...EMPTY, ...status },
    watch: watch && { ...QUIET, ...watch },
    ...changes,
  });
  return `${state}: ${action} ${delayMs ?? ""}`.trim();
}

function testSteps(name, cases) {
  Deno.test(`nextStep() ${name}`, () => {
    for (const [changes, step] of cases) assertEquals(stepOf(changes), step, Deno.inspect(changes));
  });
}

testSteps("lets a stopping worker leave only after it has recorded its jobs", [
  [{ state: "stopping", isRunning: true, hasOutcomes: true }, "stopping: claim"],
  [{ state: "stopping", isRunning: true, status: { hasJobs: true } }, "stopping: sleep Infinity"],
  [{ state: "stopping", status: { hasJobs: true } }, "stopping: leave"],
]);

testSteps("claims while the worker has outcomes, or room for a job", [
  [{ hasOutcomes: true, hasFreeSlot: false }, "busy: claim"],
  [{ hasFreeSlot: false, status: { hasJobs: true } }, "busy: sleep Infinity"],
  [{ status: null }, "busy: claim"],
  [{ status: { hasJobs: true } }, "busy: claim"],
  [{ status: { dueMs: 0 }, holdOffMs: 50 }, "busy: claim"],
  [{ status: { hasJobs: true, blockedUntilMs: 30 } }, "busy: sleep 30"],
]);

testSteps("watches only from a read that has searched for abandoned jobs", [
  [{ state: "busy", watch: null, status: { isScanned: false } }, "busy: claim"],
  [{ state: "busy", watch: null }, "idle: watch"],
  [{ watch: { hasEnded: true } }, "busy: claim"],
]);

testSteps("holds off after a lost race, also from a job that falls due", [
  [{ watch: { sinceMs: 0 } }, "racing: claim"],
  [{ state: "racing", status: { hasJobs: true } }, "racing: claim"],
  [{ state: "racing" }, "idle: holdOff"],
  [{ watch: { sinceMs: 0 }, holdOffMs: 50 }, "idle: sleep 50"],
  [{ status: { dueMs: 0 }, hasWaited: true, holdOffMs: 50 }, "idle: sleep 50"],
  [{ watch: { sinceMs: 0, mustScan: true } }, "busy: claim"],
]);

testSteps("leaves after two idle seconds, unless a job runs or is due within a second", [
  [{ nowMs: 1_999 }, "idle: sleep 1"],
  [{ nowMs: 2_000 }, "idle: leave"],
  [{ nowMs: 2_000, isRunning: true }, "idle: sleep Infinity"],
  [{ nowMs: 2_000, watch: { dueMs: 1_000 } }, "idle: sleep 1000"],
  [{ nowMs: 2_000, watch: { dueMs: 1_001 } }, "idle: leave"],
]);

testSteps("leaves at once with untilEmpty, unless a job runs or has a successor", [
  [{ untilEmpty: true, status: { dueMs: 1 } }, "idle: leave"],
  [{ untilEmpty: true, status: { dueMs: 1 }, awaitsSuccessor: true }, "idle: sleep 1"],
  [{ untilEmpty: true, isRunning: true }, "idle: sleep Infinity"],
  [{ untilEmpty: true, status: { hasJobs: true, blockedRounds: 3 } }, "busy: claim"],
  [{ untilEmpty: true, status: { hasJobs: true, blockedRounds: 4 } }, "idle: leave"],
]);
