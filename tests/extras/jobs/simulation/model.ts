// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/**
 * A job queue as the manual describes it, in memory. Each method asserts that its event is legal.
 */
import { assert, assertEquals } from "@std/assert";

/**
 * A `held` job is claimed but has not started, because the response was lost. A `dying`
 * one is claimed only to become a dead letter.
 */
export const isClaimed = (job) => ["running", "held", "dying"].includes(job?.state);

export class QueueModel {
  /** The jobs that are waiting, held, running or dead, by name. */
  jobs = new Map();
  /** The job that holds each `jobId`. */
  #holders = new Map();

  constructor(attempts) {
    this.attempts = attempts;
  }

  /** @returns whether the job is added */
  enqueue({ name, priority, dueMs, jobId, replace, round }) {
    const holder = this.#holders.get(jobId);
    if (holder !== undefined && !replace) return false;
    const job = { name, priority, dueMs, jobId, round, state: "waiting", attempts: 0, shared: 0 };
    if (isClaimed(holder)) {
      holder.isLast = true;
      job.after = holder;
    } else if (holder !== undefined) {
      job.after = holder.after;
      if (this.isPassedAround(holder)) job.round = null;
      this.remove(holder);
    }
    // A successor loses its place each time it is postponed.
    if (job.after !== undefined) job.round = null;
    this.jobs.set(name, job);
    if (jobId !== undefined) this.#holders.set(jobId, job);
    return true;
  }

  /** @returns whether the job is removed */
  cancel(job) {
    if (isClaimed(job)) job.isLast = true;
    if (job.state !== "waiting") return false;
    const returnsId = this.#holders.get(job.jobId) === job && isClaimed(job.after);
    this.remove(job);
    if (returnsId) this.#holders.set(job.jobId, job.after);
    return true;
  }

  requeue(job) {
    const fresh = { attempts: 0, shared: 0, dueMs: 0, isLast: false, crash: null, round: null };
    Object.assign(job, fresh, { state: "waiting" });
    if (job.jobId !== undefined && !this.#holders.has(job.jobId)) this.#holders.set(job.jobId, job);
  }

  hold(job, worker) {
    assert(worker.isCutOff, `${worker.name} does not start ${job.name}`);
    Object.assign(job, { state: "held", worker, after: undefined, round: null });
  }

  /**
   * Ends the claim of a held job.
   * @param isCopied Whether the claim has taken it out of the queue.
   */
  release(job, isCopied) {
    job.state = "waiting";
    // The store cannot tell a lost claim from a crash, unless the start would have left a mark.
    const isKnownUnstarted = this.isExhausted(job) || this.mustRunAlone(job);
    job.hasUncountedClaim = !isCopied || isKnownUnstarted;
    if (job.hasUncountedClaim) return;
    job.attempts++;
    this.#crash(job, false);
  }

  #crash(job, isAlone) {
    job.crash = isAlone ? "alone" : "shared";
    if (!isAlone) job.shared++;
  }

  start(job, worker, attempt, atMs) {
    const isHeld = job.state === "held" && job.worker === worker;
    assert(
      isHeld || job.state === "waiting" && !job.isLast,
      `${job.name} started while ${job.state}`,
    );
    assert(atMs >= job.dueMs, `${job.name} started before it was due`);
    assert(!isClaimed(job.after), `${job.name} started beside the job that it replaced`);
    assert(!this.isExhausted(job), `${job.name} started again after its last crash`);
    assertEquals(attempt, ++job.attempts, `the attempt of ${job.name}`);
    const beside = this.runningOn(worker);
    const mustBeAlone = this.mustRunAlone(job, attempt);
    const isCrowded = beside.some((other) => mustBeAlone || other.mustBeAlone);
    assert(!isCrowded && beside.length < worker.concurrency, `${job.name} had no room`);
    Object.assign(job, { state: "running", worker, mustBeAlone, hasUncountedClaim: false });
    Object.assign(job, { after: undefined, round: null, wasReturned: false });
  }

  /**
   * Ends an attempt.
   * @param retryMs The earliest time of a retry.
   */
  end(job, how, retryMs) {
    assertEquals(job.state, "running");
    const isFinal = how === "fatal" || how === "fail" && job.attempts - job.shared >= this.attempts;
    if (how === "succeed" || job.isLast && how !== "crash") return this.remove(job);
    if (isFinal) return this.remove(job, "dead");
    job.state = "waiting";
    if (how === "fail") Object.assign(job, { dueMs: retryMs, crash: null });
    if (how === "stop") job.attempts--;
    if (how === "crash") this.#crash(job, job.mustBeAlone);
  }

  /** A worker has claimed a job that crashed on its last attempt. */
  giveUp(job) {
    assert(this.isExhausted(job), `${job.name} died of a crash without having used its attempts`);
    job.state = "dying";
  }

  finishDying(job) {
    this.remove(job, job.isLast ? "gone" : "dead");
  }

  /**
   * A call has not found this job. That is legal if it was cancelled or replaced, and then crashed.
   */
  mayHaveDiscarded(job) {
    if (job?.state === "waiting" && job.isLast) this.remove(job);
  }

  holderOf(jobId) {
    return this.#holders.get(jobId);
  }

  remove(job, state = "gone") {
    job.state = state;
    job.hasUncountedClaim = false;
    if (state === "gone") this.jobs.delete(job.name);
    if (this.#holders.get(job.jobId) === job) this.#holders.delete(job.jobId);
  }

  isExhausted(job) {
    return job.crash === "alone" && job.attempts >= this.attempts;
  }

  mustRunAlone({ crash, shared, attempts }, attempt = attempts + 1) {
    return crash === "alone" || crash === "shared" && (shared > 1 || attempt >= this.attempts);
  }

  /** Whether the end of a running job lets its worker start one that must run alone. */
  isLastBeforeIsolation({ worker }) {
    return this.runningOn(worker).length === 1 && worker.isDraining;
  }

  /** Whether a busy worker has claimed the waiting job, and returned it with a short delay. */
  isPassedAround(job) {
    return this.waitsToRunAlone(job) && job.wasReturned === true;
  }

  waitsToRunAlone(job) {
    return job?.state === "waiting" && this.mustRunAlone(job) && !this.isExhausted(job);
  }

  runningOn(worker) {
    return this.where((job) => job.state === "running" && job.worker === worker);
  }

  heldBy(worker) {
    return this.where((job) => job.state === "held" && job.worker === worker);
  }

  hasRoom(worker) {
    if (this.heldBy(worker).length > 0) return false;
    const running = this.runningOn(worker);
    return running.length < worker.concurrency && !running.some((job) => job.mustBeAlone);
  }

  /** The jobs that a worker may claim. */
  ready(nowMs) {
    return this.where(({ state, dueMs, after }) =>
      state === "waiting" && dueMs <= nowMs && !isClaimed(after)
    );
  }

  where(predicate) {
    return [...this.jobs.values()].filter(predicate);
  }
}

/**
 * Whether a job must start before another. `round` is set while a job waits in order of arrival.
 */
export function goesBefore(job, other) {
  // Workers sort due jobs only once they see one with a priority. A postponed successor is one too.
  const hasDueTime = job.dueMs > 0 || job.after !== undefined;
  if (hasDueTime && other.priority === Infinity) return false;
  if (job.priority !== other.priority) return job.priority < other.priority;
  return job.round !== null && other.round !== null && job.round < other.round;
}
