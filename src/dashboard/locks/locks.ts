/**
 * The store keeps no list of locks and elections, so this module finds them among the leased keys.
 */
import { equalBytes } from "../../base/bytes.ts";
import { formatId } from "../../base/ids.ts";
import { textToKey } from "../../base/key_text.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { toText } from "../../client/data.ts";
import { type KvorumClient, type LockMode, queryLock } from "../../client/mod.ts";
import { leasesOfKeys, listLeases, permitted, readLease, WAIT } from "../leases/leases.ts";
import type { Span } from "../session/permitted_ranges.ts";
import { type Page, pageOf } from "../ui/pager.tsx";

/** Each lease costs a request. With more than this many, the keys are scanned instead. */
const INSPECTED_LEASES_MAX = 200;
/** The most holders and waiters that are read per lock. */
const QUEUE_MAX = 20;
/** An election candidate's value can be much longer than a lock's label. */
const LABEL_LENGTH_MAX = 256;
/** The key of an exclusive contender, or the folder of a lock. The group is the name. */
const KEY_OR_FOLDER = /^([^]+)\/(?:-?[\da-f]+)?$/;
const SHARED_KEY = /^([^]+)\/(?:read|write)\/\d{19,}$/;

/** A session that holds a lock or waits for it. */
export interface Contender {
  /** In hexadecimal. */
  readonly lease: string;
  /** A lock's `label`, an election candidate's value, or "". */
  readonly label: string;
  readonly mode: LockMode;
  readonly token: number;
  readonly isHolder: boolean;
}

/** A lock or an election. */
export interface LockQueue {
  readonly name: string;
  /** The lock's oldest holders and waiters, in order of arrival. */
  readonly contenders: readonly Contender[];
  /** Whether newer contenders were not read. */
  readonly more: boolean;
}

/** One page of the locks, in the order of their names. */
export interface FoundLocks extends Page<LockQueue> {
  /** Whether a lock was left out because its name is not UTF-8. */
  readonly hasBinaryNames: boolean;
}

/** Finds all locks that the user may read, and reads one page of them. */
export async function findLocks(
  client: KvorumClient,
  readable: readonly Span[],
  requestedPage?: string,
  signal?: AbortSignal,
): Promise<FoundLocks> {
  const keysByLease = await keysOfFewLeases(client) ?? await leasesOfKeys(client, readable, signal);
  const contenders = [...keysByLease].flatMap(([lease, keys]) =>
    keys.flatMap((key) => {
      const name = lockNameOf(toText(key), lease);
      return name === undefined ? [] : { name, isShown: isText(key) };
    })
  );
  const names = new Set(contenders.filter(({ isShown }) => isShown).map(({ name }) => name));
  const page = pageOf([...names].sort(), requestedPage);
  const items = await permitted(page.items.map((name) => readLock(client, name)));
  return { ...page, items, hasBinaryNames: contenders.some(({ isShown }) => !isShown) };
}

/** The keys of every lease, or null if the store does not list them all in a few requests. */
async function keysOfFewLeases(
  client: KvorumClient,
): Promise<Map<bigint, readonly Uint8Array[]> | null> {
  const ids = await listLeases(client);
  if (ids === undefined || ids.length > INSPECTED_LEASES_MAX) return null;
  const leases = await permitted(ids.map((id) => readLease(client, id)));
  if (leases.length < ids.length || leases.some(({ keys }) => keys === null)) return null;
  return new Map(leases.map(({ keys }, i) => [ids[i], keys ?? []]));
}

/**
 * Reads the lock that a user has named, in the notation of the Keys page. That page shows the lock
 * NAME as the folder `NAME/` with a key for each contender, so those find the lock too.
 */
export async function lookUpLocks(client: KvorumClient, text: string): Promise<LockQueue[]> {
  const key = textToKey(text);
  if (!isText(key)) {
    throw new Error(
      "This page cannot show a lock whose name is not UTF-8. Open its folder in Keys",
    );
  }
  const name = toText(key);
  const owner = (SHARED_KEY.exec(name) ?? KEY_OR_FOLDER.exec(name))?.[1];
  const exact = await readLock(client, name);
  const others = await permitted(owner === undefined ? [] : [readLock(client, owner)]);
  const held = [exact, ...others].filter(({ contenders }) => contenders.length > 0);
  if (held.length > 0) return held;
  // A pasted name often has a space at its end, but a lock's own name may have one too.
  const trimmed = text.trim();
  return trimmed === text || trimmed === "" ? [exact] : await lookUpLocks(client, trimmed);
}

function isText(key: Uint8Array): boolean {
  return equalBytes(encodeUtf8(toText(key)), key);
}

/** As in etcd, each contender for the lock NAME owns the key NAME/LEASE. */
function lockNameOf(key: string, lease: bigint): string | undefined {
  const suffix = [`/${formatId(lease)}`, `/${lease}`].find((each) => key.endsWith(each));
  return suffix === undefined ? SHARED_KEY.exec(key)?.[1] : key.slice(0, -suffix.length);
}

/** Reads one lock. Its oldest contender holds it, as do all readers ahead of the first writer. */
async function readLock(client: KvorumClient, name: string): Promise<LockQueue> {
  const { holders, waiters, more } = await queryLock(client, name, { ...WAIT, limit: QUEUE_MAX });
  const contenders = [...holders, ...waiters].map(({ lease, label, mode, token }, i) => ({
    lease: formatId(lease),
    label: label.slice(0, LABEL_LENGTH_MAX),
    mode,
    token,
    isHolder: i < holders.length,
  }));
  return { name, contenders, more };
}
