import { messageOf } from "../../../base/error_message.ts";
import type { LeaseId } from "../../../base/ids.ts";
import { REQUEST_TIMEOUT_BASE_MS } from "../../../base/limits.ts";
import type { Prng } from "../../../base/prng.ts";
import type { Footprint } from "../../../core/state_machine/footprint.ts";
import { expireLeaseCommand } from "../../../core/state_machine/own_commands.ts";
import type { PagedMachine } from "../../../core/state_machine/paged/paged_machine.ts";
import type { CommandResult } from "../../../core/state_machine/result.ts";
import type { Command } from "../../../proto/command.ts";
import { Login } from "../../../proto/login.ts";
import type { DataLimits } from "../../backend.ts";
import type { SharedDatabase } from "../database.ts";
import type { DueLeases, Engine, EngineHost, ExpiryPlan } from "../engine.ts";
import { asRequestError, StoreDataError } from "../errors.ts";
import { type Position, saveCheckpoint } from "../snapshots/snapshots.ts";
import { dueLeasesOf, planExpirySlice } from "./expiry_slices.ts";
import { PageSpace } from "./page_space.ts";
import type { PageStorage } from "./page_storage.ts";

/** Two such responses and their encodings fit a Worker's 128 MB, beside the page cache. */
const DATA_BYTES_MAX = 16 * 1_048_576;
/**
 * Up to this quota, which is the largest of an unpaged Durable Object, one request can cover a
 * whole store.
 */
const WHOLE_QUOTA_BYTES_MAX = 32 * 1_048_576;
/** The interval between checks for the space that a compaction frees. */
const POLL_MS = 25;
/** Replaying this much `Pager.work` is noticeable: it changes about 1,500 keys or 256 pages. */
const SLOW_REPLAY_WORK = 16_384;
/** Without room for a checkpoint, compaction may hold this many more changed bytes in memory. */
const UNSAVED_COMPACTION_BYTES_MAX = 8 * 1_048_576;

/**
 * Keeps a store in pages, for one instance. Its _upkeep_ compacts in slices between log entries,
 * and saves the checkpoints that let replaced pages be reused.
 */
export class PagedEngine implements Engine {
  readonly machine: PagedMachine;
  readonly freezer: PagedMachine;
  readonly dataLimits: DataLimits;
  /** Compaction visits only the history that it removes. */
  readonly compactionRevisionsMin = 0;
  readonly #space: PageSpace;
  readonly #host: EngineHost;
  #upkeep: Promise<void> | null = null;
  /** Why the last upkeep stopped early, if it did. */
  #failure: { readonly error: unknown } | null = null;
  /** Where compaction stops while checkpoints fail. Null after one has succeeded. */
  #dirtyBytesMax: number | null = null;
  /** The compact revision at which `freeSpace` last defragmented. */
  #defragmentedRevision = -1;

  /** @param headerBytes The size of the last checkpoint. */
  constructor(machine: PagedMachine, pages: PageStorage, host: EngineHost, headerBytes: number) {
    this.machine = this.freezer = machine;
    const wholeBytes = host.quotaBytes <= WHOLE_QUOTA_BYTES_MAX ? host.quotaBytes : 0;
    const writeBytesMax = Math.max(wholeBytes, DATA_BYTES_MAX);
    const readBytesMax = Math.max(writeBytesMax, pages.policy.readBytesMax ?? 0);
    this.dataLimits = { readBytesMax, writeBytesMax };
    this.#space = new PageSpace(machine, pages, headerBytes);
    this.#host = host;
    pages.onLost = host.fail;
    pages.onFull = () => machine.deleteUnusedPages();
  }

  get isShortOfSpace(): boolean {
    return this.#space.isShort;
  }

  get hasSlowReplay(): boolean {
    return this.machine.unsavedWork >= SLOW_REPLAY_WORK;
  }

