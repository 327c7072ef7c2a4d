/** Finds one job, at a cost that does not grow with the backlog. */
import { invalidArgument } from "../../../client/calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import { CompactedError } from "../../../client/errors.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import { op } from "../../../client/kv/txn.ts";
import { retrying } from "../../../platform/wait.ts";
import {
  firstDueOf,
  isJobId,
  isValidJobId,
  itemIdOf,
  type JobKeys,
  type JobRecord,
  revisionOf,
  type StoredJob,
} from "./keys.ts";
import { findUnhintedRecord } from "./record_search.ts";
import { infoOf, type JobInfo, type JobState } from "./states.ts";

/**
 * The most dead letters that a lookup tries for one `jobId`. It may need several, because a stored
 * `.failed` key may be stale.
 */
const FAILED_HINTS_MAX = 8;

/**
 * Names a job: its `jobId`, or else its `id`. An object, such as a listed job, is always an `id`.
 */
export type JobRef = string | { readonly id: string };

/** A job, at one revision. */
export interface FoundJob extends StoredJob {
  readonly state: JobState;
  /** What `kv` is: the item itself, or a record below the prefix of that name. */
  readonly place: "item" | "active" | "retry" | "dead";
  /** The revision at which it was read. */
  readonly revision: number;
}

/** Finds a job. A `jobId` names the newest job that had it, also if that is a dead letter. */
export async function findJob(
  client: KvorumClient,
  keys: JobKeys,
  ref: JobRef,
  options: WaitOptions,
): Promise<FoundJob | null> {
  const text = typeof ref === "string" ? ref : ref?.id;
  if (!isValidJobId(text)) throw invalidArgument("job", ref, "a jobId or the id of a job");
  const byId = isJobId(text) ? [text] : [];
  if (typeof ref !== "string") return await firstFound(client, keys, byId, 0, options);
  const failed = keys.failedOf(text);
  const newest = {
    limit: FAILED_HINTS_MAX,
    keysOnly: true,
    sortBy: "mod",
    descending: true,
  } as const;
  const { revision, results } = await client.txn()
    .do(op.range(keys.ids + text), op.range({ prefix: failed }, newest))
    .commit(options);
  const [current, dead] = results as readonly RangeResult[];
  const ids = [
    ...current.kvs.map((kv) => kv.text()),
    ...byId,
    ...dead.kvs.map(({ name }) => name.slice(failed.length)),
  ];
  return await firstFound(client, keys, ids, revision, options);
}

/** Reads a job with its value. */
export function getJob(
  client: KvorumClient,
  keys: JobKeys,
  ref: JobRef,
  options: WaitOptions,
): Promise<JobInfo | null> {
  return despiteCompaction(async () => {
    const job = await findJob(client, keys, ref, options);
    const item = job && await itemOf(client, keys, job, options);
    if (job === null || item === null) return null;
    const info = infoOf(job.id, job.state, item, job.record);
    return job.state === "delayed" ? { ...info, runAt: new Date(keys.dueMsOf(job.kv)) } : info;
  });
}

/** The enqueued item. Null if another consumer has dequeued it since its claim. */
export async function itemOf(
  client: KvorumClient,
  keys: JobKeys,
  { id, record, revision }: FoundJob,
  options: WaitOptions,
): Promise<KeyValue | null> {
  const { kvs } = await client.range(record.source ?? keys.dataOf(id), { ...options, revision });
  const isAnotherItem = record.source !== undefined && kvs[0]?.modRevision !== revisionOf(id);
  return kvs.length === 0 || isAnotherItem ? null : keys.itemOf(id, record, kvs);
}

/**
 * Repeats reads of one revision if that is compacted meanwhile. Their deadline ends the attempts.
 */
export async function despiteCompaction<T>(read: () => Promise<T>): Promise<T> {
  return await retrying(read, (error) => {
    if (!(error instanceof CompactedError)) throw error;
  });
}

async function firstFound(
  client: KvorumClient,
  keys: JobKeys,
  ids: readonly string[],
  revision: number,
  options: WaitOptions,
): Promise<FoundJob | null> {
  for (const id of ids) {
    const job = await findById(client, keys, id, revision, options);
    if (job !== null) return job;
  }
  return null;
}

/** @param atRevision Zero for the current one. */
async function findById(
  client: KvorumClient,
  keys: JobKeys,
  id: string,
  atRevision: number,
  options: WaitOptions,
): Promise<FoundJob | null> {
  const itemId = itemIdOf(id);
  const records = [keys.active + id, keys.readyOf(id), keys.dead + id];
  const others = [keys.claims + id, keys.items.prefix + itemId, ...keys.taken.keysOf(itemId)];
  const read = await client.txn().do(
    op.range(keys.dataOf(id), { revision: atRevision, keysOnly: true }),
    ...records.map((key) => op.range(key, { revision: atRevision })),
    ...others.map((key) => op.range(key, { revision: atRevision, keysOnly: true })),
  ).commit(options);
  const revision = atRevision || read.revision;
  const [data, ...pages] = read.results as readonly RangeResult[];
  const [active, ready, dead, claim, queued, moved, movedClaim] = pages.map(({ kvs }) => kvs.at(0));
  const found = (kv: KeyValue, place: FoundJob["place"], state: JobState): FoundJob => {
    const record = place === "item" ? { attempts: 0, source: kv.name } : kv.json<JobRecord>();
    return { id, kv, record, place, state, revision };
  };
  if (active) return found(active, "active", claim ? "active" : "waiting");
  if (ready) return found(ready, "retry", "waiting");
  if (dead) return found(dead, "dead", "dead");
  const items = keys.items.accepts(itemId) ? [queued, moved] : [moved];
  const item = items.find((kv) => kv?.modRevision === revisionOf(id));
  if (item) return found(item, "item", item === moved && movedClaim ? "active" : "waiting");
  if (data.kvs.length === 0) return null;
  const kv = await findScheduled(client, keys, id, data.kvs, { ...options, revision });
  return kv && found(kv, "retry", keys.dueMsOf(kv) > client.clock.wallMs() ? "delayed" : "waiting");
}

/**
 * The record of a job that has a due time.
 * @param data The keys of its value and hints.
 */
async function findScheduled(
  client: KvorumClient,
  keys: JobKeys,
  id: string,
  data: readonly KeyValue[],
  options: WaitOptions & { readonly revision: number },
): Promise<KeyValue | null> {
  const hints = keys.dueHintsOf(id);
  const hinted = data.filter(({ name }) => name.startsWith(hints))
    .map(({ name }) => name.slice(hints.length));
  for (const due of [...hinted, firstDueOf(id)]) {
    const kv = await client.get(`${keys.retry}${due}/${id}`, options);
    if (kv !== null) return kv;
  }
  return await findUnhintedRecord(client, keys, id, options);
}
