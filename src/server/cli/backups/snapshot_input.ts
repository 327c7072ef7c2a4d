/** The argument of `kvorum snapshot restore` and `status`: a file, or a destination of backups. */
import { stat } from "node:fs/promises";
import { basename } from "node:path";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { decodeTextFile } from "../../../platform/text_file.ts";
import { readBounded, readBoundedStream } from "../../flags/bounded_file.ts";
import { type FlagSpec, partsOf, textFlag } from "../../flags/flags.ts";
import { peek } from "../../../platform/peek.ts";
import { STDIN_NAMES } from "../../runtime/stdio.ts";
import type { Cipher, IdentityFile } from "../../../host/backups/age.ts";
import { type BackupFile, backupsAmong } from "../../../host/backups/backup_file.ts";
import { chooseBackup, describeBackup } from "../../../host/backups/choose_backup.ts";
import { isBucketUrl, openDestination } from "../../serve/backups/open_destination.ts";
import { readEtcdSnapshot } from "../../serve/data/etcd_snapshot.ts";
import type { FileContent } from "../../../host/backups/file_content.ts";
import { openFileContent } from "../../serve/data/file_content.ts";
import { START_BYTES, startsEncrypted, startsSnapshot } from "../../serve/data/snapshot_content.ts";
import {
  loadSnapshot,
  type ReadSnapshot,
  unreadable,
  withProgress,
} from "../../serve/data/snapshot_files.ts";
import { ifMissing } from "../../serve/if_missing.ts";
import type { Invocation } from "../command.ts";
import { byteProgress } from "../io/progress.ts";
import type { Terminal } from "../io/terminal.ts";

/** The URL of one object. Any other `s3://` URL is a destination. */
const OBJECT_URL = /^(s3:\/\/[^?]+)\/([\w.=-]+\.(?:snapshot|age|gz|db))(\?.*)?$/;
/** A missing path with such an ending is a file. Any other is a destination without backups. */
const FILE_ENDING = /\.(?:snapshot|age|gz|db)$/;

/** A key of age. It needs the key's digits, because a file may be named `age-secret-key-prod`. */
const PRIVATE_KEY = /age-(?:secret-key|plugin)-[\w-]*1[a-z0-9]{20}/i;

/** The private keys of encrypted backups. */
export const IDENTITY_FLAG: FlagSpec = {
  ...textFlag(
    "identity",
    "Comma-separated files with age private keys that decrypt the backup; - is standard input.",
  ),
  accumulates: true,
};

/** A snapshot that is open and decrypted. Call one of its functions, once. */
export interface SnapshotInput {
  /** The file and its time, if the argument was a destination. */
  readonly choice: { readonly file: string; readonly time: string } | null;
  /** When it was taken (ms since 1970), if its name is that of a backup. */
  readonly takenMs: number | undefined;
  /** Whether it is in Kvorum's format, and not compressed. */
  readonly isPlain: boolean;
  /** Reads it in bounded memory, without verifying it. */
  stream(): AsyncIterable<Uint8Array>;
  /** Reads it into memory and verifies it. */
  load(): Promise<ReadSnapshot>;
}

/** A snapshot that the user has named, or that was chosen from a destination. */
export interface Source {
  readonly location: string;
  readonly chosen?: BackupFile;
  open(): Promise<FileContent>;
}

/**
 * Finds the snapshot that a command's argument names. It only lists a destination.
 *
 * @param resources Closes the destination.
 * @throws {CommandError}
 */
export function chooseSnapshot(
  invocation: Invocation,
  resources: AsyncDisposableStack,
): Promise<Source> {
  return sourceOf(invocation, resources).catch(failsAt(invocation.args[0]));
}

/**
 * Opens a snapshot, and prints which it chose of a destination.
 *
 * @param resources Closes it.
 * @param source By default, the result of {@linkcode chooseSnapshot}.
 * @throws {CommandError}
 */
