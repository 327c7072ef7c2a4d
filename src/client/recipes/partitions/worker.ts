/**
 * One call of `ownPartitions`. In each of its sessions, it follows the group's keys with one watch,
 * and starts or stops tasks until it owns its share.
 *
 * A task claims a partition, runs the function once, releases the partition, and pauses. Each run
 * thus has a new fencing token, which shuts out the late writes of the run before it.
 */
import { backoffMs } from "../../../base/backoff.ts";
import type { Stoppable } from "../../../base/clock.ts";
import { handOut } from "../../../platform/options.ts";
import { pause, retrying } from "../../../platform/wait.ts";
import { warnOnce } from "../../../platform/warnings.ts";
import {
  isAbortOf,
  isReasonOf,
  type LinkedSignal,
  linkSignals,
  NO_REASON,
  withSignals,
} from "../../calls/signals.ts";
import type { KvorumClient } from "../../client.ts";
import { SESSION_RETRY_MS } from "../../limits.ts";
import { Live } from "../live/live.ts";
import { checkEntry, entryDeletedError, fenceOf, type HeldEntry } from "../locks/entry_check.ts";
import { isStoreFull } from "../server_errors.ts";
import { type Fenced, type HoldOptions, isTransient, runInSessions } from "../sessions/hold.ts";
import { untilMayHold } from "../sessions/hold_off.ts";
import { type Session, SessionLostError } from "../sessions/session.ts";
import { aborted } from "../wait.ts";
import { assignmentOf } from "./assignment.ts";
import { Entries, type Group } from "./entries.ts";
import { rootOf, Roster } from "./roster.ts";
import { Waves } from "./waves.ts";

/** The pause before a worker claims the same partition again. It grows with each failure. */
const RERUN = { minMs: 250, maxMs: 10_000 };
/** How long a wave of started functions has to send its first requests. */
const START_WAVE_MS = 1;
/** How long a wave of stopped functions has to end, before the worker checks the link instead. */
const STOP_WAVE_MS = 1_000;

/** The argument of the function that runs for one partition. */
export interface Owned extends Fenced {
  /** The partition's number, from 0 to `count - 1`. */
  readonly partition: number;
  /**
   * Aborts when the partition must move, when it is lost, or when the worker stops. Unless it is
   * lost, `fence` holds until the function ends.
   */
  readonly signal: AbortSignal;
}

/** The caller's functions. */
export interface Handlers {
  run(owned: Owned): void | Promise<void>;
  onError(error: unknown, owned: Owned): void | Promise<void>;
}

/** The worker's state in one session. */
interface Term {
  readonly session: Session;
  readonly entries: Entries;
  readonly roster: Roster;
  /** Aborts when all functions must end. They are stopped in waves. */
  readonly draining: AbortSignal;
  /** Aborts when all functions must end at once: the session is lost, or the client closes. */
  readonly halted: AbortSignal;
  /** Aborts when the session ends, which releases its remaining entries. */
  readonly over: AbortSignal;
  /** The runs of the function that have not ended. */
  readonly runs: Set<Promise<void>>;
  readonly starts: Waves;
  readonly stops: Waves;
}

/** The work on one partition. */
interface Task {
  /** Aborts when the task must end. It then no longer counts toward the worker's share. */
  readonly stop: LinkedSignal;
  /** Set once its claim has succeeded. */
  token: number | null;
  /** Set once its function has started. */
  run: Promise<void> | null;
  /** Whether its hand-over has begun. It may still run, but does not count toward the share. */
  isMoving: boolean;
}

/** Owns a share of a group's partitions. */
export class PartitionWorker {
  readonly #client: KvorumClient;
  readonly #group: Group;
  readonly #handlers: Handlers;
  readonly #stop = linkSignals();
  /** Safety: a task outlasts its session until its function ends, so no partition runs twice. */
  readonly #tasks = new Map<number, Task>();
  readonly #taskEnds = new Set<Promise<void>>();
  /** How many tasks of each partition have failed in a row. */
  readonly #failureCounts = new Map<number, number>();
  #term: Term | null = null;
  #rebalanceTimer: Stoppable | null = null;
  #hasJoined = false;
  #failure: { readonly error: unknown } | null = null;

  constructor(client: KvorumClient, group: Group, handlers: Handlers) {
    this.#client = client;
    this.#group = group;
    this.#handlers = handlers;
  }

