import {
  compare,
  type Held,
  type KvorumClient,
  KvorumError,
  lock,
  op,
  Queue,
  schedule,
  semaphore,
  work,
} from "@kvorum/kvorum";
import { dropStackFrames } from "../support/stack_frames.ts";
import { type Environment, type Findings, type Seen, sleep } from "./environment.ts";
import { Holders } from "./holders.ts";

/** The name that each recipe uses. */
export const NAMES = {
  lock: "calls/lock",
  semaphore: "calls/places",
  job: "calls/job",
  queue: "calls/queue",
};
const PERMITS = 2;
const TTL_SECONDS = 5;
const EVERY_SECONDS = 2;
/** Where handlers record the scheduled runs and jobs that they completed. */
const RUNS = "done/runs/";
const ITEMS = "done/items/";

/**
 * Uses `lock`, `semaphore`, `schedule` and `work` as an application would. All processes of a run
 * share one.
 */
export class Callers {
  readonly #locked = new Holders();
  readonly #permitted = new Holders(PERMITS);
  readonly #enqueued: string[] = [];
  /** The latest run for each due time. */
  readonly #runs = new Map<string, Held>();

  /** Calls every recipe repeatedly until the signal aborts. */
  async run(
    name: string,
    env: Environment,
    findings: Findings,
    signal: AbortSignal,
  ): Promise<void> {
    await using client = env.connect();
    const prng = env.prng.fork(name);
    const options = { ttlSeconds: TTL_SECONDS, signal };
    const restIn = (holders: Holders, what: string) => ({ signal }: Held) =>
      holders.hold(env, findings, [what], signal, async () => {
        findings.count(`calls inside ${what}`);
        await sleep(env, prng.next() * 1_000);
        signal.throwIfAborted();
      });
    const repeat = async (call: () => Promise<void>): Promise<void> => {
      while (!signal.aborted) {
        try {
          await call();
        } catch (error) {
          if (signal.aborted) return;
          // Lost locks and timeouts are expected.
          if (!(error instanceof KvorumError)) throw error;
          findings.countFailure(error);
        }
        await sleep(env, prng.next() * 2_000);
      }
    };
    const done = (prefix: string, id: string, held: Held) => recordDone(client, prefix, id, held);
    await Promise.all([
      repeat(() => lock(client, NAMES.lock, options, restIn(this.#locked, "the lock"))),
      repeat(() =>
        semaphore(
          client,
          NAMES.semaphore,
          { ...options, permits: PERMITS },
          restIn(this.#permitted, "a permit"),
        )
      ),
      repeat(() =>
        schedule(client, NAMES.job, { ...options, everySeconds: EVERY_SECONDS }, async (run) => {
          const time = run.time.toISOString();
          if (this.#runs.get(time)?.signal.aborted === false) {
            findings.report(`${time} is run again while its earlier run is live`);
          }
          this.#runs.set(time, run);
          await done(RUNS, time, run);
          findings.count("scheduled runs");
        })
      ),
      repeat(() =>
        work(client, NAMES.queue, { ...options, onError: dropStackFrames }, async (job) => {
          await done(ITEMS, job.item.text(), job);
          findings.count("jobs done");
        })
      ),
      repeat(() => this.#enqueue(client, `${name} ${this.#enqueued.length}`)),
    ]);
  }

  /** Runs the remaining jobs, then checks that no job or scheduled run was lost. */
  async check(truth: KvorumClient, ended: readonly Seen[], findings: Findings): Promise<void> {
    const left = new AbortController();
    await Promise.all([
      work(
        truth,
        NAMES.queue,
        { signal: left.signal },
        (job) => recordDone(truth, ITEMS, job.item.text(), job),
      ),
      (async () => {
        const prefixes = [`${NAMES.queue}/`, `__${NAMES.queue}/`];
        const isLeft = async (prefix: string) =>
          (await truth.range({ prefix }, { countOnly: true })).count > 0;
        while ((await Promise.all(prefixes.map(isLeft))).includes(true)) {
          await new Promise<void>((resolve) => truth.clock.after(100, resolve));
        }
        left.abort();
      })(),
    ]);
    const done = new Set(
      (await truth.range({ prefix: ITEMS })).kvs.map((kv) => kv.name.slice(ITEMS.length)),
    );
    for (const item of this.#enqueued) {
      if (!done.has(item)) findings.report(`the job ${item} was enqueued and never done`);
    }
    // The keys of the schedule's lock have the same prefix.
    const last = ended.filter(({ key }) => key === NAMES.job)
      .map(({ value }) => new Date(value).getTime());
    if (last.some((time, i) => i > 0 && time <= last[i - 1])) {
      findings.report(`a run was ended twice: ${last}`);
    }
    const times = (await truth.range({ prefix: RUNS })).kvs
      .map((kv) => new Date(kv.name.slice(RUNS.length)).getTime());
    for (let i = 1; i < times.length; i++) {
      if (times[i] === times[i - 1] + 1_000 * EVERY_SECONDS) continue;
      findings.report(`no run between ${times[i - 1]} and ${times[i]}`);
    }
  }

  async #enqueue(client: KvorumClient, item: string): Promise<void> {
    await new Queue(client, NAMES.queue).enqueue(item);
    this.#enqueued.push(item);
  }
}

/** Records completed work, if the caller is still the holder. */
async function recordDone(
  client: KvorumClient,
  prefix: string,
  id: string,
  { key, token, signal }: Held,
): Promise<void> {
  await client.txn()
    .when(compare.createRevision(key, "==", token), compare.missing(prefix + id))
    .do(op.put(prefix + id, ""))
    .commit({ signal });
}