  admit(commands: readonly Command[]): number {
    const { refusal } = this.machine;
    // If the storage is merely full, the entries that free space must get through.
    if (refusal === null || this.#space.isShort) return this.#space.admit(commands);
    // This retries the pages, so that a later write succeeds.
    this.afterEntry();
    throw refusal.error;
  }

  apply(batch: Uint8Array, index: number): readonly CommandResult[] {
    try {
      return this.machine.apply(batch).results;
    } catch (cause) {
      // Safety: the entry is committed, so a failure of its pages must not pass for a rejected
      // write.
      const message = `Cannot apply log entry ${index}: ${messageOf(cause)}`;
      const isCorrupt = asRequestError(cause) instanceof StoreDataError;
      throw isCorrupt ? new StoreDataError(message, { cause }) : new Error(message, { cause });
    }
  }

  afterEntry(): void {
    if (this.#needsUpkeep) this.#upkeep ??= this.#runUpkeep();
  }

  planExpiries(due: DueLeases): ExpiryPlan {
    const plan = planExpirySlice(this.machine, due);
    const expiries = plan.leases.map((id) => ({
      ...expireLeaseCommand(id),
      login: Login.Internal,
    }));
    // No write may pass a lease that is due, so one expires even without room.
    const count = Math.max(1, this.#space.countFitting(expiries));
    if (count >= plan.leases.length) return plan;
    return { leases: plan.leases.slice(0, count), mayWrite: false, isBacklogged: true };
  }

  dueLeasesOf(footprint: Footprint, endMs: number): LeaseId[] | null {
    return dueLeasesOf(this.machine, footprint, endMs);
  }

  canGrow(): boolean {
    return this.#space.canGrow();
  }

  /** Without a defragmentation, compaction would free only the pages that are mostly dead. */
  async freeSpace(isEnough: () => boolean): Promise<void> {
    const { store: { compactRevision }, unsavedWork } = this.machine;
    if (compactRevision > this.#defragmentedRevision || unsavedWork > 0) this.machine.defragment();
    this.#defragmentedRevision = compactRevision;
    this.afterEntry();
    for (let leftMs = REQUEST_TIMEOUT_BASE_MS; leftMs > 0; leftMs -= POLL_MS) {
      if (this.#upkeep === null || isEnough()) return;
      await this.#host.wait(POLL_MS);
    }
  }

  /** Removes every compacted record from the pages and the log, and deletes unused pages. */
  async defragment(): Promise<void> {
    this.machine.defragment();
    this.afterEntry();
    await this.#upkeep;
    if (this.#failure !== null) throw this.#failure.error;
    if (this.machine.compactionBlockedBy !== null) throw this.machine.compactionBlockedBy;
  }

  async save(database: SharedDatabase, position: Position, prng: Prng): Promise<number> {
    const keepsUnused = this.#space.canGrow();
    const { published, ...checkpoint } = this.machine.checkpoint({ keepsUnused });
    this.#space.noteCheckpoint(checkpoint.header.length);
    await saveCheckpoint(database, { ...position, ...checkpoint }, prng, published);
    this.#dirtyBytesMax = null;
    return this.machine.bytesTotal;
  }

  heldSegments(): [] {
    return [];
  }

  restore(): boolean {
    return false;
  }

  get #needsUpkeep(): boolean {
    return this.machine.isCompacting || this.#needsCheckpoint;
  }

  /** Only a checkpoint frees the pages that have been replaced. */
  get #needsCheckpoint(): boolean {
    return this.machine.needsCheckpoint || this.machine.unsavedWork > 0 && this.#space.isShort;
  }

  async #runUpkeep(): Promise<void> {
    const { machine } = this;
    const { slices, saveNow, fail } = this.#host;
    this.#failure = null;
    try {
      // After a failed checkpoint, more compaction would only pile up changed pages. The next entry
      // retries.
      while (this.#needsUpkeep && this.#failure === null) {
        await slices.finish(() => this.#needsCheckpoint || machine.compactSlice() || null);
        if (!this.#needsCheckpoint) continue;
        const { revision } = machine.store;
        this.#failure = await saveNow();
        if (this.#failure !== null && machine.isCompacting && this.#space.isShort) {
          await this.#compactUnsaved();
          this.#failure = await saveNow();
        }
        // A checkpoint stays due while its pages cannot be deleted.
        if (!machine.isCompacting && machine.store.revision === revision) break;
      }
    } catch (error) {
      this.#failure = { error };
      fail(error);
    }
    this.#upkeep = null;
    if (this.#failure === null) this.#host.saveSoon();
  }

  /**
   * If the tombstones of a delete do not fit the storage, compaction removes them before they are
   * saved.
   */
  async #compactUnsaved(): Promise<void> {
    const { machine } = this;
    const bytesMax = this.#dirtyBytesMax ??= machine.dirtyBytes + UNSAVED_COMPACTION_BYTES_MAX;
    const step = () => machine.dirtyBytes > bytesMax || machine.compactSlice() || null;
    await this.#host.slices.finish(step);
  }
}
