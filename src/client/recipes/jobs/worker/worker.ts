import { assert } from "../../../../base/assert.ts";
import { backoffMs } from "../../../../base/backoff.ts";
import { RETRY } from "../../../limits.ts";
import { asOperation } from "../../../trace_context.ts";
import type { Claim, Outcome } from "./claims.ts";
import { SLEEP_MS_MAX } from "./due.ts";
import type { JobHandler } from "./handler.ts";
import { isLastAttempt, type JobKeys } from "../layout/keys.ts";
import { JobRounds } from "./rounds.ts";
import { withItem } from "./value.ts";
import { type IdleState, JobWatch } from "./watch.ts";
import { isRejectedAsFull, isStoreFull } from "../../server_errors.ts";
import { type Session, SessionLostError } from "../../session.ts";
import { SCAN_INTERVAL_MS } from "./head.ts";
import type { JobSlots } from "./slots.ts";

/**
 * How long an idle worker leaves a new item to others after it has lost races for earlier ones.
 * Why: otherwise every idle worker would send requests for every item.
 */
export const HOLD_OFF = { minMs: 50, maxMs: 1_000 };
/** A worker that stays busy for this many rounds closes its watches, which deliver every item. */
const WATCHED_ROUNDS_MAX = 16;
/** A worker that has sent no request for this long ends its session, and so stops renewing a lease. */
const IDLE_MS = 2_000;
/** With `untilEmpty`, a worker stops waiting for items that others are copying after so many rounds. */
const BLOCKED_ROUNDS_MAX = 4;

/** What the workers of one call of `work` share across sessions. */
export interface WorkerContext {
  readonly keys: JobKeys;
  readonly handler: JobHandler;
  readonly slots: JobSlots;
  /** Aborts the running handlers when the grace period of a shutdown has passed. */
  readonly interrupt: AbortSignal;
  /** Whether a worker ends as soon as nothing is due. */
  readonly untilEmpty: boolean;
}

/** Claims and runs jobs for the duration of one session. */
export class JobWorker {
  /** Whether it has claimed any job. */
  hasClaimed = false;
  readonly #session: Session;
  readonly #signal: AbortSignal;
  readonly #keys: JobKeys;
  readonly #context: WorkerContext;
  readonly #slots: JobSlots;
  readonly #rounds: JobRounds;
  #outcomes: Outcome[] = [];
  #runningCount = 0;
  #failure: { readonly error: unknown } | null = null;
  #watch: JobWatch | null = null;
  #lastRetry: Promise<unknown> = Promise.resolve();
  #busyRounds = 0;
  #hasWaited = false;
  /** Whether the worker was woken from idling and has claimed nothing since. */
  #isRacing = false;
  #lostRaces = 0;
  #holdOffMs = 0;
  #blockedUntilMs = 0;
  /** When it last sent a request, by the monotonic clock. */
  #lastRoundAtMs = 0;
  /** The jobs that it has run, and whose successors are still postponed for them. */
  #predecessors: readonly string[] = [];

  /** @param signal Aborts when the session is lost or the worker is stopped. */
  constructor(session: Session, signal: AbortSignal, context: WorkerContext) {
    this.#session = session;
    this.#signal = signal;
    this.#context = context;
    this.#keys = context.keys;
    this.#slots = context.slots;
    this.#rounds = new JobRounds(session, context.keys, context.slots);
  }

