import { assert } from "../../../../base/assert.ts";
import { backoffMs } from "../../../../base/backoff.ts";
import { asOperation } from "../../../trace_context.ts";
import { isRejectedAsFull, isStoreFull } from "../../server_errors.ts";
import { type Session, SessionLostError } from "../../session.ts";
import { isLastAttempt, type JobKeys } from "../layout/keys.ts";
import type { Claimer, IdleState, IdleWatch, Outlook } from "./claimer.ts";
import type { Claim, Outcome } from "./claims.ts";
import { SLEEP_MS_MAX } from "./due.ts";
import type { JobHandler } from "./handler.ts";
import { NextClaimer, type NextFallback } from "./next_claimer.ts";
import type { JobSlots } from "./slots.ts";
import { HOLD_OFF, nextStep, type Situation, type WorkerState } from "./steps.ts";
import { withItem } from "./value.ts";

/** A worker that stays busy for this many rounds closes its watches, which deliver every item. */
const WATCHED_ROUNDS_MAX = 16;

/** What the workers of one call of `work` share across sessions. */
export interface WorkerContext {
  readonly keys: JobKeys;
  readonly handler: JobHandler;
  readonly slots: JobSlots;
  readonly fallback: NextFallback;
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
  readonly #claimer: Claimer;
  #state: WorkerState = "busy";
  #outcomes: Outcome[] = [];
  #runningCount = 0;
  #failure: { readonly error: unknown } | null = null;
  #watch: IdleWatch | null = null;
  #lastRetry: Promise<unknown> = Promise.resolve();
  /** Rounds since the worker was last idle. */
  #busyRounds = 0;
  #hasWaited = false;
  #lostRaces = 0;
  #holdOffMs = 0;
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
    this.#claimer = new NextClaimer(session, context.keys, context.slots, context.fallback);
  }

  /**
   * Works until it is idle, the signal aborts or a request fails, then records the outcomes of running
   * jobs.
   * @returns Its open watch, if it ended because no job is due. The caller must close that.
   */
  async run(): Promise<IdleState | null> {
    const { lost, client } = this.#session;
    const wake = () => this.#slots.wake();
    for (const signal of [this.#signal, lost]) signal.addEventListener("abort", wake);
    try {
      while (!lost.aborted) {
        this.#failure ??= this.#watch?.failure ?? null;
        if (this.#signal.aborted || this.#failure !== null) this.#state = "stopping";
        const outlook = this.#claimer.outlook();
        const step = nextStep(this.#situation(outlook));
        this.#state = step.state;
        if (step.state === "idle") this.#busyRounds = 0;
        switch (step.action) {
          case "claim":
            await this.#round();
            break;
          case "sleep":
            await this.#sleep(step.delayMs);
            break;
          case "watch":
            this.#watch ??= this.#claimer.watch(outlook as Outlook);
            this.#watch.wake = wake;
            break;
          case "holdOff":
            this.#holdOffMs = backoffMs(HOLD_OFF, 2 * this.#lostRaces++, client.prng);
            break;
          case "leave":
            if (this.#failure !== null) throw this.#failure.error;
            return step.state === "stopping" ? null : this.#handOver(outlook as Outlook);
        }
      }
    } finally {
      await this.#closeWatch();
    }
    throw this.#failure === null ? lost.reason : this.#failure.error;
  }

  #situation(outlook: Outlook | null): Situation {
    const { clock } = this.#session.client;
    return {
      state: this.#state,
      nowMs: clock.nowMs(),
      wallMs: clock.wallMs(),
      hasOutcomes: this.#outcomes.length > 0,
      isRunning: this.#runningCount > 0,
      hasFreeSlot: this.#slots.free > 0,
      hasWaited: this.#hasWaited,
      lastRoundAtMs: this.#lastRoundAtMs,
      holdOffMs: this.#holdOffMs,
      untilEmpty: this.#context.untilEmpty,
      awaitsSuccessor: this.#predecessors.length > 0,
      outlook,
      watch: this.#watch,
    };
  }

  #handOver({ dueMs }: Outlook): IdleState | null {
    const watch = this.#watch;
    if (watch === null || this.#context.untilEmpty) return null;
    this.#watch = null;
    return { watch, dueMs };
  }

  async #closeWatch(): Promise<void> {
    await this.#watch?.close();
    this.#watch = null;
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

  async #round(): Promise<void> {
    const isUnwanted = ++this.#busyRounds > WATCHED_ROUNDS_MAX;
    if (this.#watch !== null && (this.#watch.isBroken || isUnwanted)) await this.#closeWatch();
    const claimer = this.#claimer;
    const isEnding = this.#state === "stopping";
    const ended = this.#possiblePredecessors();
    const round = {
      outcomes: this.#outcomes,
      free: isEnding ? 0 : this.#slots.free,
      hasWaited: this.#hasWaited,
      mustScan: this.#watch?.mustScan,
      findsSuccessors: ended.length > 0,
      isEnding,
    };
    try {
      const claims = await asOperation("claim jobs", () => claimer.send(round));
      for (const claim of claims) this.#start(claim);
      if (!isEnding) await asOperation("promote jobs", () => claimer.prepare());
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
    this.#lastRoundAtMs = this.#session.client.clock.nowMs();
    this.#predecessors = ended.filter((id) => claimer.mayHaveSuccessor(id));
    const outlook = claimer.outlook();
    if (this.#watch === null) return;
    if (outlook !== null) this.#watch.read(outlook.revision, outlook.isScanned);
    // An exclusive watch must not take a wake-up that the worker cannot use, and replaces any other.
    const isFull = isEnding || this.#slots.free === 0;
    if (this.#watch.isExclusive ? isFull : outlook?.canWait) await this.#closeWatch();
  }

  /** The ended jobs whose successors the worker would wait for. Only a `jobId` can be replaced. */
  #possiblePredecessors(): string[] {
    if (!this.#context.untilEmpty) return [];
    const named = this.#outcomes.filter(({ claim }) => claim.record.jobId !== undefined);
    return [...this.#predecessors, ...named.map(({ claim }) => claim.id)];
  }

  #start(claim: Claim): void {
    this.hasClaimed = true;
    this.#state = "busy";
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
      // Safety: if the copy may be complete, a release would restore a record that names the original.
      if (!isRejectedAsFull(error)) throw error;
      return this.#fail(error);
    });
    if (loaded === undefined) return { type: "released", claim };
    if (loaded === null) return { type: "done", claim };
    // Safety: the process may have been suspended while the response was on its way.
    if (!this.#session.isLive || this.#signal.aborted) return { type: "released", claim: loaded };
    this.#claimer.sawItem(loaded.item);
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
