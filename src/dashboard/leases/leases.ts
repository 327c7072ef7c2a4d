import { formatId } from "../../base/ids.ts";
import { type KvorumClient, KvorumError } from "../../client/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { readKeys } from "../keys/key_listing.ts";
import type { Span } from "../session/permitted_ranges.ts";

/** Each lease costs a request, so only this many are inspected. */
const LEASES_MAX = 50;
/** The most keys that are read to find the leases of a user who may not list them. */
export const SCANNED_KEYS_MAX = 10_000;
/** The interval at which the page reads leases again. */
export const LEASES_POLL_MS = 3_000;
/** The options of each polled request. */
export const WAIT = { deadlineMs: 3_000 };

/** A lease and its keys. */
export interface LeaseRow {
  /** In hexadecimal. */
  readonly id: string;
  readonly remainingSeconds: number;
  readonly ttlSeconds: number;
  /** Null if they exceed the store's limit for a request. */
  readonly keys: readonly Uint8Array[] | null;
}

/** A list of the leases that the user may inspect, truncated if there are many. */
export interface LeaseOverview {
  readonly leaseCount: number;
  /** Whether only the first {@linkcode SCANNED_KEYS_MAX} readable keys were checked for leases. */
  readonly isPartial: boolean;
  readonly leases: readonly LeaseRow[];
}

/**
 * Reads the overview.
 * @param readable The keys that the user may read.
 * @throws {KvorumError} without a quorum
 */
export async function readLeases(
  client: KvorumClient,
  readable: readonly Span[],
): Promise<LeaseOverview> {
  // As in etcd, listing leases takes read access to the keys of all of them.
  const [listed] = await permitted([client.leases.list(WAIT).catch(ignoreTooMuch)]);
  const { keysByLease, isPartial } = listed === undefined
    ? await leasesOfKeys(client, readable)
    : { keysByLease: null, isPartial: false };
  const ids = listed ?? [...keysByLease?.keys() ?? []];
  const leases = (await permitted(
    ids.slice(0, LEASES_MAX).map((id) => readLease(client, id, keysByLease?.get(id))),
  )).filter(({ remainingSeconds }) => remainingSeconds >= 0);
  return { leaseCount: ids.length, isPartial, leases };
}

/**
 * Reads a lease, with its keys unless they are `known`. One that has ended has negative time left.
 */
export async function readLease(
  client: KvorumClient,
  id: bigint,
  known?: readonly Uint8Array[],
): Promise<LeaseRow> {
  const listed = known === undefined
    ? await client.leases.state(id, { ...WAIT, keys: true }).catch(ignoreTooMuch)
    : undefined;
  const state = listed ?? await client.leases.state(id, WAIT);
  return { ...state, id: formatId(id), keys: known ?? listed?.keys ?? null };
}

/** Reads a lease ID in hexadecimal. etcd's IDs are signed. */
export function parseLeaseId(text: string): bigint {
  const [, minus, digits] = /^(-?)([\da-f]{1,16})$/i.exec(text) ?? [];
  if (digits === undefined) throw new Error("A lease ID has up to 16 hexadecimal digits");
  return BigInt(`0x${digits}`) * (minus === "" ? 1n : -1n);
}

/** A paged store limits the leases and keys in a response. */
function ignoreTooMuch(error: unknown): undefined {
  if (!(error instanceof KvorumError && error.code === "RESOURCE_EXHAUSTED")) throw error;
}

/** Finds the leases that are attached to readable keys. */
async function leasesOfKeys(client: KvorumClient, readable: readonly Span[]) {
  const kvs = await readKeys(client, readable, EMPTY_BYTES, SCANNED_KEYS_MAX + 1);
  const keysByLease = new Map<bigint, Uint8Array[]>();
  for (const { key, lease } of kvs) {
    if (lease === 0n) continue;
    if (!keysByLease.has(lease)) keysByLease.set(lease, []);
    keysByLease.get(lease)?.push(key);
  }
  return { keysByLease, isPartial: kvs.length > SCANNED_KEYS_MAX };
}

/** The results of the reads that the user's roles allow. */
export async function permitted<T>(reads: readonly Promise<T>[]): Promise<T[]> {
  return (await Promise.allSettled(reads)).flatMap((read) => {
    if (read.status === "fulfilled") return [read.value];
    if (read.reason instanceof KvorumError && read.reason.code === "PERMISSION_DENIED") return [];
    throw read.reason;
  });
}
