/** Backups in a directory. A file gets its name by a rename, once it is verified. */
import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { formatBytes } from "../../../base/format_bytes.ts";
import {
  type BackupFacts,
  type BackupFile,
  backupFile,
  backupsAmong,
  CLOCK_SKEW_MS_MAX,
  formatTime,
} from "../../../host/backups/backup_file.ts";
import {
  type Destination,
  type DestinationTraits,
  type GuardedStore,
  PROBE_NAME,
  type WrittenBackup,
} from "../../../host/backups/destination.ts";
import type { FileContent } from "../../../host/backups/file_content.ts";
import { makeDirectories, renameDurably } from "../../../storage/file/durable_files.ts";
import { PRIVATE_FILE_MODE } from "../../../storage/file/private_files.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";
import { BLOCK_BYTES, removeAbandonedDrafts, withDraft } from "../data/draft_files.ts";
import { openFileContent } from "../data/file_content.ts";
import { readDiskSpace } from "../monitoring/disk_space.ts";
import { checkDirectoryPath } from "./directory_path.ts";
import { reservedBytes, sharesDisk } from "./disk_room.ts";
import { ifMissing } from "../if_missing.ts";

/** A backup that is being written or verified, or whose process died. */
const DRAFT = /^kvorum-(\d{8}T\d{9}Z)\.unverified(\.[0-9a-f-]+)?$/;

/** How to treat a directory. */
export interface DirectoryOptions {
  /** The path as the user wrote it, if it has been made absolute. */
  readonly given?: string;
  /** With it, a backup fails before it takes the room that this store needs. */
  readonly store?: GuardedStore | undefined;
}

/** Implements {@linkcode Destination}. */
export class DirectoryDestination implements Destination {
  readonly #path: string;
  readonly #options: DirectoryOptions;

  constructor(path: string, options: DirectoryOptions = {}) {
    this.#path = path;
    this.#options = options;
  }

  locationOf(name: string): string {
    return `${this.#path.replace(/\/$/, "")}/${name}`;
  }

  async checkWritable(): Promise<DestinationTraits> {
    checkDirectoryPath(this.#options.given ?? this.#path);
    await makeDirectories(this.#path);
    await writeFile(this.locationOf(PROBE_NAME), "", { mode: PRIVATE_FILE_MODE });
    await this.delete(PROBE_NAME);
    return { sharesDataDisk: await this.#sharesDataDisk() === true };
  }

  isMissing(): Promise<boolean> {
    return stat(this.#path).then(() => false, ifMissing(true));
  }

  async list(): Promise<BackupFile[]> {
    return backupsAmong(await readdir(this.#path));
  }

  async write(
    facts: BackupFacts,
    content: AsyncIterable<Uint8Array>,
    verify: (stored: FileContent) => Promise<void>,
  ): Promise<WrittenBackup> {
    // First, because they may be what fills the disk.
    const deleted = await removeAbandonedDrafts(this.#path, (name) => DRAFT.test(name));
    const file = backupFile(facts);
    const { store } = this.#options;
    await withDraft(
      this.locationOf(`kvorum-${formatTime(facts.timeMs)}.unverified`),
      store === undefined ? content : this.#whileRoomLasts(content, store),
      async (draft) => {
        await verify(await openFileContent(draft));
        await renameDurably(draft, this.locationOf(file.name));
      },
    );
    return { file, deleted };
  }

  read(name: string): Promise<FileContent> {
    return openFileContent(this.locationOf(name));
  }

  async delete(name: string): Promise<boolean> {
    await retryWhileInUse(() => rm(this.locationOf(name), { force: true }));
    return true;
  }

  /** Without file locks, only its age shows that a draft is abandoned. */
  deleteDraftsBefore({ timeMs }: BackupFile): Promise<string[]> {
    // A draft that began together with that backup may have a live writer.
    const time = formatTime(timeMs - CLOCK_SKEW_MS_MAX);
    const isOld = (name: string) => DRAFT.exec(name)![1] < time;
    return removeAbandonedDrafts(this.#path, (name) => DRAFT.test(name), isOld);
  }

  [Symbol.dispose](): void {}

  /** Undefined if the host does not know where its data is. */
  async #sharesDataDisk(): Promise<boolean | undefined> {
    const dataPath = this.#options.store?.dataPath;
    if (dataPath === undefined) return undefined;
    // A member whose data directory was deleted needs its backup most.
    return dataPath !== null && await sharesDisk(this.#path, dataPath).catch(ifMissing(false));
  }

  /** Checks the room for the rest of the backup before each block. */
  async *#whileRoomLasts(
    content: AsyncIterable<Uint8Array>,
    store: GuardedStore,
  ): AsyncGenerator<Uint8Array> {
    const mayHoldData = await this.#sharesDataDisk() ?? true;
    const expectedBytes = store.size().presentBytes;
    const backupBytes = await this.#backupBytes() + expectedBytes;
    let [writtenBytes, checkedBytes] = [0, -Infinity];
    for await (const chunk of content) {
      if (writtenBytes - checkedBytes >= BLOCK_BYTES) {
        checkedBytes = writtenBytes;
        const restBytes = Math.max(expectedBytes - writtenBytes, chunk.length);
        await this.#checkRoom(restBytes, mayHoldData ? store : null, backupBytes);
      }
      writtenBytes += chunk.length;
      yield chunk;
    }
  }

  async #checkRoom(
    restBytes: number,
    store: GuardedStore | null,
    backupBytes: number,
  ): Promise<void> {
    const space = await readDiskSpace(this.#path);
    if (space === null) return;
    const reserved = reservedBytes(space, store?.size() ?? null, backupBytes);
    const missingBytes = restBytes + reserved - space.freeBytes;
    if (missingBytes <= 0) return;
    const [missing, free, rest, kept] = [missingBytes, space.freeBytes, restBytes, reserved]
      .map((byteLength) => formatBytes(Math.ceil(byteLength)));
    throw new Error(
      `its disk is nearly full, and needs ${missing} more room: ${free} are free, the backup ` +
        `takes ${rest}, and ${kept} must stay free${store === null ? "" : " for the store's data"}`,
    );
  }

  async #backupBytes(): Promise<number> {
    // Another member's retention may delete a file meanwhile.
    const sizeOf = ({ name }: BackupFile) =>
      stat(this.locationOf(name)).then(({ size }) => size, ifMissing(0));
    return (await Promise.all((await this.list()).map(sizeOf))).reduce((a, b) => a + b, 0);
  }
}
