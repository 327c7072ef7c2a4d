/**
 * Workers of `ownPartitions` that join, drain, die and freeze, and lose entries. Each owner counts
 * in a fenced checkpoint, and writes it once more at the hand-over.
 */
import {
  type KvorumClient,
  KvorumError,
  liveOwners,
  op,
  type Owned,
  ownPartitions,
  transact,
} from "@kvorum/kvorum";
import { pause } from "../../src/platform/wait.ts";
import { type Environment, type Findings, sleep } from "./environment.ts";
import { Freezer } from "./freezer.ts";
import { Holders } from "./holders.ts";

const NAME = "sharded";
const COUNT = 8;
const TTL_SECONDS = 5;
const WORKERS = { min: 2, max: 5 };
const SETTLE_MS_MAX = 90_000;

/** What a simulation must reach. */
export const PARTITION_EVENTS: readonly string[] = [
  "checkpoints",
  "checkpoints at a hand-over",
  "fenced-out checkpoints",
  "drained workers",
  "dead workers",
  "frozen workers",
  "deleted entries",
];

interface Worker {
  readonly name: string;
  readonly freezer: Freezer;
  readonly stop: AbortController;
}

interface Run {
  readonly worker: Worker;
  readonly owned: Owned;
  /** Aborted by a fault that the owner cannot notice at once. Only its fence then protects it. */
  readonly excused: AbortController;
}

