// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
import { z } from "../support/packages/zod.ts";
import {
  compare,
  KvorumError,
  lock,
  NonRetryableError,
  op,
  PriorityQueue,
  Queue,
  rateLimit,
  tryLock,
  work,
} from "@kvorum/kvorum";
import { dropStackFrames } from "../support/stack_frames.ts";
import { sleep } from "./environment.ts";
import { Holders } from "./holders.ts";

const QUEUE = "jobs/queue";
const ORDERS = "jobs/orders/";
const LOCK = "jobs/lock";
const TTL_SECONDS = 3;
const RATE = { count: 10, perSeconds: 3_600 };
const KINDS = ["plain", "delayed", "deduplicated", "transactional", "invalid"];
const JOB = z.object({ kind: z.string(), serial: z.number(), dueMs: z.number() });

/**
 * Delayed, deduplicated, transactional and typed jobs, in worker processes that shut down
 * gracefully, close their client or crash; also `tryLock` and a rate limit with costs. All
 * processes share one.
 */
export class Jobs {
  #serial = 0;
  /** The serial numbers of jobs that were certainly enqueued, and certainly not. */
  #accepted = new Set();
  #rejected = new Set();
  /** The latest attempt that reached its handler, by serial number. */
  #started = new Map();
  #done = new Set();
  /** Jobs whose latest attempt lost its session, which counts as a crash of their own. */
  #mayBeDead = new Set();
  /** The running functions, for each job, jobId and lock. */
  #holders = new Holders();
  #spent = 0;

