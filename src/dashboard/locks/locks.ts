/**
 * The store keeps no list of locks and elections, so this module finds them among the leased keys.
 */
import { formatId } from "../../base/ids.ts";
import { toText } from "../../client/data.ts";
import type { KvorumClient } from "../../client/mod.ts";
import { isQueueEntry } from "../../client/recipes/locks/queue_reads.ts";
import { type LeaseRow, parseLeaseId, permitted, readLeases, WAIT } from "../leases/leases.ts";
import type { Span } from "../session/permitted_ranges.ts";

/** Each lock costs a request, so only this many are read. */
const LOCKS_MAX = 50;
/** The most keys that are read per lock. */
const LINE_MAX = 20;
const VALUE_LENGTH_MAX = 80;
const SHARED_KEY = /^([^]+)\/(?:read|write)\/\d{19,}$/;

/** A session that holds a lock or waits for it. */
export interface Contender {
  /** In hexadecimal. */
  readonly lease: string;
  /** The value of the session's key. An election candidate sets it; a lock's is usually empty. */
  readonly value: string;
  readonly token: number;
  readonly isHolder: boolean;
}

/** A lock or an election. */
export interface LockLine {
  readonly name: string;
  /** The lock's oldest holders and waiters, in order of arrival. */
  readonly contenders: readonly Contender[];
  /** How many newer keys under the lock's name were not read. */
  readonly unreadCount: number;
}

/**
 * Finds locks among the leases on the Leases page, and reports whether the result may be
 * incomplete.
 */
export async function findLocks(
  client: KvorumClient,
  readable: readonly Span[],
): Promise<{ locks: LockLine[]; isPartial: boolean }> {
  const { leases, leaseCount, isPartial } = await readLeases(client, readable);
  const names = [...new Set(leases.flatMap(lockNamesOf))].sort();
  const locks = await permitted(names.slice(0, LOCKS_MAX).map((name) => readLock(client, name)));
  return { locks, isPartial: isPartial || leaseCount > leases.length || names.length > LOCKS_MAX };
}

/** As in etcd, each contender for the lock NAME owns the key NAME/LEASE. */
function lockNamesOf({ id, keys }: LeaseRow): string[] {
  const suffixes = [`/${id}`, `/${parseLeaseId(id)}`];
  return (keys ?? []).map(toText).flatMap((key) => {
    const suffix = suffixes.find((each) => key.endsWith(each));
    return suffix === undefined ? SHARED_KEY.exec(key)?.[1] ?? [] : key.slice(0, -suffix.length);
  });
}

/** Reads one lock. Its oldest contender holds it, as do all readers ahead of the first writer. */
export async function readLock(client: KvorumClient, name: string): Promise<LockLine> {
  const prefix = `${name}/`;
  const { kvs, count } = await client.range({ prefix }, {
    ...WAIT,
    sortBy: "create",
    limit: LINE_MAX,
  });
  const entries = kvs.filter((kv) => isQueueEntry(kv, prefix));
  const firstWriter = entries.findIndex((kv) => !kv.name.startsWith(`${prefix}read/`));
  const contenders = entries.map((kv, i) => ({
    lease: formatId(kv.lease),
    value: kv.text().slice(0, VALUE_LENGTH_MAX),
    token: kv.createRevision,
    isHolder: i === 0 || firstWriter === -1 || i < firstWriter,
  }));
  return { name, contenders, unreadCount: count - kvs.length };
}
