/** Reads the earlier versions of a key, as far as compaction or a journal has kept them. */
import { sleep } from "../../base/sleep.ts";
import { create } from "../../proto/codec.ts";
import { WATCH, WatchCreateRequest, WatchFilter } from "../../proto/watch.ts";
import { status } from "../admin/maintenance.ts";
import { atLeast, checkCallOptions, checkClient, waitOf } from "../calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { type Data, toBytes } from "../data.ts";
import { CompactedError, KvorumError } from "../errors.ts";
import { JournalCursor } from "../journal/journal_cursor.ts";
import type { RecordedChange } from "../journal/list_changes.ts";
import type { KeyValue } from "../kv/key_value.ts";
import type { GetOptions } from "../kv/operation.ts";
import { cancellationError } from "../watch/watch.ts";

/** Each change costs a request, and holds a value in memory. */
const DEFAULT_LIMIT = 100;
/** The interval between checks of the deadline and the signal, and the pause before a retry. */
const CHECK_MS = 100;

/** One change of a key. */
export interface KeyChange {
  /** The revision that made the change. */
  readonly revision: number;
  /** The version that it wrote, or null for a deletion. */
  readonly kv: KeyValue | null;
  /** When it was made, or null unless a journal has recorded that. */
  readonly at: Date | null;
  /** Who made it, as in `listChanges`. It is empty unless a journal has recorded that. */
  readonly by: string;
  /** Whether a journal has recorded that the key expired. */
  readonly isExpiry: boolean;
}

/** A change as the store's history has it. */
type Version = Pick<KeyChange, "revision" | "kv">;

/** The result of {@linkcode keyHistory}. */
export interface KeyHistory {
  /** The changes, newest first. */
  readonly changes: readonly KeyChange[];
  /** Whether `limit` has left out older changes. */
  readonly more: boolean;
  /**
   * The revision at which compaction has cut off the history: earlier changes may be missing. It is
   * 0 if the history is complete, or if `more` is true.
   */
  readonly compactRevision: number;
}

