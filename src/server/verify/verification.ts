/**
 * Checks a store's guarantees through the public client API, for `kvorum verify` and for the
 * contract suite in `tests/chaos/`.
 *
 * Concurrent clients run `Registers`, `Counters`, `Locks` and `Expiry`, while each `Watcher`
 * records a `History` of the keys. The checks then compare every response with the history at its
 * revision, and the history with a final read.
 */
import { type KvorumClient, KvorumError, namespaced } from "../../client/mod.ts";
import { pause } from "../../platform/wait.ts";
import { checkChanges, checkOrder, checkResponses } from "./check_operations.ts";
import { type Context, type Participant, tolerate } from "./context.ts";
import { Counters, REQUESTS_PER_COUNT } from "./counters.ts";
import { EXPIRING, Expiry, REQUESTS_PER_EXPIRY } from "./expiry.ts";
import { type GuaranteeResult, Tally } from "./guarantees.ts";
import { type Batch, versionOf } from "./history.ts";
import { checkFencing, CONTENDERS, Locks, REQUESTS_PER_HOLD } from "./locks.ts";
import { OperationLog } from "./operations.ts";
import { Registers, REQUESTS_PER_TURN } from "./registers.ts";
import { checkFinalRead, checkWatchers, type FinalRead, Watcher } from "./watcher.ts";

/** How the workloads divide the rate of requests. */
const SHARES = { registers: 0.6, counters: 0.1, locks: 0.25, expiry: 0.05 };
/** How long the third watcher stays away, from time to time. */
const ABSENCE_MS = 1_000;
const POLL_MS = 50;
/** The final write is repeated at this interval until every watcher has caught up. */
const FINAL_WRITE_INTERVAL_MS = 1_000;
/** An endpoint that does not respond to a final read within this time is considered down. */
const PINNED_READ_MS = 5_000;
/** With fewer responses from an endpoint, a run says too little about it. */
const PINNED_RESPONSES_MIN = 10;

/** Options of a {@linkcode Verification}. */
export interface VerificationOptions extends Omit<Context, "clock" | "log" | "tally"> {
  /** Independent clients of one store. The caller closes them. */
  readonly clients: readonly KvorumClient[];
  /** Further clients, each of which uses only the endpoint that is its name. */
  readonly pinned?: ReadonlyMap<string, KvorumClient>;
  /** The prefix of all keys. Nothing else may write below it. */
  readonly prefix: string;
  /** The rate of all clients together. A slow store gets fewer. */
  readonly requestsPerSecond: number;
}

/** One run of the workloads, and its checks. */
export class Verification {
  /** Takes violations that the caller observes itself. */
  readonly tally: Tally = new Tally();
  readonly #context: Context;
  readonly #participants: readonly Participant[];
  /** The participants, without those whose endpoint is down at the end. */
  readonly #reachable: Set<Participant>;
  readonly #requestsPerSecond: number;
  readonly #registers: Registers;
  readonly #expiry: Expiry;
  /** The first one's record is the model. */
  readonly #watchers: readonly Watcher[];
  #finalReads: readonly FinalRead[] = [];
  /** The first write after the final reads. */
  #finalRevision = Infinity;

