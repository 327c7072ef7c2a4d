/**
 * `kvorum kv import` and `kv export`: copies between Deno KV databases, each a SQLite file or a
 * database of a server ({@linkcode RawDatabase}).
 *
 * Keys and values are copied as stored. Decoding and encoding a value would give it this runtime's
 * V8 serialization format, which older runtimes cannot read. Ref: denoland/deno#35118.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { CommandError } from "../../../base/command_error.ts";
import { messageOf } from "../../../base/error_message.ts";
import { toEntry } from "../../../extras/deno_kv/database.ts";
import type { ExpiryRules } from "./expiry_rules.ts";
import { BATCH_ENTRIES_MAX, entriesOf, type RawDatabase, type RawEntry } from "./raw_database.ts";
import { type Summary, verifyCopy } from "./verify_copy.ts";

/** Limits of one write, below KV Connect's 800 KiB, and 80 KiB of keys. */
const BATCH_BYTES_MAX = 400_000;
const BATCH_KEY_BYTES_MAX = 64_000;
/** Progress is reported after this many entries. */
const PROGRESS_ENTRIES = 10_000;

interface CopyOptions {
  /** Whether to continue after the target's last entry. Otherwise the target must be empty. */
  readonly resumes: boolean;
  readonly expiryRules: ExpiryRules;
  /** Whether to warn of each entry that `openKv` cannot read. */
  readonly checksValues: boolean;
  /** Closes a gap between versions that is too wide for the target itself, or returns false. */
  readonly advanceFar?: ((version: bigint) => Promise<boolean>) | undefined;
  readonly signal: AbortSignal;
  readonly onProgress: (line: string) => void;
  readonly onWarning: (line: string) => void;
}

/**
 * Copies all entries, compares both databases, and makes the target's versionstamps continue after
 * the source's. Safety: a key can end in a versionstamp, so a repeated one would overwrite an
 * entry.
 *
 * @throws {CommandError} if the target is not empty without `resumes`, if the entries' expiry times
 * are unknown, or if the databases differ
 */
export async function copyDatabase(
  source: RawDatabase,
  target: RawDatabase,
  options: CopyOptions,
): Promise<Summary> {
  const { expiryRules, signal, onProgress, onWarning } = options;
  // Safety: a session or a one-time code that loses its expiry stays valid for good.
  if (!source.showsExpiry && !expiryRules.isGiven) {
    throw new CommandError(
      "The source does not show when its entries expire: give their lifetimes with " +
        "--expire PREFIX=DURATION, or pass --expire none if no entry expires",
    );
  }
  await copyEntries(source, target, options);
  const copies = entriesOf(target, null, signal);
  const summary = await verifyCopy(entriesToCopy(source, null, options), copies, async (entry) => {
    if (!options.checksValues) return;
    await toEntry({ ...entry, versionstamp: EMPTY_BYTES })
      .catch((error) => onWarning(`openKv cannot read an entry. ${messageOf(error)}`));
  });
  onProgress("Advancing the versionstamps");
  const version = source.newestVersion();
  if (!await target.advancePast(version) && !await options.advanceFar?.(version)) {
    onWarning(
      "The target cannot continue after the source's versionstamps, so a key that ends in " +
        "commitVersionstamp() can sort before a copied one, or replace it. If the target is " +
        "Kvorum, upgrade every member or instance, and repeat the command with --resume",
    );
  }
  for (const prefix of expiryRules.unusedPrefixes) {
    onWarning(`--expire: no entry has the prefix ${prefix}`);
  }
  return summary;
}

async function copyEntries(
  source: RawDatabase,
  target: RawDatabase,
  options: CopyOptions,
): Promise<void> {
  const lastKey = await target.lastKey();
  if (lastKey !== null && !options.resumes) {
    throw new CommandError("the target is not empty: empty it, or add --resume");
  }
  let count = 0;
  let batch: RawEntry[] = [];
  let keyBytes = 0;
  let totalBytes = 0;
  for await (const entry of entriesToCopy(source, lastKey, options)) {
    const entryBytes = entry.key.length + entry.value.length;
    const isFull = batch.length === BATCH_ENTRIES_MAX ||
      keyBytes + entry.key.length > BATCH_KEY_BYTES_MAX ||
      totalBytes + entryBytes > BATCH_BYTES_MAX;
    if (isFull) {
      await target.write(batch);
      batch = [];
      keyBytes = totalBytes = 0;
    }
    batch.push(entry);
    keyBytes += entry.key.length;
    totalBytes += entryBytes;
    if (++count % PROGRESS_ENTRIES === 0) options.onProgress(`${count} entries`);
  }
  if (batch.length > 0) await target.write(batch);
}

async function* entriesToCopy(
  source: RawDatabase,
  afterKey: Uint8Array | null,
  { expiryRules, signal }: CopyOptions,
): AsyncGenerator<RawEntry> {
  for await (const entry of entriesOf(source, afterKey, signal)) {
    yield expiryRules.apply(entry);
  }
}
