/** Reads the changes that a journal has recorded. */
import { decodeUtf8 } from "../../base/utf8.ts";
import { type ChangesResponse, JOURNAL, type JournalChange } from "../../proto/journal.ts";
import { atLeast, checkCallOptions, checkClient, waitOf } from "../calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { KvorumError } from "../errors.ts";
import { callKeys } from "../kv/extended_txn.ts";
import { type KeyRange, toInterval } from "../kv/key_range.ts";
import { KeyValue } from "../kv/key_value.ts";
import { refuseBarePrefix } from "./bare_prefix.ts";

const DEFAULT_LIMIT = 100;
/** By the numbers of `ChangeCause`. */
const CAUSES = ["put", "delete", "expiry", "too large"] as const;

/** One change that a journal has recorded. */
export interface RecordedChange {
  /** The revision that made the change. To undo it, revert to the one before. */
  readonly revision: number;
  /**
   * When it was made, by the clock of the server that received it. It is null if that server had
   * not yet learned of the store's first journal.
   */
  readonly at: Date | null;
  /**
   * The user who made it, followed by `/` and the subject if that user issued a scoped token for
   * it. The program that embeds the store has no name, so its tokens show `/SUBJECT`. It
   * is empty for an expiry, without authentication, if `at` is null, and in a listing with a scoped
   * token.
   */
  readonly by: string;
  /**
   * What happened. `"too large"` stands for a whole revision whose previous values exceeded the
   * journal's budget. It has no key and no values, and may concern any key of the journal.
   */
  readonly cause: "put" | "delete" | "expiry" | "too large";
  /** The key's bytes. */
  readonly key: Uint8Array;
  /** The key decoded as UTF-8. */
  readonly name: string;
  /** The version that the change replaced, or null if the key did not exist. */
  readonly before: KeyValue | null;
  /**
   * The version that it wrote, or null for a deletion. For a put, it may be null if a later
   * revision was too large.
   */
  readonly after: KeyValue | null;
  /** How many keys changed: 1, unless it was too large. 0 if the user may not read them all. */
  readonly keyCount: number;
}

/** A restore from a backup. The changes between the backup and the restore are lost. */
export interface RecordedRestore {
  /** The restored store's first revision. */
  readonly revision: number;
  /** The revision of the backup. */
  readonly backupRevision: number;
  /** When the store was restored, or null if that is unknown, as after `--bump-revision`. */
  readonly at: Date | null;
}

/** The result of {@linkcode listChanges}. */
export interface ChangeListing {
  /** The changes, newest first. */
  readonly changes: readonly RecordedChange[];
  /** The restores among the listed revisions, newest first. */
  readonly restores: readonly RecordedRestore[];
  /** Whether `limit` has left out older changes. Continue with the revision before the last. */
  readonly more: boolean;
  /** The journal has every change after this revision, and can revert to it or any later one. */
  readonly since: number;
  /** The time of that revision, or null if it is unknown. */
  readonly sinceAt: Date | null;
}

/** Options of {@linkcode listChanges}. `deadlineMs` applies to each of its requests. */
export interface ListChangesOptions extends WaitOptions {
  /**
   * The listing ends with the revision that reaches this many changes; 0 lists all.
   *
   * @default {100}
   */
  readonly limit?: number | undefined;
  /**
   * The newest revision to include.
   *
   * @default {the current revision}
   */
  readonly revision?: number | undefined;
}

/**
 * Lists who changed the keys of a range, when, and from which value. The range must lie within the
 * prefix of one journal; see `keepChanges`. A put that changes neither the value nor whether the
 * key has a lease is not recorded.
 *
 * @throws {KvorumError} `FAILED_PRECONDITION` if no journal covers the whole range, and
 * `PERMISSION_DENIED` if the user may not read it
 *
 * @example Find the previous value after a compaction
 * ```ts
 * import { keepChanges, listChanges } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * await keepChanges(client, "flags/");
 * await client.put("flags/checkout", "on");
 * await client.compact((await client.put("flags/checkout", "off")).revision);
 * const { changes } = await listChanges(client, { prefix: "flags/" });
 * console.log(changes[0].before?.text()); // on
 * ```
 */
export async function listChanges(
  client: KvorumClient,
  range: KeyRange,
  options: ListChangesOptions = {},
): Promise<ChangeListing> {
  checkClient(client);
  refuseBarePrefix(range);
  options = checkCallOptions(options, { limit: "any", revision: "any" });
  const limit = atLeast(0, options.limit ?? DEFAULT_LIMIT, "limit") || Infinity;
  let revision = atLeast(0, options.revision ?? 0, "revision");
  const changes: RecordedChange[] = [];
  const restores: RecordedRestore[] = [];
  for (;;) {
    const left = limit === Infinity ? 0 : limit - changes.length;
    const page = await readChanges(client, range, { ...waitOf(options), revision, limit: left });
    if (page === null) throw noJournalError();
    for (const change of page.changes) changes.push(change);
    restores.push(...page.restores);
    if (!page.more || changes.length >= limit) return { ...page, changes, restores };
    revision = changes.at(-1)!.revision - 1;
  }
}

/** Reads one page of changes. Returns null if no journal covers the range. */
export async function readChanges(
  client: KvorumClient,
  range: KeyRange,
  options: ListChangesOptions & { readonly serializable?: boolean | undefined },
): Promise<ChangeListing | null> {
  const { revision = 0, limit = 0, serializable = false } = options;
  const request = { ...toInterval(range), revision, limit, serializable };
  return toListing(await callKeys(client, JOURNAL.Changes, request, waitOf(options)));
}

function toListing({ reach, changes, restores, more }: ChangesResponse): ChangeListing | null {
  if (reach === undefined) return null;
  const { since, sinceMs } = reach;
  return {
    changes: changes.map(toRecordedChange),
    restores: restores.map(({ atMs, ...revisions }) => ({ ...revisions, at: dateOf(atMs) })),
    more,
    since,
    sinceAt: dateOf(sinceMs),
  };
}

function toRecordedChange(change: JournalChange): RecordedChange {
  const { revision, by, key, before, after } = change;
  const cause = CAUSES[change.cause];
  return {
    revision,
    at: dateOf(change.atMs),
    by,
    cause,
    key,
    name: decodeUtf8(key),
    before: before === undefined ? null : new KeyValue({ ...before, key }),
    after: after === undefined ? null : new KeyValue({ ...after, key }),
    keyCount: cause === "too large" ? change.keyCount : 1,
  };
}

/** Converts a journal's time, which is zero if it is unknown. */
export function dateOf(timeMs: number): Date | null {
  return timeMs === 0 ? null : new Date(timeMs);
}

/** The error for a range that is not within the prefix of one journal. */
export function noJournalError(): KvorumError {
  return new KvorumError(
    "FAILED_PRECONDITION",
    "no journal covers the whole range: name keys within one journal's prefix, or turn one on " +
      'with keepChanges or "kvorum journal on"',
  );
}

/** The changes and restores of a listing as one list, newest first. */
export function timelineOf(
  { changes, restores }: ChangeListing,
): (RecordedChange | RecordedRestore)[] {
  return [...changes, ...restores].sort((a, b) => b.revision - a.revision);
}
