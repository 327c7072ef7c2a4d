import type { Backend } from "../../backend/backend.ts";
import type { Stoppable } from "../../base/clock.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import {
  abandonedCount,
  isClaimed,
  nextDueMs,
  WINDOW_JOBS_MIN,
  windowOf,
} from "../../core/state_machine/jobs/queue_head.ts";
import type { QueueKeys } from "../../core/state_machine/jobs/queue_keys.ts";
import { WatchFilter } from "../../proto/watch.ts";
import { INTERNAL_CONTEXT } from "../call_context.ts";
import { hasHiddenInterruptedJob } from "./interrupted_jobs.ts";
import { watchEvents, type WatchService } from "./watch_service.ts";

/** A job that is still there this long after a wake-up wakes another worker. */
const OFFER_MS = 250;
/**
 * A job wakes this many workers one by one, and then twice as many with each repetition.
 * Why: the waiters of a machine that has failed stay until their connections time out.
 */
const SINGLE_OFFERS = 4;
/** An offer is remembered for this long, so that the next one is known to be a repetition. */
const OFFER_MEMORY_MS = 1_000;
/** The wall clock may jump, so it is read at least this often while a job is scheduled. */
const TIMER_MS_MAX = 60_000;

/** The last offer of a job. */
export interface Offer {
  readonly atMs: number;
  /** How many waiters the job has woken in all. */
  readonly wokenCount: number;
}

interface Waiter {
  /** Its wall clock minus the server's. */
  readonly skewMs: number;
  /** When its call began, by the monotonic clock. */
  readonly sinceMs: number;
  /** Ends its call, with an error if there is one. */
  readonly settle: (error?: unknown) => void;
}

/**
 * The callers of `Wait` on one queue, who share one set of watches and one timer.
 *
 * Each available job is _offered_ to one waiter. Only the store's contents decide which jobs those
 * are, so no wake-up is lost when a worker crashes, or cannot use its own.
 */
export class IdleWorkers {
  readonly #backend: Backend;
  readonly #keys: QueueKeys;
  readonly #onEnd: () => void;
  readonly #ended = new AbortController();
  /** Oldest first, except that `#offer` moves one whose clock is ahead to the end. */
  readonly #waiters: Waiter[] = [];
  readonly #offers: Map<string, Offer>;
  #timer: Stoppable | null = null;

  /**
   * @param offers The recent offers of all queues, oldest first. They outlive the last waiter, so
   * that workers which return one by one, as after a failover, are not all woken for one job.
   * @param onEnd Called when the last waiter has left. The object is then of no further use.
   */
  constructor(
    backend: Backend,
    watches: WatchService,
    keys: QueueKeys,
    offers: Map<string, Offer>,
    onEnd: () => void,
  ) {
    this.#backend = backend;
    this.#keys = keys;
    this.#offers = offers;
    this.#onEnd = onEnd;
    this.#follow(watches).catch((error) => this.#settleAll(error));
  }

