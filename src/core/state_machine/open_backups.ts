/** Bounds the memory that slow backups keep after compaction has discarded it from the store. */
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { MvccStore } from "../mvcc/store.ts";

/** The memory that a process has left beside its store. */
export interface SpareMemory {
  /** `Infinity` if the process has no limit. */
  readonly spareBytes: number;
  /** How to raise the limit. */
  readonly advice: string;
}

/** A snapshot file that is being sent. */
export interface OpenBackup {
  /**
   * Yields each part once, and then lets go of it.
   * @throws {RpcError} if the backup was canceled to free memory
   */
  parts(): Iterable<Uint8Array>;
  release(): void;
}

interface UnsentParts {
  parts: Uint8Array[];
  /** The buffers that the store held when the backup began. The other parts are copies. */
  readonly shared: WeakSet<ArrayBufferLike>;
  failure: RpcError | null;
}

/**
 * The backups of a store in memory. A backup shares the store's segments, and so costs memory only
 * for those that the store drops before the backup has sent them. If these do not fit, the backup
 * fails: a backup can be retried, and must not cost a write or the process.
 */
export class OpenBackups {
  /** The owner of the machine sets this if its memory is limited. */
  memory: SpareMemory = { spareBytes: Infinity, advice: "" };
  readonly #store: MvccStore;
  readonly #open = new Set<UnsentParts>();
  /** The store's size at the last check. */
  #checkedBytes = 0;

  constructor(store: MvccStore) {
    this.#store = store;
  }

  /** Takes ownership of the parts of a snapshot that was just taken. */
  add(parts: Uint8Array[]): OpenBackup {
    const unsent: UnsentParts = { parts, shared: new WeakSet(this.#buffers()), failure: null };
    this.#open.add(unsent);
    return { parts: () => drain(unsent), release: () => this.#release(unsent) };
  }

  /** Calls `cancelExcess` if the store's size has changed, which it does in large steps. */
  noteStore(): void {
    if (this.#open.size > 0 && this.#store.bytesTotal !== this.#checkedBytes) this.cancelExcess();
  }

  /** Cancels backups, oldest first, until the segments that only backups keep fit. */
  cancelExcess(): void {
    if (this.#open.size === 0) return;
    this.#checkedBytes = this.#store.bytesTotal;
    const { spareBytes, advice } = this.memory;
    if (spareBytes === Infinity) return;
    const stored = new Set(this.#buffers());
    for (const unsent of this.#open) {
      const keptBytes = discardedBytes(this.#open, stored);
      if (keptBytes <= spareBytes) return;
      if (discardedBytes([unsent], stored) === 0) continue;
      unsent.failure = new RpcError(
        GrpcCode.RESOURCE_EXHAUSTED,
        "kvorum: the server canceled the backup at its memory limit (backups have yet to send " +
          `${keptBytes} bytes that the store has discarded, and ${spareBytes} bytes are free); ` +
          `retry with a faster destination, or ${advice}`,
      );
      this.#release(unsent);
    }
  }

  #release(unsent: UnsentParts): void {
    unsent.parts = [];
    this.#open.delete(unsent);
  }

  #buffers(): ArrayBufferLike[] {
    return this.#store.memory.log.segments.map(({ view }) => view.buffer);
  }
}

function* drain(unsent: UnsentParts): Generator<Uint8Array> {
  while (unsent.parts.length > 0) yield unsent.parts.shift()!;
  if (unsent.failure !== null) throw unsent.failure;
}

/** The size of the backups' unsent segments that are no longer `stored`, each counted once. */
function discardedBytes(backups: Iterable<UnsentParts>, stored: Set<ArrayBufferLike>): number {
  const discarded = new Set<ArrayBufferLike>();
  for (const { parts, shared } of backups) {
    for (const { buffer } of parts) {
      if (shared.has(buffer) && !stored.has(buffer)) discarded.add(buffer);
    }
  }
  return [...discarded].reduce((sum, { byteLength }) => sum + byteLength, 0);
}