  constructor(
    { clients, pinned = new Map(), prefix, requestsPerSecond, ...rest }: VerificationOptions,
  ) {
    const [{ clock }] = clients;
    const log = new OperationLog(clock);
    const context = this.#context = { ...rest, clock, log, tally: this.tally };
    const participants = this.#participants = [
      ...clients.map((client, i) => ({ name: `client ${i + 1}`, client, isPinned: false })),
      ...[...pinned].map(([name, client]) => ({ name, client, isPinned: true })),
    ].map((it) => ({ ...it, client: namespaced(it.client, prefix) }));
    this.#reachable = new Set(participants);
    this.#requestsPerSecond = requestsPerSecond;
    this.#registers = new Registers(context);
    this.#expiry = new Expiry(context);
    const onBatch = (batch: Batch) => {
      this.#expiry.check(batch);
      context.onProgress("watched revisions");
    };
    const options = [{ onBatch }, {}, { absenceMs: ABSENCE_MS }];
    this.#watchers = [
      ...options.map((_, i) => participants[i % participants.length]),
      ...participants.slice(options.length).filter(({ isPinned }) => isPinned),
    ].map((it, i) => new Watcher(`watcher ${i + 1} (${it.name})`, it, context, options[i]));
  }

  /**
   * The revision that the model has reached. Compacting through it leaves no operation unchecked.
   */
  get modelRevision(): number {
    return this.#watchers[0].revision;
  }

  /**
   * Writes a key, deletes it, and reads.
   * @throws {KvorumError} if the store is unreachable or full, or denies access
   */
  async prepare(): Promise<void> {
    const [{ client }] = this.#participants;
    await client.put("probe", "");
    await client.delete({ all: true });
    await Promise.all(this.#watchers.map((watcher) => watcher.load()));
  }

  /**
   * Runs the workloads until `stop` aborts, and then checks the results.
   * @param catchUpMs How long the store then has to expire the keys and deliver the last revision.
   * @param cancel Ends the run without that wait. It then finds violations, but cannot pass.
   */
  async run(
    stop: AbortSignal,
    catchUpMs: number,
    cancel?: AbortSignal,
  ): Promise<GuaranteeResult[]> {
    const over = new AbortController();
    const ended = cancel === undefined ? over.signal : AbortSignal.any([over.signal, cancel]);
    const watching = Promise.all(this.#watchers.map((watcher) => watcher.run(ended)));
    const working = this.#work(AbortSignal.any([stop, ended]))
      .then(() => this.#finish(catchUpMs, ended))
      .finally(() => over.abort());
    const [isComplete] = await Promise.all([working, watching]).finally(() => over.abort());
    this.#check();
    const isEveryEndpointChecked = this.#participants.every(({ name, isPinned }) =>
      !isPinned || this.responseCount(name) >= PINNED_RESPONSES_MIN
    );
    return this.tally.results(isComplete && isEveryEndpointChecked);
  }

  /** How many recorded requests of a participant have got a response. */
  responseCount(name: string): number {
    return this.#context.log.operations.filter((it) => it.client === name && it.response).length;
  }

  async #work(signal: AbortSignal): Promise<void> {
    const participants = this.#participants;
    const intervalMs = (requests: number, share: number) =>
      1_000 * requests / (share * this.#requestsPerSecond);
    const turnMs = intervalMs(REQUESTS_PER_TURN * participants.length, SHARES.registers);
    // The lock and the election are held at the same time.
    const locks = new Locks(this.#context, intervalMs(2 * REQUESTS_PER_HOLD, SHARES.locks));
    const contenders = participants.slice(0, CONTENDERS)
      .map((_, contender) => participants.filter((_, i) => i % CONTENDERS === contender));
    const counters = new Counters(this.#context);
    const countMs = intervalMs(REQUESTS_PER_COUNT * participants.length, SHARES.counters);
    const expiryMs = intervalMs(REQUESTS_PER_EXPIRY * participants.length, SHARES.expiry);
    await Promise.all([
      ...participants.map((it) => counters.run(it, countMs, signal)),
      ...participants.map((it) => this.#registers.run(it, turnMs, signal)),
      ...contenders.map((turns) => locks.run(turns, signal)),
      ...participants.map((it) => this.#expiry.run(it, expiryMs, signal)),
    ]);
  }

  /**
   * Reads all keys until the expiring ones are gone, and then writes.
   * @returns whether every watcher has seen that write, which follows all other operations
   */
  async #finish(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const { clock, onFailure } = this.#context;
    const endMs = clock.nowMs() + timeoutMs;
    let isSettled = false;
    let nextWriteMs = -Infinity;
    for (let writes = 0; clock.nowMs() < endMs && !signal.aborted;) {
      if (clock.nowMs() >= nextWriteMs) {
        isSettled ||= await this.#readFinalState(signal) && this.#unexpiredKey === undefined;
        const writers = [...this.#reachable];
        const revision = await this.#registers.overwriteAll(writers[writes++ % writers.length]);
        if (isSettled) this.#finalRevision = Math.min(this.#finalRevision, revision ?? Infinity);
        nextWriteMs = clock.nowMs() + FINAL_WRITE_INTERVAL_MS;
      }
      await pause(clock, POLL_MS, signal);
      const awaited = this.#watchers.filter(({ participant }) => this.#reachable.has(participant));
      if (awaited.every(({ revision }) => revision >= this.#finalRevision)) return true;
    }
    if (!signal.aborted && this.#unexpiredKey !== undefined) {
      const message = `${this.#unexpiredKey} has not expired ${timeoutMs / 1_000} s after the run`;
      onFailure(new KvorumError("DEADLINE_EXCEEDED", message));
    }
    return false;
  }

  /** An expiring key that a final read has found. */
  get #unexpiredKey(): string | undefined {
    return this.#finalReads.flatMap(({ keys }) => [...keys.keys()])
      .find((key) => key.startsWith(EXPIRING));
  }

  /** Reads all keys with each client. Returns whether all that remain reachable have succeeded. */
  async #readFinalState(signal: AbortSignal): Promise<boolean> {
    const reads: FinalRead[] = [];
    await Promise.all([...this.#reachable].map(async (participant) => {
      const { name, client, isPinned } = participant;
      const wait = { signal, deadlineMs: isPinned ? PINNED_READ_MS : client.deadlineMs };
      await this.#context.log.record(name, { kind: "read", keys: ["all keys"] }, async () => {
        const { revision, kvs } = await client.range({ all: true }, wait);
        const keys = new Map(kvs.map((kv) => [kv.name, versionOf(kv)]));
        reads.push({ reader: name, revision, keys });
        return { revision, hasWritten: false, found: [] };
      }).catch((error) => {
        tolerate(this.#context, error, signal);
        if (isPinned) this.#reachable.delete(participant);
      });
    }));
    this.#finalReads = reads;
    return reads.length === this.#reachable.size;
  }

  #check(): void {
    const { tally } = this;
    const { operations } = this.#context.log;
    const [{ histories }] = this.#watchers;
    checkOrder(operations, tally);
    checkWatchers(this.#watchers, tally);
    for (const read of this.#finalReads) {
      for (const watcher of this.#watchers) {
        checkFinalRead(read, this.#finalRevision, watcher, tally);
      }
    }
    // Why: a model with a missing event would blame correct responses.
    if (tally.isViolated("watches")) return;
    checkResponses(operations, histories, tally);
    checkChanges(operations, histories, tally);
    for (const history of histories) checkFencing(history, tally);
  }
}