  /** Runs one producer and a series of worker processes until the signal aborts. */
  async run(name, env, findings, signal) {
    await using client = env.connect();
    const prng = env.prng.fork(name);
    const repeat = async (pauseMs, call) => {
      while (!signal.aborted) {
        await call().catch((error) => {
          if (!(error instanceof KvorumError)) throw error;
          findings.countFailure(error);
        });
        await sleep(env, prng.next() * pauseMs);
      }
    };
    await Promise.all([
      repeat(800, () => this.#enqueue(client, env, findings, prng)),
      repeat(0, () => this.#process(env, findings, prng, signal)),
      repeat(1_000, async () => {
        const { isAcquired } = await tryLock(
          client,
          LOCK,
          { ttlSeconds: TTL_SECONDS },
          (held) => this.#hold([LOCK], held, env, findings, 200),
        );
        findings.count(isAcquired ? "tryLock acquired" : "tryLock busy");
      }),
      repeat(4_000, async () => {
        const cost = prng.between(1, 4);
        const { isAllowed } = await rateLimit(client, "jobs/rate", { ...RATE, cost });
        if (isAllowed && (this.#spent += cost) > RATE.count) {
          findings.report("the rate limit was exceeded");
        }
      }),
    ]);
  }

  /** Runs the remaining jobs, and checks what became of each. */
  async check(truth, env, findings) {
    const queue = new Queue(truth, QUEUE);
    const stop = new AbortController();
    const working = this.#work(
      truth,
      env,
      findings,
      { signal: stop.signal, concurrency: 32 },
      null,
    );
    for (;; await sleep(env, 100)) {
      const { waiting, delayed, active } = await queue.counts();
      if (waiting + delayed + active === 0) break;
    }
    stop.abort();
    await working;
    const dead = new Set();
    let hintsMax = 0;
    for await (const { item, attempts, jobId } of queue.list("dead")) {
      // All jobs with a jobId have the same, and a key finds the newest of them while it is dead.
      if (jobId !== undefined) hintsMax = 1;
      const { kind, serial } = item.json();
      dead.add(serial);
      if (kind === "invalid") findings.count("jobs not retried");
      else if (
        kind !== "fatal" && !this.#mayBeDead.has(serial) && !this.#done.has(serial) &&
        this.#started.get(serial) === attempts
      ) {
        findings.report(`healthy job ${serial} died of another job's crash`);
      }
    }
    const orders = new Set((await truth.range({ prefix: ORDERS })).kvs.map((kv) => kv.json()));
    for (const serial of [...this.#accepted, ...orders]) {
      if (!this.#done.has(serial) && !dead.has(serial)) findings.report(`job ${serial} is lost`);
    }
    for (const serial of this.#rejected) {
      if (this.#started.has(serial)) findings.report(`job ${serial} was rejected, and ran`);
    }
    const countOf = async (prefix) => (await truth.range({ prefix }, { countOnly: true })).count;
    const [count, hints] = [await countOf(`__${QUEUE}/`), await countOf(`__${QUEUE}/.failed/`)];
    // A dead letter has a record and a value.
    if (count - hints !== 2 * dead.size || hints > hintsMax) {
      findings.report(`${count} keys are left for ${dead.size} dead letters`);
    }
  }

  async #enqueue(client, env, findings, prng) {
    const serial = ++this.#serial;
    const kind = serial % 100 === 10 ? "fatal" : KINDS[prng.between(0, KINDS.length)];
    const delayMs = kind === "delayed" ? prng.between(1, 3_000) : 0;
    const job = { kind, serial, dueMs: env.clock.wallMs() + delayMs };
    const queue = new Queue(client, QUEUE, JOB);
    let isAdded = true;
    if (kind === "transactional") {
      // Some transactions find the order key of an earlier one, and must enqueue nothing.
      const key = ORDERS + Math.floor(serial / 8);
      ({ succeeded: isAdded } = await client.txn().when(compare.missing(key)).do(
        op.put(key, `${serial}`),
        queue.enqueueOp(job),
      ).commit());
    } else if (kind === "deduplicated") {
      isAdded = await new PriorityQueue(client, QUEUE, JOB).enqueue(job, prng.between(0, 2), {
        jobId: "same",
        delayMs: 1_000,
      });
    } else await queue.enqueue(job, { delayMs });
    (isAdded ? this.#accepted : this.#rejected).add(serial);
    findings.count(`${kind} jobs ${isAdded ? "enqueued" : "rejected"}`);
  }

  /** One worker process. It ends by a graceful stop, by closing its client, or by a fatal job. */
  async #process(env, findings, prng, signal) {
    const client = env.connect();
    const stop = new AbortController();
    const process = {
      hasCrashed: false,
      crash: () => (process.hasCrashed = true, client.transport.close()),
    };
    const options = { signal: stop.signal, concurrency: 4, gracePeriodMs: 1_000 };
    const working = this.#work(client, env, findings, options, process);
    for (
      let leftMs = 2_000 + prng.next() * 8_000;
      leftMs > 0 && !signal.aborted && !process.hasCrashed;
      leftMs -= 100
    ) {
      await Promise.race([sleep(env, 100), working]);
    }
    if (process.hasCrashed) findings.count("worker crashes");
    else if (prng.chance(0.5) || signal.aborted) {
      stop.abort();
      await working;
      findings.count("graceful stops");
    } else {
      // The function ignores its signal, and runs for longer than close() waits.
      await lock(client, LOCK, { ttlSeconds: TTL_SECONDS, deadlineMs: 5_000 }, (held) => {
        const holding = this.#hold([LOCK], held, env, findings, 1_200);
        findings.count("closes while holding");
        return Promise.all([holding, client.close()]);
      }).catch((error) => {
        if (!(error instanceof KvorumError)) throw error;
      });
    }
    await client.close();
    await working;
  }

  #work(client, env, findings, options, process) {
    const policy = { codec: JOB, ttlSeconds: TTL_SECONDS, attempts: 4, onError: dropStackFrames };
    return work(client, QUEUE, { ...options, ...policy }, async (job) => {
      const { kind, serial, dueMs } = job.data;
      if (env.clock.wallMs() < dueMs) findings.report(`job ${serial} ran early`);
      this.#started.set(serial, job.attempt);
      this.#mayBeDead.delete(serial);
      await this.#hold([job.id, job.jobId ?? serial], job, env, findings, 200);
      if (job.signal.aborted && !process?.hasCrashed) this.#mayBeDead.add(serial);
      job.signal.throwIfAborted();
      if (kind === "fatal" && process !== null) return await process.crash();
      if (kind === "fatal" || kind === "invalid") throw new NonRetryableError(kind);
      this.#done.add(serial);
    });
  }

  #hold(names, { signal }, env, findings, durationMs) {
    return this.#holders.hold(env, findings, names, signal, () => sleep(env, durationMs));
  }
}
