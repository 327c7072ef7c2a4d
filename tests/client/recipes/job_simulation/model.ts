// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** A job queue as the manual describes it, in memory. Each method asserts that its event is legal. */
import { assert, assertEquals } from "@std/assert";

export const ATTEMPTS = 3;

export class QueueModel {
  /** The jobs that are waiting, running or dead, by name. */
  jobs = new Map();
  /** The job that holds each `jobId`. */
  #holders = new Map();

  /** @returns whether the job is added */
  enqueue({ name, priority, dueMs, jobId, replace, round }) {
    const holder = this.#holders.get(jobId);
    if (holder !== undefined && !replace) return false;
    const job = { name, priority, dueMs, jobId, round, state: "waiting", attempts: 0, shared: 0 };
    if (holder?.state === "running") {
      holder.isLast = true;
      job.after = holder;
    } else if (holder !== undefined) {
      job.after = holder.after;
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
    if (job.state === "running") job.isLast = true;
    if (job.state !== "waiting") return false;
    const returnsId = this.#holders.get(job.jobId) === job && job.after?.state === "running";
    this.remove(job);
    if (returnsId) this.#holders.set(job.jobId, job.after);
    return true;
  }

  requeue(job) {
    const fresh = { attempts: 0, shared: 0, dueMs: 0, isLast: false, crash: null, round: null };
    Object.assign(job, fresh, { state: "waiting" });
    if (job.jobId !== undefined && !this.#holders.has(job.jobId)) this.#holders.set(job.jobId, job);
  }

  start(job, worker, attempt, atMs) {
    assert(job.state === "waiting" && !job.isLast, `${job.name} started while ${job.state}`);
    assert(atMs >= job.dueMs, `${job.name} started before it was due`);
    assert(job.after?.state !== "running", `${job.name} started beside the job that it replaced`);
    assert(!this.isExhausted(job), `${job.name} started again after its last crash`);
    assertEquals(attempt, ++job.attempts, `the attempt of ${job.name}`);
    const beside = this.runningOn(worker);
    const mustBeAlone = this.mustRunAlone(job, attempt);
    const isCrowded = beside.some((other) => mustBeAlone || other.mustBeAlone);
    assert(!isCrowded && beside.length < worker.concurrency, `${job.name} had no room`);
    if (job.crash === "shared") job.shared++;
    Object.assign(job, { state: "running", worker, mustBeAlone });
    Object.assign(job, { crash: null, after: undefined, round: null });
  }

  /** Ends an attempt. @param retryMs The earliest time of a retry. */
  end(job, how, retryMs) {
    assertEquals(job.state, "running");
    const isFinal = how === "fatal" || how === "fail" && job.attempts - job.shared >= ATTEMPTS;
    if (isFinal) return this.remove(job, "dead");
    if (how === "succeed" || job.isLast && how !== "crash") return this.remove(job);
    job.state = "waiting";
    if (how === "fail") job.dueMs = retryMs;
    if (how === "stop") job.attempts--;
    if (how === "crash") {
      job.crash = job.mustBeAlone || job.worker.concurrency === 1 ? "alone" : "shared";
    }
  }

  /** A worker has made a dead letter of a job that crashed. */
  giveUp(job) {
    assert(this.isExhausted(job), `${job.name} died of a crash with attempts left`);
    this.remove(job, "dead");
  }

  remove(job, state = "gone") {
    job.state = state;
    if (state === "gone") this.jobs.delete(job.name);
    if (this.#holders.get(job.jobId) === job) this.#holders.delete(job.jobId);
  }

  isExhausted(job) {
    return job.crash === "alone" && job.attempts >= ATTEMPTS;
  }

  mustRunAlone({ crash, shared, attempts }, attempt = attempts + 1) {
    return crash === "alone" || crash === "shared" && (shared > 0 || attempt >= ATTEMPTS);
  }

  runningOn(worker) {
    return this.where((job) => job.state === "running" && job.worker === worker);
  }

  hasRoom(worker) {
    const running = this.runningOn(worker);
    return running.length < worker.concurrency && !running.some((job) => job.mustBeAlone);
  }

  /** The jobs that a worker may claim. */
  ready(nowMs) {
    return this.where(({ state, dueMs, after }) =>
      state === "waiting" && dueMs <= nowMs && after?.state !== "running"
    );
  }

  where(predicate) {
    return [...this.jobs.values()].filter(predicate);
  }
}

/** Whether a job must start before another. `round` is set while a job waits in order of arrival. */
export function goesBefore(job, other) {
  // Workers sort due jobs only once they see one with a priority.
  if (job.dueMs > 0 && other.priority === Infinity) return false;
  if (job.priority !== other.priority) return job.priority < other.priority;
  return job.round !== null && other.round !== null && job.round < other.round;
}