  /** Works until the signal aborts or the client closes, and every function has ended. */
  async run({ ttlSeconds, signal }: Omit<HoldOptions, "deadlineMs">): Promise<void> {
    const { clock, prng } = this.#client;
    await withSignals([signal, this.#stop.signal], async (signal) => {
      const options = { signal, ...ttlSeconds !== undefined && { ttlSeconds } };
      const serve = () =>
        runInSessions(this.#client, options, (...args) => this.#serve(...args), {
          functionsEnded: () => Promise.all(this.#taskEnds),
          warnsAs: "ownPartitions",
        });
      await retrying(serve, async (error, retries) => {
        if (!this.#hasJoined || !isStoreFull(error)) throw error;
        warnOfFullStore();
        await pause(clock, backoffMs(RERUN, retries, prng), signal);
      }).catch((error) => this.#fail(error));
    });
    await Promise.all(this.#taskEnds);
    this.#rebalanceTimer?.stop();
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** Drains the worker, whose call then rejects. */
  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#stop.abort();
  }

  async #serve(session: Session, signal: AbortSignal): Promise<void> {
    const entries = new Entries(session, this.#group);
    await entries.join(signal);
    this.#hasJoined = true;
    const draining = linkSignals(signal);
    const { clock, shutdown } = this.#client;
    const halted = linkSignals(session.retain(), shutdown.signal);
    const over = linkSignals(session.lost);
    const persist = (call: () => Promise<void>): Promise<unknown> =>
      this.#persist(term, call)
        .catch((error) => isAbortOf(error, over.signal) || this.#fail(error));
    const roundTrip = () => persist(() => entries.roundTrip(over.signal));
    const term: Term = this.#term = {
      session,
      entries,
      roster: new Roster(this.#group.name),
      draining: draining.signal,
      halted: halted.signal,
      over: over.signal,
      runs: new Set(),
      starts: new Waves(clock, START_WAVE_MS, roundTrip),
      stops: new Waves(clock, STOP_WAVE_MS, roundTrip),
    };
    draining.signal.addEventListener("abort", () => {
      for (const task of this.#tasks.values()) handOver(term, task, draining.signal.reason);
    });
    try {
      await this.#follow(term);
    } catch (error) {
      draining.abort(error);
      throw error;
    } finally {
      this.#term = null;
      // The others take each partition as soon as its function has ended.
      const leaving = persist(() => entries.leave(over.signal));
      // Safety: ending the session would admit the next owners beside the running functions.
      await Promise.race([Promise.all(term.runs), aborted(over.signal)]);
      over.abort(NO_REASON);
      for (const linked of [draining, halted, over]) linked.release();
      await leaving;
    }
  }

  /** Rebalances after each change, and lists the worker again if its key is deleted. */
  async #follow({ session, entries, roster, draining: signal }: Term): Promise<never> {
    const range = { prefix: rootOf(this.#group.name) };
    const view = await Live.followChanges(this.#client, range, (_keys, update) => {
      roster.apply(update);
      this.#scheduleRebalance();
      return roster.workers.includes(session.lease);
    }, { signal });
    try {
      for (;;) {
        await view.until((isListed) => !isListed, { signal });
        await entries.join(signal).catch((error) => {
          if (error instanceof SessionLostError || !isPassing(error, signal)) throw error;
        });
        await pause(this.#client.clock, SESSION_RETRY_MS, signal);
        signal.throwIfAborted();
      }
    } finally {
      view.close();
    }
  }

  /** Why a timer: a rebalance scans all tasks, and thousands can end in one turn of timers. */
  #scheduleRebalance(): void {
    if (this.#term === null) return;
    this.#rebalanceTimer ??= this.#client.clock.after(0, () => {
      this.#rebalanceTimer = null;
      try {
        if (this.#term?.draining.aborted === false) this.#rebalance(this.#term);
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  #rebalance(term: Term): void {
    const { roster, session: { lease } } = term;
    const active: Task[] = [];
    for (const [partition, task] of this.#tasks) {
      const { stop, token } = task;
      if (stop.signal.aborted) continue;
      const isSeen = token !== null && roster.revision >= token;
      if (isSeen && roster.owners.get(partition)?.token !== token) stop.abort(entryDeletedError());
      else if (!task.isMoving) active.push(task);
    }
    // A claim whose outcome was unknown has left an entry without a task.
    for (const partition of roster.partitionsOf(lease)) {
      if (this.#tasks.has(partition)) continue;
      const entry = roster.owners.get(partition)!;
      this.#start(term, partition, () => this.#release(term, entry)).stop.abort(NO_REASON);
    }
    const assignment = assignmentOf(roster, lease);
    if (assignment === null) return;
    const { share, toClaim } = assignment;
    // The newest tasks give way, because they have the least state to move.
    for (const task of active.slice(share)) {
      handOver(term, task, new DOMException("The partition moves to another worker", "AbortError"));
    }
    const claimable = toClaim.filter((partition) => !this.#tasks.has(partition));
    for (const partition of claimable.slice(0, Math.max(0, share - active.length))) {
      this.#start(term, partition, (task) => this.#own(term, partition, task));
    }
  }

  /** Starts a task. Its pause at the end also gives the view time to show its release. */
  #start(term: Term, partition: number, work: (task: Task) => Promise<void>): Task {
    const { clock, prng } = this.#client;
    const task: Task = { stop: linkSignals(term.halted), token: null, run: null, isMoving: false };
    this.#tasks.set(partition, task);
    const ended = work(task).catch((error) => {
      if (isAbortOf(error, term.over)) return;
      if (isStoreFull(error)) this.#countFailure(partition);
      if (!isPassing(error, task.stop.signal)) this.#fail(error);
    }).then(async () => {
      task.stop.abort(NO_REASON);
      task.stop.release();
      this.#scheduleRebalance();
      const retries = Math.max(0, (this.#failureCounts.get(partition) ?? 0) - 1);
      await withSignals([term.draining], (it) => pause(clock, backoffMs(RERUN, retries, prng), it));
      this.#tasks.delete(partition);
      this.#taskEnds.delete(ended);
      this.#scheduleRebalance();
    });
    this.#taskEnds.add(ended);
    return task;
  }

  async #own(term: Term, partition: number, task: Task): Promise<void> {
    const { session, entries, runs } = term;
    await untilMayHold(session, task.stop.signal);
    const entry = await entries.claim(partition, term.over);
    if (entry === null) return;
    task.token = entry.token;
    this.#scheduleRebalance();
    // The view usually reports a delete sooner, but a watch can stall while renewals succeed.
    const check = checkEntry(session, entry, { interrupts: false });
    check.lost.addEventListener("abort", () => task.stop.abort(check.lost.reason));
    await term.starts.run(task.stop.signal, async () => {
      // Safety: the process may have been suspended since the claim. A response may also have
      // reported a failover, after which an earlier owner may still run.
      const mayRun = !check.lost.aborted && session.isLive && session.holdOffMs === 0;
      if (!mayRun) return;
      const run = task.run = this.#runOnce(partition, entry, task.stop);
      runs.add(run);
      await run;
      runs.delete(run);
    });
    check.stop();
    await this.#release(term, entry);
  }

  /** Calls the function, and reports its error. Never rejects. */
  async #runOnce(
    partition: number,
    entry: HeldEntry,
    stop: LinkedSignal,
  ): Promise<void> {
    const { clock } = this.#client;
    const { run, onError } = this.#handlers;
    const { key, token } = entry;
    const { signal } = stop;
    const owned = handOut({ partition, signal, token, key, fence: fenceOf(entry) });
    const startMs = clock.nowMs();
    try {
      await run(owned);
    } catch (error) {
      try {
        // A last checkpoint follows the abort, so an error that only sounds like one is a failure.
        if (!isReasonOf(error, signal)) await onError(error, owned);
      } catch (thrown) {
        this.#fail(thrown);
      }
    }
    const wasHealthy = signal.aborted || clock.nowMs() - startMs >= RERUN.maxMs;
    if (wasHealthy) this.#failureCounts.delete(partition);
    else this.#countFailure(partition);
    stop.abort(NO_REASON);
  }

  #countFailure(partition: number): void {
    this.#failureCounts.set(partition, (this.#failureCounts.get(partition) ?? 0) + 1);
  }

  #release(term: Term, entry: HeldEntry): Promise<void> {
    return this.#persist(term, () => term.entries.release(entry, term.over));
  }

  /** Repeats an idempotent call through an outage, until the session ends. */
  #persist({ over }: Term, call: () => Promise<void>): Promise<void> {
    return retrying(call, async (error) => {
      over.throwIfAborted();
      if (!isPassing(error, over)) throw error;
      await withSignals([over], (ended) => pause(this.#client.clock, SESSION_RETRY_MS, ended));
    });
  }
}

/** Stops a task. If its function runs, that waits for its turn to write a last checkpoint. */
function handOver({ stops }: Term, task: Task, reason: unknown): void {
  const { stop, run, isMoving } = task;
  if (isMoving) return;
  task.isMoving = true;
  if (run === null) return stop.abort(reason);
  stops.run(stop.signal, () => {
    stop.abort(reason);
    return run;
  });
}

/** Whether a worker outlasts an error. If a full store ended it, every worker would end in turn. */
function isPassing(error: unknown, ended: AbortSignal): boolean {
  if (!isStoreFull(error)) return isTransient(error, ended);
  warnOfFullStore();
  return true;
}

function warnOfFullStore(): void {
  warnOnce("the store is full, so free partitions have no owner until it has room");
}