export async function openSnapshotInput(
  invocation: Invocation,
  resources: AsyncDisposableStack,
  source?: Source,
): Promise<SnapshotInput> {
  const decrypt = await readIdentities(invocation);
  const { location, chosen, open } = source ?? await chooseSnapshot(invocation, resources);
  const content = await open().catch(failsAt(invocation.args[0]));
  if (chosen !== undefined && !invocation.isJson) {
    invocation.print(`Using ${location} (${describeBackup(chosen)})`);
  }
  const fail = failsAt(location);
  const stored = await peek(content.chunks, START_BYTES, resources).catch(fail);
  let plain = stored;
  if (startsEncrypted(stored.start)) {
    if (decrypt === null) {
      throw new CommandError(`The snapshot ${location} is encrypted: pass --identity FILE`);
    }
    plain = await peek(decrypt(stored.chunks), START_BYTES, resources).catch(fail);
  }
  const decrypted = { ...content, chunks: plain.chunks };
  const isLocalFile = plain === stored && content.byteLength !== undefined &&
    !isBucketUrl(location);
  return {
    choice: chosen ? { file: location, time: new Date(chosen.timeMs).toISOString() } : null,
    takenMs: backupsAmong([basename(location)])[0]?.timeMs,
    isPlain: startsSnapshot(plain.start),
    async *stream() {
      try {
        yield* withProgress(decrypted, byteProgress(invocation, "Restoring"));
      } catch (error) {
        fail(error);
      }
    },
    async load() {
      const onProgress = byteProgress(invocation, "Reading");
      // An etcd database is read page by page if it is a regular file.
      const inPlace = isLocalFile ? await readEtcdSnapshot(location, onProgress).catch(fail) : null;
      if (inPlace !== null) return { ...inPlace, clusterId: 0n };
      return await loadSnapshot(location, decrypted, onProgress);
    },
  };
}

async function sourceOf(
  { args: [argument], terminal: { signal } }: Invocation,
  resources: AsyncDisposableStack,
): Promise<Source> {
  // Throwing here leaves the target unmarked, so that a first deployment can start empty.
  const ifMissingFile = FILE_ENDING.test(argument) ? ifMissing(false) : undefined;
  const isDirectory = () => stat(argument).then((it) => it.isDirectory(), ifMissingFile);
  const isDestination = isBucketUrl(argument) ||
    !STDIN_NAMES.includes(argument) && await isDirectory();
  if (!isDestination) return { location: argument, open: () => openFileContent(argument, signal) };
  const [, folder = argument, name, query = ""] = OBJECT_URL.exec(argument) ?? [];
  const destination = resources.use(await openDestination(folder + query, signal));
  const locationOf = (name: string) => destination.locationOf(name);
  if (name !== undefined) {
    return { location: locationOf(name), open: () => destination.read(name) };
  }
  const chosen = chooseBackup(await destination.list(), Date.now(), locationOf);
  if (chosen === null) throw new CommandError(`There is no verified backup in ${argument}`);
  return {
    chosen,
    location: locationOf(chosen.name),
    open: () => destination.read(chosen.name),
  };
}

async function readIdentities({ args, flags, terminal }: Invocation): Promise<Cipher | null> {
  const paths = partsOf(flags.get(IDENTITY_FLAG.name));
  if (paths.length === 0) return null;
  if ([...args, ...paths].filter((path) => STDIN_NAMES.includes(path)).length > 1) {
    throw new CommandError("Standard input can carry only one file: the snapshot or one identity");
  }
  const files: IdentityFile[] = [];
  for (const path of paths) files.push(await readIdentity(path, terminal));
  const { decryptionWith } = await import("../../../host/backups/age.ts");
  return decryptionWith(files);
}

async function readIdentity(path: string, terminal: Terminal): Promise<IdentityFile> {
  if (PRIVATE_KEY.test(path)) {
    throw new CommandError("--identity takes the path of a file, not the key itself");
  }
  try {
    const bytes = STDIN_NAMES.includes(path)
      ? await readBoundedStream(terminal.input)
      : readBounded(path);
    return { subject: `The identity file ${path}`, text: decodeTextFile(bytes, "it") };
  } catch (error) {
    throw new CommandError(`Cannot read the identity file ${path}: ${reasonOf(error)}`);
  }
}

function failsAt(location: string): (error: unknown) => never {
  return (error) => {
    throw error instanceof CommandError ? error : unreadable(location, error);
  };
}
