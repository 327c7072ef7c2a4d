import type { Clock } from "../../../base/clock.ts";
import type { PagingOptions } from "../../../core/mvcc/paged/pager.ts";
import { PagedMachine } from "../../../core/state_machine/paged/paged_machine.ts";
import { Machine } from "../../../core/state_machine/machine.ts";
import type { SharedDatabase } from "../database.ts";
import type { EngineHost, EngineLoader, LoadContext, LoadedStore } from "../engine.ts";
import { unloadableSnapshot } from "../errors.ts";
import { LogState } from "../log/log_state.ts";
import { holdsCheckpoint, MemoryEngine } from "../memory_engine.ts";
import { type BackupSource, chunksOf, verified } from "../snapshots/backup_source.ts";
import { builderOf, loadOrCreate, type StoreBuilder } from "../snapshots/bootstrap.ts";
import { saveCheckpoint, type Snapshot } from "../snapshots/snapshots.ts";
import { PAGED_QUOTA_BYTES, type PageStorage } from "./page_storage.ts";
import { PagedEngine } from "./paged_engine.ts";
import { convertSnapshot, importBackup } from "./paged_machines.ts";

/** The loader of a database that can hold pages. Its policy decides which stores use them. */
export class PagedLoader implements EngineLoader {
  readonly quotaBytes = PAGED_QUOTA_BYTES;
  readonly #pages: PageStorage;

  constructor(pages: PageStorage) {
    this.#pages = pages;
  }

  async open(database: SharedDatabase, context: LoadContext): Promise<LoadedStore> {
    const { isDefault, converts } = this.#pages.policy;
    const create = isDefault ? this.#builderOf(PagedMachine.create) : builderOf(new Machine());
    for (;;) {
      const snapshot = await loadOrCreate(database, create, context);
      if (holdsCheckpoint(snapshot)) return this.#openPaged(snapshot, context);
      if (!converts) return this.#openInMemory(snapshot, context);
      await this.#convert(database, snapshot, context);
    }
  }

  /** Streams the backup into pages, in bounded memory. */
  readBackup(backup: BackupSource, clock: Clock): Promise<StoreBuilder> {
    const chunks = verified(chunksOf(backup));
    return Promise.resolve(this.#builderOf((paging) => importBackup(chunks, paging, clock)));
  }

  #builderOf(fill: (paging: PagingOptions) => PagedMachine | Promise<PagedMachine>): StoreBuilder {
    return async () => {
      const machine = await this.#refill(fill);
      return { machine, snapshot: () => machine.checkpoint() };
    };
  }

  /** Replaces all pages with those that `fill` writes. */
  async #refill<T>(fill: (paging: PagingOptions) => T | Promise<T>): Promise<T> {
    this.#pages.reset();
    try {
      // Holding the pages that the storage refuses could take as much memory as the whole store.
      return await fill(this.#pagingOf((error) => {
        throw error;
      }));
    } catch (error) {
      // If the storage is full, a store that stays in memory needs that space.
      this.#pages.reset();
      throw error;
    }
  }

  #pagingOf(onWriteFailed: (error: unknown) => void): PagingOptions {
    const { cacheBytes, pageBytes } = this.#pages.policy;
    return { medium: this.#pages, cacheBytes, pageBytes, onWriteFailed };
  }

  #openPaged(checkpoint: Snapshot, { onEvent }: LoadContext): LoadedStore {
    const pages = this.#pages;
    const paging = this.#pagingOf((error) => onEvent({ type: "databaseWarning", error }));
    try {
      const machine = PagedMachine.open(checkpoint.header, paging);
      const headerBytes = checkpoint.header.length;
      const startEngine = (host: EngineHost) => new PagedEngine(machine, pages, host, headerBytes);
      return { position: checkpoint, startEngine };
    } catch (cause) {
      throw unloadableSnapshot(cause);
    }
  }

  #openInMemory(snapshot: Snapshot, context: LoadContext): LoadedStore {
    // Safety: loading comes first, because it verifies that the snapshot is no corrupt checkpoint.
    const engine = new MemoryEngine(snapshot, context, this.#pages.policy.memoryLimit);
    try {
      // A conversion that crashed has left its pages.
      this.#pages.discard();
    } catch (error) {
      // Storage that rejects writes still serves reads. The next open tries again.
      context.onEvent({ type: "databaseWarning", error });
    }
    return { position: snapshot, startEngine: () => engine };
  }

  /**
   * Safety: publishing the checkpoint is the only step that changes what the store is. Before it,
   * the pages are unused, and any release opens the snapshot.
   */
  async #convert(database: SharedDatabase, stored: Snapshot, context: LoadContext): Promise<void> {
    const snapshot = await snapshotAtTip(database, stored, context);
    const { header, segments } = await this.#refill(async (paging) =>
      (await convertSnapshot(snapshot, paging, context.clock)).checkpoint()
    );
    await saveCheckpoint(database, { ...snapshot, header, segments }, context.prng, () => {});
  }
}

/**
 * Applies the log after a snapshot in memory. The reader reports a gap in that log when the store
 * opens.
 *
 * Safety: a paged machine revokes a very large lease over several revisions. If it replayed these
 * entries, their outcomes could differ from those that were acknowledged.
 */
async function snapshotAtTip(
  database: SharedDatabase,
  snapshot: Snapshot,
  context: LoadContext,
): Promise<Snapshot> {
  const state = new LogState(new MemoryEngine(snapshot, context), snapshot);
  for (let index = -1; index < state.index;) {
    index = state.index;
    const { entries, tip } = await database.read(index + 1);
    for (const entry of entries) state.apply(entry);
    if (tip !== null) state.noteTip(tip);
  }
  return { ...state.position, ...state.machine.snapshot() };
}