/** The workload. Its workers keep running until `check` has seen them balanced. */
export class Partitions {
  readonly #env: Environment;
  readonly #truth: KvorumClient;
  readonly #findings: Findings;
  readonly #prng;
  readonly #holders = new Holders();
  readonly #workers = new Set<Worker>();
  readonly #runs = new Set<Run>();
  readonly #pending: Promise<unknown>[] = [];
  readonly #histories = Array.from({ length: COUNT }, () => ({
    tokens: [] as number[],
    writes: [] as { token: number; revision: number; value: number }[],
  }));
  #workerCount = 0;
  /** A restore has lost the writes before this revision. */
  restoredRevision = 0;

  constructor(env: Environment, truth: KvorumClient, findings: Findings) {
    this.#env = env;
    this.#truth = truth;
    this.#findings = findings;
    this.#prng = env.prng.fork("partitions");
  }

  /** Disturbs the workers until the signal aborts. */
  readonly run = async (signal: AbortSignal): Promise<void> => {
    const faults = [this.#join, this.#drain, this.#die, this.#freeze, this.#deleteEntry];
    while (!signal.aborted) {
      while (this.#workers.size < WORKERS.min) this.#join();
      await pause(this.#env.clock, this.#prng.next() * 4_000, signal);
      const awake = [...this.#workers].filter(({ freezer }) => !freezer.isFrozen);
      if (signal.aborted || awake.length === 0) continue;
      const fault = this.#workers.size < 3 ? this.#join : this.#pick(faults);
      fault.call(this, this.#pick(awake));
    }
  };

  /** Checks the balance, and that no write got past a later owner. */
  readonly check = async (): Promise<void> => {
    await this.#awaitBalance();
    for (const { stop } of this.#workers) stop.abort();
    await Promise.all(this.#pending);
    for (const [partition, { tokens, writes }] of this.#histories.entries()) {
      for (const { token, revision } of writes) {
        // A restore undoes the owners that followed its backup, and revives the entry before them.
        const floor = revision > this.restoredRevision ? this.restoredRevision : 0;
        const later = tokens.find((other) => other > Math.max(token, floor) && other <= revision);
        if (later === undefined) continue;
        this.#findings.report(`partition ${partition}: token ${token} wrote after token ${later}`);
      }
      await this.#readCheckpoint(this.#truth, partition);
    }
  };

  async #awaitBalance(): Promise<void> {
    await using owners = await liveOwners(this.#truth, NAME);
    const endMs = this.#env.clock.nowMs() + SETTLE_MS_MAX;
    for (;;) {
      while (this.#workers.size < 3) this.#join();
      const runs = [...this.#runs].filter(({ owned }) => !owned.signal.aborted);
      const counts = [...this.#workers].map((it) => runs.filter((run) => run.worker === it).length);
      const isEven = runs.length === COUNT && Math.max(...counts) - Math.min(...counts) <= 1;
      const isRouted = runs.every(({ owned, worker }) =>
        owners.value[owned.partition] === worker.name
      );
      if (isEven && isRouted) return;
      if (this.#env.clock.nowMs() > endMs) {
        return this.#findings.report(`workers run ${counts} partitions, of ${owners.value}`);
      }
      await sleep(this.#env, 200);
    }
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#prng.between(0, items.length)];
  }

  #join(): void {
    if (this.#workers.size >= WORKERS.max) return;
    const freezer = new Freezer(this.#env.connect());
    const worker = { name: `worker ${++this.#workerCount}`, freezer, stop: new AbortController() };
    const onError = (error) => {
      if (error instanceof KvorumError) this.#findings.countFailure(error);
      else this.#findings.report(`${worker.name} failed: ${error.stack}`);
    };
    const { signal } = worker.stop;
    const options = { count: COUNT, value: worker.name, ttlSeconds: TTL_SECONDS, signal, onError };
    this.#workers.add(worker);
    this.#pending.push(
      ownPartitions(freezer.client, NAME, options, (owned) => this.#own(worker, owned))
        .catch(onError)
        .finally(() => (this.#workers.delete(worker), freezer.client.close())),
    );
  }

  #drain(worker: Worker): void {
    this.#findings.count("drained workers");
    this.#workers.delete(worker);
    worker.stop.abort();
  }

  #die(worker: Worker): void {
    this.#findings.count("dead workers");
    this.#workers.delete(worker);
    this.#pending.push(worker.freezer.client.transport.close());
  }

  #freeze(worker: Worker): void {
    this.#findings.count("frozen workers");
    worker.freezer.freeze();
    for (const run of this.#runs) if (run.worker === worker) run.excused.abort();
    const frozenMs = 1_000 * TTL_SECONDS * (1 + this.#prng.next());
    this.#pending.push(sleep(this.#env, frozenMs).then(() => worker.freezer.thaw()));
  }

  #deleteEntry(): void {
    if (this.#runs.size === 0) return;
    const { owned: { key, fence }, excused } = this.#pick([...this.#runs]);
    excused.abort();
    this.#pending.push(
      this.#truth.txn().when(fence).do(op.delete(key)).commit().then(
        () => this.#findings.count("deleted entries"),
        (error) => this.#findings.countFailure(error),
      ),
    );
  }

  async #own(worker: Worker, owned: Owned): Promise<void> {
    const { partition, token } = owned;
    const { tokens } = this.#histories[partition];
    if (token <= (tokens.at(-1) ?? 0)) {
      this.#findings.report(`partition ${partition}: token ${token} follows ${tokens.at(-1)}`);
    }
    tokens.push(token);
    if ([...this.#runs].some((it) => it.worker === worker && it.owned.partition === partition)) {
      this.#findings.report(`${worker.name} runs partition ${partition} twice`);
    }
    const run = { worker, owned, excused: new AbortController() };
    const live = AbortSignal.any([owned.signal, run.excused.signal]);
    this.#runs.add(run);
    await this.#holders
      .hold(this.#env, this.#findings, [`partition ${partition}`], live, () => this.#count(run))
      .finally(() => this.#runs.delete(run));
  }

  /** A failed call ends the run, so that the next token shuts out a write that is in doubt. */
  async #count(run: Run): Promise<void> {
    const { worker: { freezer: { client, clock } }, owned: { partition, token, signal } } = run;
    let value = await this.#readCheckpoint(client, partition);
    for (let isLast = false; !isLast;) {
      await pause(clock, this.#prng.next() * 2_000, signal);
      isLast = signal.aborted;
      const revision = await this.#writeCheckpoint(run, ++value);
      if (revision === null) return await this.#checkFailedFence(run);
      this.#histories[partition].writes.push({ token, revision, value });
      this.#findings.count(isLast ? "checkpoints at a hand-over" : "checkpoints");
    }
  }

  async #readCheckpoint(client: KvorumClient, partition: number): Promise<number> {
    const known = this.#histories[partition].writes.at(-1);
    const value = Number((await client.get(`${NAME}/checkpoints/${partition}`))?.text() ?? 0);
    if (known !== undefined && known.revision > this.restoredRevision && value < known.value) {
      this.#findings.report(`partition ${partition}: checkpoint ${known.value} became ${value}`);
    }
    return value;
  }

  /** Returns the revision, or null if the fence has failed. */
  async #writeCheckpoint({ worker, owned }: Run, value: number): Promise<number | null> {
    const { client } = worker.freezer;
    const put = op.put(`${NAME}/checkpoints/${owned.partition}`, `${value}`);
    if (value % 2 === 0) {
      const { succeeded, revision } = await client.txn().when(owned.fence).do(put).commit();
      return succeeded ? revision : null;
    }
    try {
      return (await transact(client, (memory) => memory.do(put), { when: [owned.fence] })).revision;
    } catch (error) {
      if (error.message.startsWith("transact wrote nothing")) return null;
      throw error;
    }
  }

  /** While the function runs, only a delete or the end of its lease may break its fence. */
  async #checkFailedFence({ worker, owned, excused }: Run): Promise<void> {
    this.#findings.count("fenced-out checkpoints");
    if (excused.signal.aborted) return;
    const { ttlSeconds } = await worker.freezer.client.leases.state(owned.key.split("/").at(-1)!);
    if (ttlSeconds > 0 && owned.token > this.restoredRevision) {
      this.#findings.report(`partition ${owned.partition} was released while its function ran`);
    }
  }
}