/** Options of {@linkcode keyHistory}. `deadlineMs` applies to each of its requests. */
export interface KeyHistoryOptions extends WaitOptions {
  /**
   * The most changes to return, or 0 for all.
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
 * Reads the changes of a key, including its deletions and the versions before them. It makes one
 * request for each change. If a journal covers the key, the changes have their time and author, and
 * reach past compaction.
 *
 * @throws {KvorumError} `PERMISSION_DENIED` if the user may not read the key, and `UNIMPLEMENTED`
 * if etcd would have to report its deletions
 *
 * @example Find an overwritten value
 * ```ts
 * import { keyHistory } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await cluster.client.put("theme", "dark");
 * await cluster.client.put("theme", "light");
 * const { changes } = await keyHistory(cluster.client, "theme");
 * console.log(changes.map(({ kv }) => kv?.text())); // ["light", "dark"]
 * ```
 */
export async function keyHistory(
  client: KvorumClient,
  key: Data,
  options: KeyHistoryOptions = {},
): Promise<KeyHistory> {
  const changes: KeyChange[] = [];
  const end = await visitHistory(client, key, options, (change) => changes.push(change));
  return { changes, ...end };
}

/** Like {@linkcode keyHistory}, but passes each change to `visit` instead of keeping it. */
export async function visitHistory(
  client: KvorumClient,
  key: Data,
  options: KeyHistoryOptions,
  visit: (change: KeyChange) => void,
): Promise<Omit<KeyHistory, "changes">> {
  checkClient(client);
  options = checkCallOptions(options, { limit: "any", revision: "any" });
  const limit = atLeast(0, options.limit ?? DEFAULT_LIMIT, "limit") || Infinity;
  const revision = atLeast(0, options.revision ?? 0, "revision");
  const source = changesOf(client, toBytes(key), { ...waitOf(options), revision });
  try {
    for (let count = 0;; count++) {
      const { done, value } = await source.next();
      if (done) return { more: false, compactRevision: value };
      if (count >= limit) return { more: true, compactRevision: 0 };
      visit(value);
    }
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
    return { more: false, compactRevision: error.compactRevision };
  }
}

/**
 * Yields the changes of a key, newest first: those of the history, then those of its journal.
 * @returns the revision before which changes may be missing, or 0
 * @throws {CompactedError} at the end of what is retained, if the key had earlier versions
 */
export async function* changesOf(
  client: KvorumClient,
  key: Uint8Array,
  options: GetOptions & WaitOptions,
): AsyncGenerator<KeyChange, number> {
  const journal = new JournalCursor(client, key, options);
  const versions = versionsOf(client, key, options);
  let oldest: Version | null = null;
  let end: { readonly revision: number; readonly isCut: boolean };
  try {
    let next = await versions.next();
    for (; !next.done; next = await versions.next()) {
      yield changeOf(oldest = next.value, await journal.find(oldest.revision));
    }
    end = { revision: next.value, isCut: false };
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
    end = { revision: error.compactRevision, isCut: true };
  }
  if (end.revision === 0 && !end.isCut) return 0;
  let earliest: KeyValue | null = null;
  for await (const recorded of journal.complete()) {
    earliest = recorded.before;
    if (recorded.revision >= (oldest?.revision ?? Infinity)) continue;
    yield changeOf(oldest = { revision: recorded.revision, kv: recorded.after }, recorded);
  }
  // The oldest recorded change holds the version that it replaced.
  if (earliest !== null && earliest.modRevision < oldest!.revision) {
    yield changeOf(oldest = { revision: earliest.modRevision, kv: earliest }, null);
  }
  // The first revision is that of the empty store, so such a journal has the whole history.
  if (journal.since === 1) return 0;
  const compactRevision = Math.min(end.revision, journal.since);
  if (end.isCut && oldest?.kv?.version !== 1) throw new CompactedError(compactRevision);
  return compactRevision;
}

function changeOf(version: Version, recorded: RecordedChange | null): KeyChange {
  const { at = null, by = "", cause } = recorded ?? {};
  return { ...version, at, by, isExpiry: cause === "expiry" };
}

/** Like {@linkcode changesOf}, for the store's history alone. */
async function* versionsOf(
  client: KvorumClient,
  key: Uint8Array,
  options: GetOptions & WaitOptions,
): AsyncGenerator<Version, number> {
  let through = options.revision ?? 0;
  try {
    const newest = await client.range(key, options);
    through ||= newest.revision;
    let deletions: Deletions | null = null;
    let kv: KeyValue | null = newest.kvs[0] ?? null;
    for (let before = through + 1;;) {
      if (kv !== null) yield { revision: before = kv.modRevision, kv };
      if (kv === null || kv.version === 1) {
        deletions ??= await deletionsOf(client, key, through, options);
        // One transaction can delete a key and then put it.
        const newest = kv === null ? before - 1 : before;
        const revision = deletions.revisions.findLast((each) => each <= newest);
        if (revision === undefined) return deletions.compactRevision;
        yield { revision: before = revision, kv: null };
      }
      kv = await client.get(key, { ...options, revision: before - 1 });
    }
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
    // Only a watch reports the revision of the compaction.
    throw new CompactedError((await deletionsOf(client, key, through, options)).compactRevision);
  }
}

/** The revisions at which a key was deleted, oldest first, since the store's compaction. */
interface Deletions {
  readonly revisions: readonly number[];
  readonly compactRevision: number;
}

/** Finds all deletions up to a revision. Only a watch reports them. */
async function deletionsOf(
  client: KvorumClient,
  key: Uint8Array,
  through: number,
  { signal, deadlineMs = client.deadlineMs }: WaitOptions,
): Promise<Deletions> {
  const { clock } = client;
  const deadlineAtMs = clock.nowMs() + deadlineMs;
  const isOver = () => signal?.aborted === true || clock.nowMs() >= deadlineAtMs;
  // Safety: some releases of etcd report progress before a watch has caught up.
  if ((await status(client, { signal, deadlineMs })).release === "") {
    throw new KvorumError("UNIMPLEMENTED", "the history of a key needs a Kvorum server");
  }
  for (let compactRevision = 0; !isOver();) {
    try {
      const revisions = await replay(client, key, compactRevision || 1, through, isOver);
      if (revisions !== null) return { revisions, compactRevision };
    } catch (error) {
      if (error instanceof CompactedError && error.compactRevision > compactRevision) {
        compactRevision = error.compactRevision;
        continue;
      }
      if (!(error instanceof KvorumError && error.retryable)) throw error;
    }
    await sleep(clock, CHECK_MS);
  }
  signal?.throwIfAborted();
  throw new KvorumError("DEADLINE_EXCEEDED", "the search for deleted versions timed out");
}

/** Watches a key's deletions up to `through`. Returns null if this server has not got that far. */
async function replay(
  { transport, clock }: KvorumClient,
  key: Uint8Array,
  startRevision: number,
  through: number,
  isOver: () => boolean,
): Promise<number[] | null> {
  const filters = [WatchFilter.NOPUT];
  const createRequest = create(WatchCreateRequest, { key, startRevision, filters });
  const stream = transport.open(WATCH.Watch, { createRequest });
  const checking = clock.every(CHECK_MS, () => isOver() && stream.cancel());
  const revisions: number[] = [];
  try {
    // The server responds to this once the watch has caught up.
    stream.send({ progressRequest: {} });
    for (let response; (response = await stream.next()) !== null;) {
      const { header, canceled, created, events } = response;
      if (canceled) throw cancellationError(response);
      if (!created && events.length === 0) {
        return (header?.revision ?? 0) >= through ? revisions : null;
      }
      for (const { kv } of events) revisions.push(kv?.modRevision ?? 0);
    }
    return null;
  } finally {
    checking.stop();
    stream.cancel();
  }
}
