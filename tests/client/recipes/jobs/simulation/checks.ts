// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** What must hold whenever the simulated queue is at rest. */
import { assert, assertEquals } from "@std/assert";
import { decodeUtf8 } from "../../../../../src/base/utf8.ts";
import { isClaimed } from "./model.ts";

/** A job's value is its name, padded with spaces. */
export const nameOf = (item) => decodeUtf8(item.value.subarray(0, 16)).trim();

/** The queue lists the same jobs as the model, with the same states and attempts. */
export async function compareStates(queue, model, clock) {
  // Workers keep postponing these, so a list may miss or repeat them.
  const isPostponed = (name) => isClaimed(model.jobs.get(name)?.after);
  const stored = new Map();
  for (const state of ["waiting", "delayed", "active", "dead"]) {
    for await (const { item, attempts } of queue.list(state)) {
      const name = nameOf(item);
      assert(!stored.has(name), `${name} is stored twice`);
      if (!isPostponed(name)) stored.set(name, { state, attempts });
    }
  }
  const expected = new Map();
  for (const job of model.where(({ name }) => !isPostponed(name))) {
    const { name, isLast, dueMs } = job;
    const attempts = job.attempts + (job.state === "held" || job.hasUncountedClaim ? 1 : 0);
    let state = isClaimed(job) ? "active" : job.state;
    if (state === "waiting" && dueMs > clock.wallMs()) state = "delayed";
    if (state === "waiting" && isLast && !stored.has(name)) model.remove(job);
    else expected.set(name, { state, attempts });
  }
  assertEquals(stored, expected);
}

/** No worker rests while it could start a job. Only one that holds a job may drain. */
export function checkProgress(model, workers, ready) {
  for (const worker of workers.filter(({ isCutOff }) => !isCutOff)) {
    const held = model.runningOn(worker).length === 0 ? model.heldBy(worker) : [];
    const [job] = model.hasRoom(worker) ? ready : held;
    assert(job === undefined, `${worker.name} is idle, and ${job?.name} waits`);
  }
}
