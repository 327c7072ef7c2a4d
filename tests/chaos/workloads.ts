import {
  type KvorumClient,
  KvorumError,
  lead,
  OutcomeUnknownError,
  PriorityQueue,
  Queue,
  rateLimit,
  transact,
  work,
} from "@kvorum/kvorum";
import { dropStackFrames } from "../support/stack_frames.ts";
import { type Environment, type Findings, sleep } from "./environment.ts";
import { Holders } from "./holders.ts";

const QUEUE = "load/jobs";
const COUNTER = "load/counter";
const TTL_SECONDS = 5;
const RATE = { count: 3, perSeconds: 1.5 };
/** Larger than what a claim moves by itself. */
const LARGE = " ".repeat(20_000);

/**
 * A priority queue with failing and large jobs, a rate limit, transactions, an election and an
 * expiring key. All processes of a run share one.
 */
export class Workloads {
  #enqueued = [];
  #serial = 0;
  #done = new Set();
  #failedOnce = new Set();
  #holders = new Holders();
  /** When each allowed call was sent, and when it returned. */
  #permits = [];
  #increments = { certain: 0, unknown: 0 };

  async prepare(truth: KvorumClient): Promise<void> {
    await truth.put(`${QUEUE}/settings`, "no job");
    await new Queue(truth, `${QUEUE}/other`).enqueue("no job");
  }

  /** Runs everything in one process until the signal aborts. */
  async run(
    name: string,
    env: Environment,
    findings: Findings,
    signal: AbortSignal,
  ): Promise<void> {
    await using client = env.connect();
    const prng = env.prng.fork(name);
    const repeat = async (pauseMs, call) => {
      while (!signal.aborted) {
        try {
          await call();
        } catch (error) {
          if (!(error instanceof KvorumError)) throw error;
          findings.countFailure(error);
        }
        await sleep(env, prng.next() * pauseMs);
      }
    };
    await Promise.all([
      repeat(500, () => this.#enqueue(client, prng)),
      repeat(0, () => this.#work(client, env, findings, signal)),
      repeat(400, async () => {
        const sentMs = env.clock.nowMs();
        const { isAllowed } = await rateLimit(client, `${QUEUE}/rate`, RATE);
        if (isAllowed) this.#permits.push([sentMs, env.clock.nowMs()]);
        findings.count(isAllowed ? "permits" : "refused permits");
      }),
      repeat(1_000, () => this.#increment(client, findings)),
      repeat(2_000, () => client.put("load/expiring", name, { ttlSeconds: 3_600 })),
      repeat(0, () =>
        lead(client, "load", { ttlSeconds: TTL_SECONDS, signal }, (leading) => {
          findings.count("leaderships");
          return this.#holders.hold(
            env,
            findings,
            ["the election"],
            leading.signal,
            () => sleep(env, 1_000),
          );
        })),
    ]);
  }

  /** Runs the remaining jobs, and checks every guarantee. */
  async check(truth: KvorumClient, env: Environment, findings: Findings): Promise<void> {
    const stop = new AbortController();
    const working = this.#work(truth, env, findings, stop.signal);
    const countOf = async (prefix) => (await truth.range({ prefix }, { countOnly: true })).count;
    const open = [`${QUEUE}/0`, `__${QUEUE}/.active/`, `__${QUEUE}/.retry/`];
    const isOpen = async () => {
      const { revision } = await truth.range(COUNTER);
      const pages = await Promise.all(open.map((prefix) => truth.range({ prefix }, { revision })));
      return pages.some(({ count }) => count > 0);
    };
    while (await isOpen()) await sleep(env, 100);
    stop.abort();
    await working;
    const dead = new Set();
    for await (const { item } of new Queue(truth, QUEUE).deadLetters.list()) {
      dead.add(item.text().trim());
      findings.count("dead letters");
    }
    for (const job of this.#enqueued) {
      if (!dead.has(job) && !this.#done.has(job)) findings.report(`the job "${job}" is lost`);
    }
    if (await countOf(`__${QUEUE}/.data/`) !== dead.size) findings.report("a job's value leaked");
    if (await countOf(`${QUEUE}/settings`) + await countOf(`${QUEUE}/other/`) !== 2) {
      findings.report("a worker deleted a key that is no job");
    }
    const { certain, unknown } = this.#increments;
    const counted = Number((await truth.get(COUNTER))?.text() ?? 0);
    if (counted < certain || counted > certain + unknown) {
      findings.report(
        `the counter is ${counted} after ${certain} increments and ${unknown} unknown`,
      );
    }
    // A span shorter than a window touches two windows at most.
    for (const [fromMs] of this.#permits) {
      const toMs = fromMs + 900 * RATE.perSeconds;
      const { length } = this.#permits.filter(([sent, returned]) =>
        sent >= fromMs && returned < toMs
      );
      if (length > 2 * RATE.count) findings.report(`${length} permits within one window's time`);
    }
  }

  async #enqueue(client, prng) {
    const kind = prng.chance(0.1) ? "poison" : prng.chance(0.2) ? "flaky" : "good";
    const job = `${kind} ${++this.#serial}`;
    const value = prng.chance(0.1) ? job + LARGE : job;
    await new PriorityQueue(client, QUEUE).enqueue(value, prng.between(0, 3));
    this.#enqueued.push(job);
  }

  #work(client, env, findings, signal) {
    const options = {
      signal,
      ttlSeconds: TTL_SECONDS,
      concurrency: 3,
      attempts: 3,
      reportStranded: false,
      backoff: { minMs: 200 },
      onError(error) {
        dropStackFrames(error);
        findings.count("failed attempts");
      },
    };
    return work(client, QUEUE, options, (held) => {
      const job = held.item.text().trim();
      return this.#holders.hold(env, findings, [`the job "${job}"`], held.signal, async () => {
        await sleep(env, 200);
        const isFirst = !this.#failedOnce.has(job);
        this.#failedOnce.add(job);
        if (job.startsWith("poison") || job.startsWith("flaky") && isFirst) throw new Error(job);
        this.#done.add(job);
        findings.count("priority jobs done");
      });
    });
  }

  async #increment(client, findings) {
    try {
      await transact(client, async (memory) => {
        memory.put(COUNTER, `${Number((await memory.get(COUNTER))?.text() ?? 0) + 1}`);
      });
      this.#increments.certain++;
      findings.count("transactions");
    } catch (error) {
      if (error instanceof OutcomeUnknownError) this.#increments.unknown++;
      throw error;
    }
  }
}
