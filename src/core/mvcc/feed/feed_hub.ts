/**
 * Change feeds for read replicas. {@linkcode FeedHub} gives each replica a `FeedCursor`. Cursors
 * with the same keys share a `FeedGroup`, which reads and encodes each change once.
 *
 * @module
 */
import { compareBytes, latin1 } from "../../../base/bytes.ts";
import type { StepBudget } from "../../../base/step_budget.ts";
import { FeedCursor } from "./feed_cursor.ts";
import { FeedGroup } from "./feed_group.ts";
import { FeedMessage } from "./feed_message.ts";
import { StepCache } from "./feed_steps.ts";
import { IntervalTree } from "../watch/interval_tree.ts";
import type { KeyInterval } from "../key_interval.ts";
import type { KeySet } from "../key_set.ts";
import type { StoreListener } from "../store.ts";
import type { StoreView } from "../store_view.ts";

/** Budget units for waking one cursor. */
const WAKE_UNITS = 10;
/** The budget for reading ahead just before a compaction. */
const COMPACTION_UNITS = 100_000;

/** The target size of a message, small enough not to delay other messages for long. */
const MESSAGE_BYTES = 65_536;

/** The size limits of a hub. */
interface FeedLimits {
  /** The size of the cache of encoded steps. */
  readonly stepsBytesMax?: number;
  readonly messageBytes?: number;
  /**
   * The store's history is complete only after this revision. A read replica's store starts from a
   * copy of the live keys, so it lacks earlier deletes.
   */
  readonly knownAfter?: number;
}

/** A store that accepts commit listeners. */
export interface ObservableStore extends StoreView {
  listeners: readonly StoreListener[];
  feedCount: number;
}

type Group = FeedGroup<FeedCursor>;

/**
 * Delivers a store's changes to read replicas. A commit only marks the affected groups; `deliver`
 * does the reading later. The hub listens to the store only while it has cursors.
 */
export class FeedHub implements StoreListener {
  readonly store: ObservableStore;
  readonly #steps: StepCache;
  readonly #messageBytes: number;
  readonly #knownAfter: number;
  readonly #groups = new Map<string, Group>();
  readonly #byKey = new IntervalTree<readonly Group[]>();
  /** Groups with changes whose cursors have not been woken yet. */
  readonly #changed = new Set<Group>();
  /** Cursors to wake. */
  readonly #due: FeedCursor[] = [];
  /** Called when there is work for `deliver`, possibly during a commit. */
  readonly #onDue: () => void;
  #mark: FeedMessage | null = null;
  /** The number of times that the cluster has confirmed that the store is up to date. */
  markNumber = 0;
  cursorCount = 0;
  /** The total number of key intervals in all groups. */
  intervalCount = 0;

  /**
   * @param onDue Called when {@linkcode FeedHub.deliver} should be called until it returns true.
   */
  constructor(
    store: ObservableStore,
    onDue: () => void,
    { stepsBytesMax, messageBytes = MESSAGE_BYTES, knownAfter = 0 }: FeedLimits = {},
  ) {
    this.#messageBytes = messageBytes;
    this.#knownAfter = knownAfter;
    this.store = store;
    this.#onDue = onDue;
    this.#steps = new StepCache(stepsBytesMax ?? store.parts.bounds.feedCacheBytes);
  }

  /** The size of the cached steps. */
  get keptBytes(): number {
    return this.#steps.byteCount;
  }

  /**
   * Opens a feed of `keys`. It resumes after `afterRevision` if that history is still available,
   * and otherwise starts after the current revision. The cursor's `revision` shows which.
   *
   * @param onReady Called when `take` may have a response after it returned null.
   */
  open(keys: KeySet, afterRevision: number, onReady: () => void): FeedCursor {
    this.store.feedCount++;
    if (this.cursorCount++ === 0) this.store.listeners = [...this.store.listeners, this];
    this.store.onObserversChanged?.();
    const group = this.#groupOf(keys);
    group.cursorCount++;
    const newest = this.store.revision;
    const isPast = afterRevision > 0 && afterRevision < newest;
    const past = isPast ? group.positionAfter(afterRevision) : null;
    const resumes = past !== null && !group.isCompacted(past);
    const place = resumes ? past : group.positionAfter(newest);
    return new FeedCursor(this, group, place, resumes ? afterRevision : newest, onReady);
  }

