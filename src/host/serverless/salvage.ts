import { asRequestError, StoreDataError } from "../../backend/serverless/errors.ts";
import { settingsOf, type StoreLocation } from "../../backend/serverless/options.ts";
import type { Clock } from "../../base/clock.ts";
import { sleep } from "../../base/sleep.ts";
import type { PagedBackup } from "../../core/state_machine/paged/paged_backup.ts";
import type { PagedMachine } from "../../core/state_machine/paged/paged_machine.ts";
import type { SnapshotOrigin } from "../../core/state_machine/snapshot_file.ts";
import { createSha256 } from "../../platform/hashes.ts";
import { forCaller } from "./caller_error.ts";

/** Other tasks run after this many records or keys. */
const STEPS_PER_TURN = 2_000;

/** What is left of a paged store. It is intact if no page and no entry is lost. */
export interface Salvage {
  /** The IDs of the pages that are missing or corrupt. */
  readonly lostPages: readonly number[];
  /** The ranges in which `backup` lacks keys, or may lack some. `to` is exclusive. */
  readonly lostKeys: readonly { readonly from: Uint8Array; readonly to?: Uint8Array }[];
  /**
   * The last log entries, which cannot be applied. `backup` lacks their writes, after `revision`.
   */
  readonly lostEntryCount: number;
  /** The last revision whose writes are in `backup`. */
  readonly revision: number;
  /** A backup of the readable keys, leases and users, without history. Read it or cancel it. */
  readonly backup: ReadableStream<Uint8Array>;
}

/**
 * Checks every page of a paged store, and backs up what is readable. It changes nothing, and also
 * works on a store that no longer opens. No instance may have the store open.
 *
 * If an entry of the store's log cannot be read or applied, the backup has the state before that
 * entry. A salvage can read a truncated SQLite file, and first rolls back any commit that a crash
 * interrupted. If the root page of the index is lost, it lists all keys as lost.
 *
 * @throws {StoreDataError} if there is no paged store, or its checkpoint is unreadable
 * @throws {KvorumError} with code `FAILED_PRECONDITION` if the file is missing or in use
 *
 * @example Check a file
 * ```ts
 * import { openStore, salvageStore } from "@kvorum/kvorum/serverless";
 * import { sqliteDatabase } from "@kvorum/kvorum/serverless/sqlite";
 *
 * const directory = await Deno.makeTempDir();
 * const file = () => ({ database: sqliteDatabase(`${directory}/app.db`, { paged: true }) });
 * await (await openStore(file())).close();
 * const found = await salvageStore(file());
 * await found.backup.cancel();
 * console.log(found.lostPages.length, found.lostEntryCount); // 0 0
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export async function salvageStore(location: StoreLocation): Promise<Salvage> {
  const { database, clock } = settingsOf(location);
  try {
    if (database.replay === undefined) {
      throw new StoreDataError(
        "Cannot salvage the store: the database is not paged; pass sqliteDatabase(path, { paged: true })",
      );
    }
    const { machine, position, lostEntryCount } = await database.replay();
    return { ...await salvageOf(machine, position, clock, () => database.close()), lostEntryCount };
  } catch (error) {
    await database.close();
    throw forCaller("salvage the store", asRequestError(error));
  }
}

/**
 * Salvages a machine, which may keep running.
 * @param onEnd Called when the backup has ended.
 */
export async function salvageOf(
  machine: PagedMachine,
  { clusterId, index }: Omit<SnapshotOrigin, "term">,
  clock: Clock,
  onEnd?: () => Promise<void>,
): Promise<Salvage> {
  const { salvage, revision, backup } = machine.beginSalvage({ clusterId, index, term: 1 });
  try {
    let stepCount = 0;
    for (const _step of salvage.check()) {
      if (++stepCount % STEPS_PER_TURN === 0) await sleep(clock, 0);
    }
  } catch (error) {
    backup.release();
    throw error;
  }
  const chunks = chunksOf(backup, clock);
  const end = async () => {
    backup.release();
    await onEnd?.();
  };
  return {
    lostPages: [...salvage.lostPages],
    lostKeys: salvage.lostKeys.map(({ start, end }) => ({ from: start, ...end && { to: end } })),
    lostEntryCount: 0,
    revision,
    // A Durable Object can return only a stream of bytes.
    backup: new ReadableStream({
      type: "bytes",
      async pull(controller) {
        const { value } = await chunks.next().catch((error) =>
          end().then(() => Promise.reject(error))
        );
        if (value) return controller.enqueue(value.slice());
        await end();
        controller.close();
        controller.byobRequest?.respond(0);
      },
      cancel: end,
    }),
  };
}

async function* chunksOf(backup: PagedBackup, clock: Clock): AsyncGenerator<Uint8Array, void> {
  while (!backup.measure()) await sleep(clock, 0);
  const hash = createSha256();
  for (const part of backup.parts()) {
    await hash.update(part);
    if (part.length > 0) yield part;
  }
  yield new Uint8Array(await hash.digest());
}
