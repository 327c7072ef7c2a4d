/** The model of a store: the state of its keys at each revision, rebuilt from a watch. */
import { partitionPoint } from "../../base/binary_search.ts";
import { getOrInsert } from "../../base/maps.ts";
import type { KeyValue, RangeResult, WatchBatch } from "../../client/mod.ts";

/** A key as one revision left it. */
export interface Version {
  readonly key: string;
  /** Null if the revision deleted the key. */
  readonly value: string | null;
  readonly modRevision: number;
  readonly createRevision: number;
  /** The number of writes since the key was created. */
  readonly version: number;
  readonly isLeased: boolean;
}

/** One watch event. */
export interface Change extends Version {
  /** The revision of the version that it replaced, if the event names one. */
  readonly previousRevision: number | null;
}

/** The events of one revision. */
export interface Batch {
  readonly revision: number;
  readonly changes: readonly Change[];
  /** When the watcher received them, by the client's monotonic clock. */
  readonly receivedMs: number;
}

/** Copies a key out of a response, whose buffer must not be kept. */
export function versionOf(kv: KeyValue): Version {
  const { name: key, modRevision, createRevision, version } = kv;
  return { key, value: kv.text(), modRevision, createRevision, version, isLeased: kv.lease !== 0n };
}

/** Describes a key's state. Equal states have equal descriptions. */
export function describeKey(key: string, state: Version | null): string {
  if (state === null || state.value === null) return `no ${key}`;
  return `${key} = "${state.value}" (revision ${state.modRevision}, version ${state.version})`;
}

/** Describes the events of a revision. */
export function describeChanges(batch: Batch | undefined): string {
  const describe = (change: Change) =>
    change.value === null ? `delete ${change.key}` : describeKey(change.key, change);
  return batch?.changes.map(describe).join(", ") ?? "no event";
}

/** One read of all keys, and every batch that a watch has delivered since. */
export class History {
  /** The revision of the read. */
  readonly firstRevision: number;
  /** The keys at `firstRevision`. */
  readonly initial: readonly Version[];
  /** In the order of delivery. */
  readonly batches: Batch[] = [];
  readonly #batchesByRevision = new Map<number, Batch>();
  readonly #versionsByKey = new Map<string, Version[]>();

  constructor({ revision, kvs }: RangeResult) {
    this.firstRevision = revision;
    this.initial = kvs.map(versionOf);
    for (const version of this.initial) this.#versionsByKey.set(version.key, [version]);
  }

  /** The last revision whose state is known. */
  get lastRevision(): number {
    return this.batches.at(-1)?.revision ?? this.firstRevision;
  }

  /** Adds the next batch of the watch. */
  append({ revision, events }: WatchBatch, receivedMs: number): Batch {
    for (const { type, previous } of events) {
      if (type === "delete" && previous !== null) this.#addIfLeftOut(previous);
    }
    const changes = events.map(({ type, kv, previous }) => ({
      ...versionOf(kv),
      ...type === "delete" && { value: null },
      previousRevision: previous?.modRevision ?? null,
    }));
    const batch = { revision, changes, receivedMs };
    this.batches.push(batch);
    this.#batchesByRevision.set(revision, batch);
    for (const change of changes) {
      getOrInsert(this.#versionsByKey, change.key, () => []).push(change);
    }
    return batch;
  }

  /** Whether the state at a revision is known. */
  hasStateAt(revision: number): boolean {
    return this.firstRevision <= revision && revision <= this.lastRevision;
  }

  /** Whether the watch must have delivered the events of a revision. */
  hasEventsOf(revision: number): boolean {
    return this.firstRevision < revision && revision <= this.lastRevision;
  }

  /** The events of a revision, if it changed a watched key. */
  batchAt(revision: number): Batch | undefined {
    return this.#batchesByRevision.get(revision);
  }

  /** Every key that it has seen. */
  keys(): Iterable<string> {
    return this.#versionsByKey.keys();
  }

  /** A key at a revision, or null if it did not exist then. */
  keyAt(key: string, revision: number): Version | null {
    const versions = this.#versionsByKey.get(key) ?? [];
    const count = partitionPoint(versions.length, (i) => versions[i].modRevision <= revision);
    return count === 0 || versions[count - 1].value === null ? null : versions[count - 1];
  }

  /**
   * While a database rejects writes, a read leaves out expired keys whose deletion is yet to come.
   */
  #addIfLeftOut(kv: KeyValue): void {
    const wasReadable = kv.modRevision <= this.firstRevision;
    if (kv.lease === 0n || !wasReadable || this.#versionsByKey.has(kv.name)) return;
    this.#versionsByKey.set(kv.name, [versionOf(kv)]);
  }
}
