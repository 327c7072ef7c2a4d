// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
import { jsonCodec, KvorumError, Queue, work } from "@kvorum/kvorum";
import { sleep } from "./environment.ts";
import { Holders } from "./holders.ts";

const QUEUE = "reminders";
/** Jobs are due, and are changed, within this time, so that changes race with claims. */
const RACE_MS = 150;
/** The longest delays. The last lets changes win also where requests are slow. */
const DELAYS_MS = [0, RACE_MS, 20 * RACE_MS];
const DRAIN_MS_MAX = 90_000;
const REFUSAL = /read-only|full|space|quota/i;

/** The events that every run of some length counts. */
export const REMINDED = [
  "jobs cancelled",
  "jobs rescheduled",
  "jobs replaced",
  "changes that lost to a worker",
];

/** Jobs that are cancelled, rescheduled or replaced while workers claim, retry and abandon them. */
export class Reminders {
  #serial = 0;
  /**
   * By serial number: the jobs that must run (and why), that must not start again, and that have
   * run.
   */
  #owed = new Map();
  #cancelled = new Set();
  #done = new Set();
  /** The jobs that may start only once more. */
  #lastAttempts = new Set();
  /** The time before which a rescheduled job must not start. */
  #dueMs = new Map();
  #running = new Holders();

  /** Runs one producer and one worker until the signal aborts. */
  async run(name, env, findings, signal) {
    await using client = env.connect();
    await using worker = env.connect();
    const prng = env.prng.fork(name);
    const produce = async () => {
      while (!signal.aborted) {
        await this.#change(new Queue(client, QUEUE, jsonCodec()), env, findings, prng).catch(
          (error) => {
            if (!(error instanceof KvorumError)) throw error;
            findings.countFailure(error);
          },
        );
        await sleep(env, prng.next() * RACE_MS);
      }
    };
    const consume = async () => {
      while (!signal.aborted) {
        await this.#work(worker, env, findings, signal).catch(async (error) => {
          // A database that is full, or read-only during a switchover, ends the worker.
          if (!(error instanceof KvorumError) || !REFUSAL.test(error.message)) throw error;
          findings.countFailure(error);
          await sleep(env, RACE_MS);
        });
      }
    };
    await Promise.all([produce(), consume()]);
  }

  /** Runs the remaining jobs, and checks that none is lost and that no key is left. */
  async check(truth, env, findings) {
    const stop = new AbortController();
    const working = this.#work(truth, env, findings, stop.signal);
    const queue = new Queue(truth, QUEUE);
    // A queue that does not drain is reported below, with its keys.
    for (let leftMs = DRAIN_MS_MAX; leftMs > 0; leftMs -= 100) {
      if (Object.values(await queue.counts()).every((count) => count === 0)) break;
      await sleep(env, 100);
    }
    stop.abort();
    await working;
    for (const [serial, why] of this.#owed) {
      if (!this.#done.has(serial)) findings.report(`reminder ${serial} is lost after ${why}`);
    }
    const { kvs } = await truth.range({ prefix: `__${QUEUE}/` });
    if (kvs.length > 0) findings.report(`reminders left keys: ${kvs.map(({ name }) => name)}`);
  }

  /** Enqueues a job and changes it once. A call with an unknown outcome leaves the job optional. */
  async #change(queue, env, findings, prng) {
    const serial = ++this.#serial;
    const jobId = prng.chance(0.75) ? `${serial}` : undefined;
    const enqueued = await queue.enqueueJob(
      serial,
      jobId && { jobId, delayMs: prng.next() * DELAYS_MS[prng.between(0, DELAYS_MS.length)] },
    );
    this.#owed.set(serial, "its enqueue");
    const job = jobId ?? enqueued;
    if (jobId !== undefined) await sleep(env, prng.next() * RACE_MS);
    const kind = prng.between(0, jobId === undefined ? 2 : 3);
    if (kind === 0) {
      const runAt = new Date(env.clock.wallMs() + prng.next() * 1_000);
      const isMoved = await queue.reschedule(job, { runAt });
      if (isMoved) this.#dueMs.set(serial, runAt.getTime());
      return findings.count(isMoved ? "jobs rescheduled" : "changes that lost to a worker");
    }
    this.#owed.delete(serial);
    if (kind === 1) {
      const isCancelled = await queue.cancel(job);
      // Otherwise a worker has claimed the job, whose handler may be yet to start its last attempt.
      (isCancelled ? this.#cancelled : this.#lastAttempts).add(serial);
      return findings.count(isCancelled ? "jobs cancelled" : "changes that lost to a worker");
    }
    // The newest of a burst must run, and those that it supersedes must not.
    const burst = Array.from({ length: prng.between(1, 20) }, () => ++this.#serial);
    for (const superseded of burst.slice(0, -1)) this.#cancelled.add(superseded);
    await Promise.all(burst.map((each) => queue.enqueue(each, { jobId, replace: true })));
    this.#owed.set(burst.at(-1), "it replaced another");
    findings.count("jobs replaced");
  }

  #work(client, env, findings, signal) {
    const options = {
      signal,
      ttlSeconds: 3,
      concurrency: 4,
      attempts: Infinity,
      backoff: { minMs: RACE_MS, maxMs: RACE_MS },
      onError() {},
    };
    return work(new Queue(client, QUEUE, jsonCodec()), options, async (job) => {
      const { data: serial, jobId = job.id, attempt } = job;
      if (this.#cancelled.has(serial)) findings.report(`reminder ${serial} ran after its cancel`);
      if (this.#lastAttempts.delete(serial)) this.#cancelled.add(serial);
      if (env.clock.wallMs() < (this.#dueMs.get(serial) ?? 0)) {
        findings.report(`reminder ${serial} ran before its new time`);
      }
      const names = [`reminder ${jobId}`];
      await this.#running.hold(env, findings, names, job.signal, () => sleep(env, RACE_MS / 3));
      if (serial % 4 === 0 && attempt === 1) throw new Error("injected");
      this.#done.add(serial);
    });
  }
}
