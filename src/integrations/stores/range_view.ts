/** What the stores of one range show: the stored keys, overlaid with the client's own writes. */
import type { Stoppable } from "../../base/clock.ts";
import type { KvorumClient } from "../../client/client.ts";
import { contains, type Interval, type KeyRange, toInterval } from "../../client/kv/key_range.ts";
import { distinctName, type KeyValue } from "../../client/kv/key_value.ts";
import { type KeysByName, Live } from "../../client/recipes/live/live.ts";
import type { StateChange, StateSnapshot } from "../../client/watch/state_watch.ts";
import { followView } from "./follow_view.ts";
import { type LiveState, loading, type SetState, TaskStore } from "./live_store.ts";
import { inNextTask } from "./next_task.ts";
import type { Receipt } from "./writes/commit.ts";
import { type Basis, basisOf, newerOf } from "./writes/edit.ts";
import { NamespaceWrites } from "./writes/namespace_writes.ts";
import { unstored, type WriteObserver } from "./writes/pending_writes.ts";
import { WriteErrors, type WriteEvent } from "./writes/write_errors.ts";

/** The keys that a range shows. */
export interface RangeKeys {
  /** The view mutates this map. A new `RangeKeys` signals a change without copying the map. */
  readonly keys: KeysByName;
  /** The names of the keys that show a write which the watch has not reported yet. */
  readonly pending: ReadonlySet<string>;
  /** The error of a write that has failed or is overdue. */
  readonly writeError: Error | null;
  /** One more than in the previous `RangeKeys` of the same map. */
  readonly version: number;
  /** The names that may differ from the previous version, or null if any may. */
  readonly changed: readonly string[] | null;
}

/** The keys as the watch has reported them. */
interface StoredKeys {
  readonly keys: KeysByName;
  readonly revision: number;
}

/** The state of a range that has no view yet. */
export const NOT_LOADED: LiveState<RangeKeys> = /* @__PURE__ */ loading({
  keys: new Map(),
  pending: new Set<string>(),
  writeError: null,
  version: 0,
  changed: null,
});

/**
 * Follows a range while it has subscribers. A key shows the first of these that exists:
 *
 * 1. The result of the client's edits that have no response yet.
 * 2. Its last acknowledged write, until the watch has reached that write's revision.
 * 3. The stored value.
 *
 * Subscribers learn of the client's writes at once. They learn of the watch's changes in the next
 * task, so that a burst of revisions costs one render.
 */
export class RangeView implements WriteObserver {
  readonly store: TaskStore<RangeKeys>;
  readonly #client: KvorumClient;
  readonly #interval: Interval;
  readonly #writes: NamespaceWrites;
  /** The keys that may have edits without a response. */
  readonly #edited = new Map<string, Uint8Array>();
  /** The acknowledged writes that the watch has not reached. */
  readonly #receipts = new Map<string, Receipt>();
  readonly #writeErrors: WriteErrors;
  /** Its value is null while the watch is loading or has failed. */
  #stored: LiveState<StoredKeys | null> = loading(null);
  readonly #shown = new Map<string, KeyValue>();
  #published = NOT_LOADED.value;
  /** The names to resolve again before the next notification. */
  readonly #changed = new Set<string>();
  /** Whether all stored keys may have changed. */
  #isReloaded = true;
  #timer: Stoppable | null = null;
  /** Null until the store has started. */
  #set: SetState<RangeKeys> | null = null;

