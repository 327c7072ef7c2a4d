// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** What must hold whenever the simulated queue is at rest. */
import { assert, assertEquals } from "@std/assert";
import { decodeUtf8 } from "../../../../src/base/utf8.ts";
import { isClaimed } from "./model.ts";

/** A job's value is its name, padded with spaces. */
export const nameOf = (item) => decodeUtf8(item.value.subarray(0, 16)).trim();

/** The queue lists the same jobs as the model, with the same states and attempts. */
export async function compareStates(queue, model, clock, ids) {
  // Workers keep postponing these, so a list may miss or repeat them.
  const isPostponed = (name) =>
    isClaimed(model.jobs.get(name)?.after) ||
    model.isPassedAround(model.jobs.get(name)) && !model.jobs.get(name).isLast;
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
  // Unlike a list, a lookup reads one revision. A claim counts until its worker has returned it.
  for (const job of model.where((it) => model.isPassedAround(it) && !it.isLast)) {
    const found = await queue.get({ id: ids.get(job.name) });
    assert(found !== null && found.state !== "dead", `${job.name} no longer waits`);
    const isCounted = found.state === "active" || job.hasUncountedClaim;
    assertEquals(found.attempts, job.attempts + (isCounted ? 1 : 0), `the attempts of ${job.name}`);
  }
}

/**
 * No worker rests while it could start a job. A busy one cannot start a job that must run alone,
 * and the holder of the drain key may rest while such a job waits.
 */
export function checkProgress(model, workers, ready) {
  const ordinary = ready.filter((job) => !model.waitsToRunAlone(job));
  for (const worker of workers.filter((it) => !it.isCutOff && model.hasRoom(it))) {
    const isBusy = model.runningOn(worker).length > 0;
    if (isBusy && worker.isDraining && ordinary.length < ready.length) continue;
    const [job] = isBusy ? ordinary : ready;
    assert(job === undefined, `${worker.name} is idle, and ${job?.name} waits`);
  }
}
