/** The edits of one key that have no result yet. */
import { backoffMs } from "../../../base/backoff.ts";
import { pause } from "../../../platform/wait.ts";
import { behindFence } from "../../calls/fence.ts";
import { withSignals } from "../../calls/signals.ts";
import type { KvorumClient } from "../../client.ts";
import { isOffline, KvorumError, OutcomeUnknownError } from "../../errors.ts";
import { commit, type Receipt } from "./commit.ts";
import {
  applyEdits,
  type Basis,
  basisOf,
  type Edit,
  isUpdate,
  newerOf,
  type Value,
} from "./edit.ts";
import type { Turns } from "./turns.ts";

/** Short, because a retry must fit into the gap that another user leaves. */
const RETRY = { minMs: 10, maxMs: 100 };

/** What a line needs from its client. */
export interface LineContext {
  readonly client: KvorumClient;
  readonly key: Uint8Array;
  readonly name: string;
  readonly turns: Turns;
  /** Aborts when the user is gone. */
  readonly signal: AbortSignal;
  /** The most recent state of the key that a view knows. */
  knownState(): Basis | null;
  /** The server has confirmed this state. */
  onReceipt(receipt: Receipt): void;
  /** An attempt has ended, so `value` and `isEmpty` may have changed. */
  onProgress(error: Error | null): void;
}

interface PendingEdit extends Edit {
  /** The end of the direct writes that precede it, until they have ended. */
  after: Promise<unknown> | null;
  /** After this time it gets no further attempt. Null until its first one. */
  deadlineAtMs: number | null;
  readonly result: Promise<boolean>;
  readonly resolve: (isStored: boolean | Promise<boolean>) => void;
}

/** Stores a key's edits in order, with one transaction in flight. */
export class WriteLine {
  readonly #context: LineContext;
  readonly #edits: PendingEdit[] = [];
  /** Invariant: this state includes none of `#edits`. */
  #basis: Basis | null = null;
  /** The result of the first `count` edits on the basis, or null if that must be computed. */
  #shown: { readonly value: Value; readonly count: number } | null = null;
  #isInFlight = false;
  /** Ends the current wait or attempt, because its edits have been withdrawn. */
  #withdrawal = new AbortController();
  /** The attempts since the last one that gave edits their result. */
  #retries = 0;

  constructor(context: LineContext) {
    this.#context = context;
  }

  /** Whether every edit has its result. An empty line is not used again. */
  get isEmpty(): boolean {
    return this.#edits.length === 0;
  }