  /** @param onIdle Called when the last subscriber has left. The view is not used again. */
  constructor(client: KvorumClient, range: KeyRange, onIdle: () => void) {
    this.#client = client;
    this.#interval = toInterval(range);
    this.#writes = new NamespaceWrites(client);
    this.#writeErrors = new WriteErrors(client.clock);
    // Safety: this precedes the watch, so a user's writes are gone before the view reports that the
    // user has changed.
    const stopObserving = this.#writes.observe(this);
    this.store = new TaskStore(client.clock, NOT_LOADED.value, (set, signal) => {
      this.#set = set;
      client.status.listeners.add("replaced", this.#onReplaced);
      if (this.#changed.size > 0) this.#publish();
      const open = () => Live.followChanges(client, range, this.#onUpdate, { signal });
      return followView(client, { empty: null, open, set: this.#onStored }, signal);
    }, () => {
      stopObserving();
      client.status.listeners.remove("replaced", this.#onReplaced);
      this.#timer?.stop();
      this.#set = null;
      onIdle();
    });
  }

  onWrite(name: string, key: Uint8Array, event: WriteEvent): void {
    if (!contains(this.#interval, key)) return;
    this.#writeErrors.record(name, event);
    this.#edited.set(name, key);
    this.#changed.add(name);
    this.#publish();
  }

  onProgress(name: string, key: Uint8Array): void {
    if (!contains(this.#interval, key)) return;
    this.#edited.set(name, key);
    this.#changed.add(name);
    this.#publishSoon();
  }

  onReceipt(name: string, receipt: Receipt): void {
    if (!contains(this.#interval, receipt.key)) return;
    // The state of an earlier receipt may hide events that the watch has yet to report.
    const earlier = this.#receipts.get(name);
    if (!receipt.hasEvent && earlier?.modRevision === receipt.modRevision) return;
    this.#receipts.set(name, receipt);
  }

  stateOf(name: string, key: Uint8Array): Basis | null {
    if (!contains(this.#interval, key)) return null;
    const { value: stored } = this.#stored;
    const watched = stored && basisOf(stored.keys.get(name), stored.revision);
    return newerOf(watched, this.#receipts.get(name) ?? null);
  }

  onDiscard(): void {
    this.#writeErrors.clear();
    this.#dropReceipts();
    this.#publish({ isSilent: true });
  }

  /** A restored cluster may never reach the revisions of earlier writes. */
  readonly #onReplaced = () => {
    this.#dropReceipts();
    this.#publishSoon();
  };

  #dropReceipts(): void {
    this.#receipts.clear();
    for (const name of this.#published.pending) this.#changed.add(name);
  }

  readonly #onUpdate = (keys: KeysByName, update: StateSnapshot | StateChange | null) => {
    if (update?.type !== "change") this.#isReloaded = true;
    else for (const { kv } of update.events) this.#changed.add(distinctName(kv));
    return update && { keys, revision: update.revision };
  };

  readonly #onStored: SetState<StoredKeys | null> = (state, options) => {
    this.#isReloaded ||= state.value === null || this.#stored.value === null;
    this.#stored = state;
    if (this.#isReloaded) this.#publish(options);
    else this.#publishSoon();
  };

  #publishSoon(): void {
    if (this.#set !== null) this.#timer ??= inNextTask(this.#client, () => this.#publish());
  }

  #publish(options?: { readonly isSilent: boolean }): void {
    if (this.#set === null) return;
    this.#timer?.stop();
    this.#timer = null;
    for (const [name, receipt] of this.#receipts) {
      if (this.#awaitsWatch(name, receipt)) continue;
      this.#receipts.delete(name);
      this.#changed.add(name);
    }
    if (this.#isReloaded) {
      this.#shown.clear();
      for (const [name, kv] of this.#stored.value?.keys ?? []) this.#shown.set(name, kv);
      for (const name of this.#published.pending) this.#changed.add(name);
    }
    const pending = this.#resolveChanged();
    const changed = this.#isReloaded ? null : [...this.#changed];
    const writeError = this.#writeErrors.shown;
    const version = this.#published.version + 1;
    this.#published = { keys: this.#shown, pending, writeError, version, changed };
    this.#changed.clear();
    this.#isReloaded = false;
    const { isLoading, error } = this.#stored;
    this.#set({ value: this.#published, isLoading, error }, options);
  }

  #awaitsWatch(name: string, { revision, modRevision, hasEvent }: Receipt): boolean {
    const { value: stored, error } = this.#stored;
    if (stored === null) return error === null;
    // If the write changed nothing, only the event of an earlier one may still be on its way.
    const differs = (stored.keys.get(name)?.modRevision ?? 0) !== modRevision;
    return stored.revision < revision && (hasEvent || differs);
  }

  /** Updates `#shown`. Returns the pending names, as the same set unless they have changed. */
  #resolveChanged(): ReadonlySet<string> {
    const before = this.#published.pending;
    let after: Set<string> | null = null;
    for (const name of this.#changed) {
      const key = this.#edited.get(name);
      const edited = key && this.#writes.latest(key);
      if (edited === undefined) this.#edited.delete(name);
      this.#writeErrors.setOverdue(name, edited?.overdueError ?? null);
      const write = edited ?? this.#receipts.get(name);
      const kv = write
        ? write.value && unstored(write.key, write.value)
        : this.#stored.value?.keys.get(name);
      if (kv) this.#shown.set(name, kv);
      else this.#shown.delete(name);
      if (before.has(name) === (write !== undefined)) continue;
      after ??= new Set(before);
      if (write) after.add(name);
      else after.delete(name);
    }
    return after ?? before;
  }
}