  /**
   * Works until it is idle, the signal aborts or a request fails, then records the outcomes of running
   * jobs.
   * @returns Its open watch, if it ended because no job is due. The caller must close that.
   */
  async run(): Promise<IdleState | null> {
    const { lost } = this.#session;
    const wake = () => this.#slots.wake();
    for (const signal of [this.#signal, lost]) signal.addEventListener("abort", wake);
    try {
      while (!lost.aborted) {
        this.#failure ??= this.#watch?.failure ?? null;
        const isEnding = this.#signal.aborted || this.#failure !== null;
        if (this.#outcomes.length === 0) {
          if (isEnding && this.#runningCount === 0) break;
          const delayMs = isEnding || this.#slots.free === 0 ? Infinity : this.#delayMs();
          if (delayMs === null) return this.#handOver();
          if (delayMs > 0) {
            await this.#sleep(delayMs);
            continue;
          }
        }
        await this.#round(isEnding);
      }
    } finally {
      await this.#watch?.close();
    }
    if (this.#failure !== null) throw this.#failure.error;
    lost.throwIfAborted();
    return null;
  }

  #handOver(): IdleState | null {
    const watch = this.#watch;
    if (watch === null || this.#context.untilEmpty) return null;
    this.#watch = null;
    return { watch, dueMs: this.#retryDueMs() };
  }

  /** When the first retry or delayed job of the last read is due. Infinity if there is none. */
  #retryDueMs(): number {
    const retry = this.#rounds.head.view?.retries[0];
    return retry === undefined ? Infinity : this.#keys.dueMsOf(retry.kv);
  }

  /** The time until the next request is worth sending. Null if the worker is idle. */
  #delayMs(): number | null {
    const { client } = this.#session;
    const { clock } = client;
    const { view } = this.#rounds.head;
    if (view === null) return 0;
    const isSuspectWaiting = view.abandoned.length > 0 &&
      this.#slots.select(this.#rounds.head.candidates()).length === 0;
    // Another worker may claim the suspect while this one finishes its other jobs.
    if (isSuspectWaiting) return view.atMs + SCAN_INTERVAL_MS - clock.nowMs();
    const dueMs = Math.min(this.#retryDueMs(), this.#watch?.dueMs ?? Infinity);
    const retryInMs = dueMs - clock.wallMs();
    const hasJobsInView = view.queued.length + view.abandoned.length > 0;
    // A retry that became due during a wait is subject to the hold-off below.
    const hasRetryInView = retryInMs <= 0 && !this.#hasWaited;
    const mayLeave = this.#runningCount === 0 && this.#context.untilEmpty;
    if (mayLeave && this.#rounds.blockedRounds >= BLOCKED_ROUNDS_MAX) return null;
    if (hasJobsInView || hasRetryInView) return this.#blockedUntilMs - clock.nowMs();
    if (mayLeave && retryInMs > 0 && this.#predecessors.length === 0) return null;
    if (this.#watch === null) {
      // Safety: a claim that expired since the last scan would go unnoticed.
      if (!view.isScanned) return 0;
      this.#watch = new JobWatch(client, this.#keys, view.revision + 1);
      this.#watch.wake = () => this.#slots.wake();
    }
    if (this.#watch.isBroken) return 0;
    this.#busyRounds = 0;
    if (this.#isRacing) this.#holdOffMs = backoffMs(HOLD_OFF, 2 * this.#lostRaces++, client.prng);
    const delayMs = Math.min(retryInMs, this.#watch.sinceMs - clock.nowMs()) + this.#holdOffMs;
    this.#isRacing = delayMs <= 0 && !this.#watch.mustScan;
    if (delayMs <= HOLD_OFF.maxMs || this.#runningCount > 0) return delayMs;
    const idleInMs = this.#lastRoundAtMs + IDLE_MS - clock.nowMs();
    return idleInMs > 0 ? Math.min(delayMs, idleInMs) : null;
  }

  async #sleep(delayMs: number): Promise<void> {
    const woken = new Promise<void>((resolve) => this.#slots.wake = resolve);
    // Rounded up: a tiny fraction of a millisecond may not advance the clock at all.
    const wholeMs = Math.ceil(Math.min(delayMs, SLEEP_MS_MAX));
    const timer = delayMs === Infinity
      ? null
      : this.#session.client.clock.after(wholeMs, this.#slots.wake);
    await woken;
    timer?.stop();
    this.#hasWaited = true;
  }

  async #round(isEnding: boolean): Promise<void> {
    if (this.#watch?.isBroken || ++this.#busyRounds > WATCHED_ROUNDS_MAX) {
      await this.#watch?.close();
      this.#watch = null;
    }
    const rounds = this.#rounds;
    const hasWaited = this.#hasWaited;
    const mustScan = this.#watch?.mustScan ?? rounds.head.view?.queued.length === 0;
    const ended = [...this.#predecessors, ...this.#outcomes.map(({ claim }) => claim.id)];
    const free = isEnding ? 0 : this.#slots.free;
    try {
      const round = { outcomes: this.#outcomes, free, hasWaited, mustScan, isEnding };
      const claims = await asOperation("claim jobs", () => rounds.send(round));
      for (const claim of claims) this.#start(claim);
      if (!isEnding) await asOperation("promote jobs", () => rounds.promote());
    } catch (error) {
      if (error instanceof SessionLostError) throw error;
      // Safety: the session must outlast the running handlers, or their jobs would run twice at once.
      if (this.#failure === null) this.#failure = { error };
      else this.#outcomes = worthRetrying(this.#outcomes, error);
      return;
    } finally {
      this.#slots.isClaimingSuspect = false;
    }
    this.#hasWaited = false;
    const { view } = rounds.head;
    if (view !== null) this.#watch?.read(view.revision, view.isScanned);
    this.#predecessors = ended.filter((id) =>
      view === null || view.retries.some(({ record }) => record.postponed && record.after === id)
    );
    const { clock, prng } = this.#session.client;
    this.#lastRoundAtMs = clock.nowMs();
    this.#blockedUntilMs = rounds.blockedRounds === 0
      ? -Infinity
      : clock.nowMs() + backoffMs(RETRY, rounds.blockedRounds - 1, prng);
  }

  #start(claim: Claim): void {
    this.hasClaimed = true;
    this.#isRacing = false;
    this.#lostRaces = this.#holdOffMs = 0;
    this.#runningCount++;
    const slots = this.#slots;
    const running: Promise<void> = this.#attempt(claim).catch(this.#fail).then((outcome) => {
      if (outcome !== undefined) this.#outcomes.push(outcome);
      assert(this.#runningCount > 0, "Every job that ends was counted as running");
      this.#runningCount--;
      slots.running.delete(running);
      slots.wake();
    });
    slots.running.set(running, claim);
  }

  async #attempt(claim: Claim): Promise<Outcome> {
    // Its worker has crashed or stopped, and it was cancelled or has a successor.
    if (isLastAttempt(claim.record)) return { type: "done", claim };
    const loaded = await this.#load(claim).catch((error) => {
      if (!isStoreFull(error)) throw error;
      return this.#fail(error);
    });
    if (loaded === undefined) return { type: "released", claim };
    if (loaded === null) return { type: "done", claim };
    // Safety: the process may have been suspended while the response was on its way.
    if (!this.#session.isLive || this.#signal.aborted) return { type: "released", claim: loaded };
    this.#rounds.head.sawItem(loaded.item);
    const { handler, interrupt } = this.#context;
    const interrupts = [this.#session.retain(), interrupt];
    return await handler.attempt(loaded, this.#keys.hands + claim.id, interrupts);
  }

  /** A full store may have room to copy only one large value at a time, so retries take turns. */
  #load(claim: Claim): ReturnType<typeof withItem> {
    const load = () => withItem(this.#session, this.#keys, claim);
    return load().catch((error) => {
      // Safety: if the copy may be complete, a retry would take the missing original for a finished job.
      if (!isRejectedAsFull(error)) throw error;
      return this.#lastRetry = this.#lastRetry.then(load, load);
    });
  }

  readonly #fail = (error: unknown): undefined => {
    this.#failure ??= { error };
    this.#slots.wake();
  };
}

/**
 * The outcomes to send again after a request that carried nothing else has failed. A store without
 * headroom still accepts those that only delete. The other jobs return when the session ends.
 */
function worthRetrying(outcomes: readonly Outcome[], error: unknown): Outcome[] {
  const done = outcomes.filter(({ type }) => type === "done");
  return isStoreFull(error) && done.length < outcomes.length ? done : [];
}