  /** The value after all edits. Null also while updates wait for the key to load. */
  value(): Value {
    if (this.#edits.every(isUpdate) && this.#rebase() === null) return null;
    const from = this.#shown ?? { value: this.#basis?.value ?? null, count: 0 };
    const { value } = applyEdits(from.value, this.#edits.slice(from.count));
    this.#shown = { value, count: this.#edits.length };
    return value;
  }

  /**
   * Appends an edit, which is not sent before `after` has resolved.
   * @returns whether the edit, or a later one that replaces it, was stored
   */
  add(edit: Edit, after: Promise<unknown> | null): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const pending: PendingEdit = { ...edit, after, deadlineAtMs: null, result: promise, resolve };
    after?.then(() => pending.after = null);
    if (this.#edits.push(pending) === 1) this.#run();
    return promise;
  }

  /**
   * Removes the edits up to the one whose result is `last`, and cancels their attempt.
   * @param toResult Returns their result. It is not called if all of them have ended.
   */
  withdrawThrough(last: Promise<boolean> | null, toResult: () => Promise<boolean>): void {
    const count = this.#edits.findIndex(({ result }) => result === last) + 1;
    if (count === 0) return;
    const result = toResult();
    for (const edit of this.#edits.splice(0, count)) edit.resolve(result);
    this.#shown = null;
    this.#retries = 0;
    this.#withdrawal.abort();
    this.#withdrawal = new AbortController();
    this.#context.onProgress(null);
  }

  /** Adopts the views' state of the key, if that is newer. */
  #rebase(): Basis | null {
    // Safety: a watch can report a write before its response, and its edits would then show twice.
    if (this.#isInFlight) return this.#basis;
    const basis = newerOf(this.#basis, this.#context.knownState());
    if (basis?.modRevision !== this.#basis?.modRevision) this.#shown = null;
    return this.#basis = basis;
  }

  async #run(): Promise<void> {
    const { client, onProgress } = this.#context;
    while (!this.isEmpty) {
      const { signal: withdrawn } = this.#withdrawal;
      // This also lets the edits of one event share a transaction.
      await this.#edits[0].after;
      const waitMs = this.#waitMs();
      if (waitMs > 0) await this.#pause(waitMs);
      if (withdrawn.aborted) continue;
      const batch = this.#nextBatch();
      for (const edit of batch) edit.deadlineAtMs ??= client.clock.nowMs() + client.deadlineMs;
      let finish: () => Error | null;
      try {
        finish = await withSignals(
          [this.#context.signal, withdrawn],
          (signal) => behindFence(client, () => this.#attempt(batch, signal)),
        );
      } catch (error) {
        // Safety: after an unknown outcome, another attempt could apply an update twice.
        finish = () => wasNotSent(error) ? this.#retry(error) : this.#fail(batch.length, error);
      }
      this.#isInFlight = false;
      this.#shown = null;
      if (!withdrawn.aborted) onProgress(finish());
    }
  }

  #waitMs(): number {
    const { client, turns, name } = this.#context;
    if (this.#retries > 0) return backoffMs(RETRY, this.#retries - 1, client.prng);
    const competes = this.#edits.every((edit) => isUpdate(edit) && edit.lock === null);
    return competes ? turns.waitMs(name) : 0;
  }

  /** A client that closes has no time for a pause. */
  #pause(durationMs: number): Promise<void> {
    const { client: { clock, shutdown }, signal } = this.#context;
    return withSignals(
      [signal, shutdown.signal, this.#withdrawal.signal],
      (ended) => pause(clock, durationMs, ended),
    );
  }

  /** The first edits that can share a transaction, which takes the lock of the last one. */
  #nextBatch(): PendingEdit[] {
    let hasUpdate = false;
    const end = this.#edits.findIndex((edit, at) => {
      hasUpdate ||= isUpdate(edit);
      if (at === 0) return false;
      return edit.after !== null || hasUpdate && !hasSameLock(edit, this.#edits[at - 1]);
    });
    return this.#edits.slice(0, end < 0 ? undefined : end);
  }

  /**
   * Sends a batch. Returns a function that applies the response to the line, and returns the error
   * to show. The caller runs it in one step with the report, so no view sees half of the change.
   */
  async #attempt(batch: readonly PendingEdit[], signal: AbortSignal): Promise<() => Error | null> {
    const { client, key, name, turns, onReceipt } = this.#context;
    const needsBasis = batch.every(isUpdate);
    const basis = needsBasis ? this.#rebase() : null;
    if (needsBasis && basis === null) {
      const { kvs, revision } = await client.range(key, { signal });
      this.#basis = basisOf(kvs[0], revision);
      return () => null;
    }
    const { value, skipped } = applyEdits(basis?.value ?? null, batch);
    const isEmpty = skipped.size === batch.length;
    const { lock } = batch[batch.length - 1];
    this.#isInFlight = true;
    const startMs = client.clock.nowMs();
    const receipt = await commit(client, { key, value, basis, isEmpty, lock }, signal);
    return () => {
      this.#basis = receipt;
      if (receipt.isConflict) return this.#retry(conflictError());
      if (basis !== null) {
        turns.record(name, {
          previous: basis.modRevision,
          revision: receipt.modRevision,
          hadConflict: this.#retries > 0,
          tookMs: client.clock.nowMs() - startMs,
        });
      }
      this.#retries = 0;
      for (const edit of this.#edits.splice(0, batch.length)) edit.resolve(!skipped.has(edit));
      onReceipt(receipt);
      return [...skipped.values()].findLast((error) => error !== null) ?? null;
    };
  }

  /** Follows an attempt without an effect. Only the edits that are past their deadline fail. */
  #retry(error: KvorumError): Error | null {
    const nowMs = this.#context.client.clock.nowMs();
    const late = this.#edits.filter(({ deadlineAtMs }) => (deadlineAtMs ?? Infinity) <= nowMs);
    this.#retries++;
    return late.length === 0 ? null : this.#fail(late.length, error);
  }

  /** Fails the first edits. Returns their error, unless a later value replaces them anyway. */
  #fail(count: number, error: unknown): Error | null {
    this.#retries = 0;
    for (const edit of this.#edits.splice(0, count)) edit.resolve(false);
    return this.#edits.every(isUpdate) ? error as Error : null;
  }
}

function hasSameLock({ lock: a }: Edit, { lock: b }: Edit): boolean {
  return a?.key === b?.key && a?.token === b?.token;
}

/** A browser replica without a connection rejects a write promptly, instead of at its deadline. */
function wasNotSent(error: unknown): error is KvorumError {
  return error instanceof KvorumError && isOffline(error) &&
    !(error instanceof OutcomeUnknownError);
}

function conflictError(): KvorumError {
  const message =
    "the update was not stored: another write changed its key, and the deadline has passed";
  return new KvorumError("ABORTED", message, { retryable: true });
}