  #groupOf(keys: KeySet): Group {
    const name = nameOf(keys);
    let group = this.#groups.get(name);
    if (group !== undefined) return group;
    this.#groups.set(
      name,
      group = new FeedGroup(keys, this.store, this.#steps, this.#messageBytes, this.#knownAfter),
    );
    this.intervalCount += keys.intervals.length;
    for (const interval of keys.intervals) {
      this.#byKey.set(interval, [...this.#byKey.get(interval) ?? [], group]);
    }
    return group;
  }

  /** Releases a closed cursor's share of its group. */
  forget(group: Group): void {
    if (--group.cursorCount === 0) this.#dropGroup(group);
    this.store.feedCount--;
    if (--this.cursorCount > 0) return;
    this.store.listeners = this.store.listeners.filter((listener) => listener !== this);
    this.store.onObserversChanged?.();
    this.#steps.clear();
  }

  #dropGroup(group: Group): void {
    this.#groups.delete(nameOf(group.keys));
    this.#changed.delete(group);
    this.intervalCount -= group.keys.intervals.length;
    for (const interval of group.keys.intervals) {
      const others = this.#byKey.get(interval)?.filter((other) => other !== group) ?? [];
      if (others.length > 0) this.#byKey.set(interval, others);
      else this.#byKey.delete(interval);
    }
  }

  /** Marks the groups whose keys a commit changed. */
  onCommit(revision: number, changes: number): void {
    const { log } = this.store;
    if (changes === 1) {
      const { tail } = log;
      this.#match(tail.key(tail.offsetAt(tail.count - 1)), revision);
      return;
    }
    // Why: a large deletion is in key order. After one key has been matched, later keys can find
    // another group only from the next interval's start on, so most keys need no search.
    let matched: KeyInterval | null = null;
    for (const reader = log.readFrom(revision); reader.next();) {
      const key = reader.segment.key(reader.offset);
      if (matched !== null && contains(matched, key)) continue;
      this.#match(key, revision);
      matched = { start: key, end: this.#byKey.startAfter(key) };
    }
  }

  #match(key: Uint8Array, revision: number): void {
    this.#byKey.stab(key, (groups) => {
      for (const group of groups) this.#noteChange(group, revision);
    });
  }

  #noteChange(group: Group, revision: number): void {
    if (!group.noteChange(revision)) return;
    this.#changed.add(group);
    this.#onDue();
  }

  /**
   * Reads ahead, within a fixed budget, so that the compaction does not cut off cursors that were
   * up to date.
   */
  onCompact(): void {
    const budget = { units: COMPACTION_UNITS };
    for (const group of this.#groups.values()) group.readAhead(budget);
  }

  /** Makes every group read the changes that the snapshot brought. */
  onRestore(revisionBefore: number): void {
    for (const group of this.#groups.values()) this.#noteChange(group, revisionBefore + 1);
  }

  /**
   * Sends every cursor a progress mark, after the cluster has confirmed that the store is up to
   * date.
   */
  confirm(): void {
    this.markNumber++;
    for (const group of this.#groups.values()) this.#wakeAll(group);
    this.#onDue();
  }

  /** Schedules a cursor to be woken. */
  wake(cursor: FeedCursor): void {
    this.#due.push(cursor);
    this.#onDue();
  }

  #wakeAll({ idle }: Group): void {
    for (const cursor of idle) this.#due.push(cursor);
    idle.clear();
  }

  /**
   * Reads new changes and wakes their cursors, within the budget. Returns whether all work is done.
   */
  deliver(budget: StepBudget): boolean {
    if (!this.#wakeDue(budget)) return false;
    for (const group of this.#changed) {
      this.#changed.delete(group);
      try {
        group.readAhead(budget);
      } catch (error) {
        // A cursor that needs the unreadable page gets this error from `take`. Other groups
        // continue.
        if (!this.store.parts.isReadFailure(error)) throw error;
      }
      this.#wakeAll(group);
      if (!this.#wakeDue(budget)) return false;
    }
    return true;
  }

  #wakeDue(budget: StepBudget): boolean {
    while (budget.units > 0) {
      const cursor = this.#due.pop();
      if (cursor === undefined) return true;
      budget.units -= WAKE_UNITS;
      cursor.wake();
    }
    return this.#due.length === 0;
  }

  /**
   * The progress mark: a message with the store's revision and no events, shared by all cursors.
   */
  get mark(): FeedMessage {
    const { revision } = this.store;
    if (this.#mark?.revision !== revision) this.#mark = new FeedMessage(revision, []);
    return this.#mark;
  }
}

function contains({ start, end }: KeyInterval, key: Uint8Array): boolean {
  return compareBytes(start, key) <= 0 && (end === null || compareBytes(key, end) < 0);
}

/** A map key that is equal for equal key sets. */
function nameOf({ intervals }: KeySet): string {
  return JSON.stringify(intervals.map(({ start, end }) => [latin1(start), end && latin1(end)]));
}
