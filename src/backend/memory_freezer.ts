import { SLICED_WORK_MS_MAX } from "../base/limits.ts";
import { GrpcCode, RpcError } from "../base/rpc_error.ts";
import {
  type Backup,
  freezeData,
  type Freezer,
  type FrozenData,
} from "../core/state_machine/freezer.ts";
import type { Machine } from "../core/state_machine/machine.ts";
import { encodeSnapshotFile, type SnapshotOrigin } from "../core/state_machine/snapshot_file.ts";

/** The memory that a process has left beside its store. */
export interface SpareMemory {
  /** `Infinity` if the process has no limit. */
  readonly spareBytes: number;
  /** How to raise the limit. */
  readonly advice: string;
}

interface UnsentParts {
  parts: Uint8Array[];
  /** The buffers that the store held when the backup began. The other parts are copies. */
  readonly shared: WeakSet<ArrayBufferLike>;
  failure: RpcError | null;
}

/**
 * Freezes a machine in memory. A backup shares the store's immutable segments, and so costs memory
 * only for those that the store drops before the backup has sent them. If these do not fit, the
 * backup fails: a backup can be retried, and must not cost a write or the process.
 */
export class MemoryFreezer implements Freezer {
  readonly #machine: Machine;
  readonly #memory: SpareMemory;
  readonly #open = new Set<UnsentParts>();
  /** The store's size at the last check. */
  #checkedBytes = 0;

  constructor(machine: Machine, memory: SpareMemory) {
    this.#machine = machine;
    this.#memory = memory;
    machine.onStoreChange = (cause) => {
      if (this.#open.size === 0) return;
      // The size changes in large steps, so few batches need a check.
      const isResized = machine.store.bytesTotal !== this.#checkedBytes;
      if (isResized || cause === "restore") this.#cancelExcess();
    };
  }

  /** Its `parts` throws an `RpcError` if the backup was canceled to free memory. */
  beginBackup(origin: SnapshotOrigin): Backup {
    const parts = encodeSnapshotFile({ ...origin, ...this.#machine.snapshot({ isBackup: true }) });
    const unsent: UnsentParts = { parts, shared: new WeakSet(this.#buffers()), failure: null };
    this.#open.add(unsent);
    return {
      measure: () => true,
      byteLength: parts.reduce((sum, part) => sum + part.length, 0),
      parts: () => drain(unsent),
      release: () => this.#release(unsent),
    };
  }

  beginFrozenHash(revision: number): ReturnType<Freezer["beginFrozenHash"]> {
    const pass = this.#machine.store.beginHash(revision);
    return { pass, msMax: SLICED_WORK_MS_MAX, release() {} };
  }

  freezeData(): FrozenData {
    return freezeData(this.#machine);
  }

  /** Cancels backups, oldest first, until the segments that only backups keep fit. */
  #cancelExcess(): void {
    this.#checkedBytes = this.#machine.store.bytesTotal;
    const { spareBytes, advice } = this.#memory;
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
    return this.#machine.store.memory.log.segments.map(({ view }) => view.buffer);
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