  /** Resolves when a job is offered to this caller. */
  wait(skewMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const abort = () => waiter.settle(signal?.reason);
      const waiter: Waiter = {
        skewMs,
        sinceMs: this.#backend.clock.nowMs(),
        settle: (error) => {
          signal?.removeEventListener("abort", abort);
          this.#remove(waiter);
          if (error === undefined) resolve();
          else reject(error);
        },
      };
      signal?.addEventListener("abort", abort);
      this.#waiters.push(waiter);
      this.#check();
    });
  }

  async #follow(watches: WatchService): Promise<void> {
    const keys = this.#keys;
    const startRevision = this.#backend.machine.store.revision + 1;
    const watched = [
      { ...keys.items, startRevision, filters: [WatchFilter.NODELETE] },
      { ...keys.between(".retry"), startRevision, filters: [WatchFilter.NODELETE] },
      { ...keys.between("hands"), startRevision, filters: [WatchFilter.NOPUT] },
    ];
    // A member that is cut off from its leader sees no new job, so its waiters must move to
    // another.
    const context = { ...INTERNAL_CONTEXT, requireLeader: true, signal: this.#ended.signal };
    try {
      for await (const _changes of watchEvents(watches, watched, context)) this.#check();
    } catch (error) {
      if (!(error instanceof RpcError && error.code === GrpcCode.OUT_OF_RANGE)) throw error;
      // The missed changes have been compacted. Each worker reads the queue and waits again.
      this.#settleAll(undefined);
    }
  }

  #check(): void {
    try {
      if (this.#waiters.length > 0) this.#offer();
    } catch (error) {
      this.#settleAll(error);
    }
  }

  #offer(): void {
    const { clock, machine: { store } } = this.#backend;
    const waiters = this.#waiters;
    const atMs = clock.nowMs();
    // A waiter whose clock is behind must not delay the jobs that are due for another.
    const ahead = waiters.reduceRight((a, b) =>
      skewMsOf(b, atMs) > skewMsOf(a, atMs) + OFFER_MS ? b : a
    );
    waiters.push(...waiters.splice(waiters.lastIndexOf(ahead), 1));
    const nowMs = Math.floor(clock.wallMs() + skewMsOf(ahead, atMs));
    const offered = this.#offers;
    for (const [name, offer] of offered) {
      if (atMs - offer.atMs < OFFER_MEMORY_MS) break;
      offered.delete(name);
    }
    let delayMs = Infinity;
    for (const job of this.#availableJobs(nowMs, offered.size + waiters.length)) {
      const name = this.#keys.prefix + job;
      let offer = offered.get(name);
      if (offer === undefined || atMs - offer.atMs >= OFFER_MS) {
        const wokenCount = offer?.wokenCount ?? 0;
        const count = Math.max(1, wokenCount + 1 - SINGLE_OFFERS);
        // The newest waiter probably still has its session. It may also have passed this job by.
        const chosen = offered.delete(name) ? waiters.slice(0, count) : waiters.slice(-1);
        offered.set(name, offer = { atMs, wokenCount: wokenCount + chosen.length });
        for (const waiter of chosen) waiter.settle();
        if (waiters.length === 0) return;
      }
      delayMs = Math.min(delayMs, offer.atMs + OFFER_MS - atMs);
    }
    const dueMs = nextDueMs(store, this.#keys, nowMs);
    if (dueMs > 0) delayMs = Math.min(delayMs, dueMs - nowMs, TIMER_MS_MAX);
    this.#timer?.stop();
    if (delayMs === Infinity) return;
    if (delayMs >= (clock.lazyFromMs ?? Infinity)) {
      const message = "kvorum: a store that hibernates cannot wait for a due time; watch the queue";
      throw new RpcError(GrpcCode.UNIMPLEMENTED, message);
    }
    // Rounding can make the delay 0 ms just before it is time to wake another worker. A minimum
    // delay prevents a busy loop.
    this.#timer = clock.after(Math.max(1, Math.ceil(delayMs)), () => this.#check());
  }

  /** Names each job that a worker could claim, or at least `count` of them. */
  *#availableJobs(nowMs: number, count: number): Generator<string> {
    const [{ store }, keys] = [this.#backend.machine, this.#keys];
    const interrupted = abandonedCount(store, keys);
    for (let left = interrupted; left > 0; left--) yield `interrupted ${left}`;
    if (interrupted === 0 && hasHiddenInterruptedJob(store, keys)) yield "hidden";
    for (const range of [keys.ready, keys.dueBy(nowMs), keys.items]) {
      const { jobs, rest } = windowOf(store, keys, range, Math.max(WINDOW_JOBS_MIN, count));
      for (const { id, modRevision } of jobs) {
        if (!isClaimed(store, keys, id)) yield `${id} ${modRevision}`;
      }
      if (rest !== "none") yield "unseen";
    }
  }

  #settleAll(error: unknown): void {
    while (this.#waiters.length > 0) this.#waiters[this.#waiters.length - 1].settle(error);
  }

  #remove(waiter: Waiter): void {
    this.#waiters.splice(this.#waiters.lastIndexOf(waiter), 1);
    if (this.#waiters.length > 0) return;
    this.#timer?.stop();
    this.#ended.abort();
    this.#onEnd();
  }
}

/** A clock that was far behind may have been corrected, so an old skew delays no job for long. */
function skewMsOf({ skewMs, sinceMs }: Waiter, atMs: number): number {
  return atMs - sinceMs < TIMER_MS_MAX ? skewMs : Math.max(skewMs, -TIMER_MS_MAX);
}
