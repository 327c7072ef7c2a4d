import { formatId } from "../../base/ids.ts";
import { type KvorumClient, KvorumError } from "../../client/mod.ts";
import { scanKeys } from "../keys/key_listing.ts";
import type { Span } from "../session/permitted_ranges.ts";
import { type Page, pageOf } from "../ui/pager.tsx";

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

/**
 * Reads one page of the leases that the user may inspect, in the order of their IDs.
 * @param readable The keys that the user may read.
 * @throws {KvorumError} without a quorum
 */
export async function readLeases(
  client: KvorumClient,
  readable: readonly Span[],
  requestedPage: string | undefined,
  signal: AbortSignal,
): Promise<Page<LeaseRow>> {
  const listed = await listLeases(client);
  const keysByLease = listed === undefined ? await leasesOfKeys(client, readable, signal) : null;
  const ids = listed ?? [...keysByLease?.keys() ?? []];
  const page = pageOf(ids.toSorted((a, b) => a < b ? -1 : 1), requestedPage);
  const leases = await permitted(
    page.items.map((id) => readLease(client, id, keysByLease?.get(id))),
  );
  return { ...page, items: leases.filter(({ remainingSeconds }) => remainingSeconds >= 0) };
}

/** The IDs of all leases, or undefined if the store does not list them for this user. */
export async function listLeases(client: KvorumClient): Promise<readonly bigint[] | undefined> {
  // As in etcd, listing leases takes read access to the keys of all of them.
  const [listed] = await permitted([client.leases.list(WAIT).catch(ignoreTooMuch)]);
  return listed;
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
export async function leasesOfKeys(
  client: KvorumClient,
  readable: readonly Span[],
  signal?: AbortSignal,
): Promise<Map<bigint, Uint8Array[]>> {
  const keysByLease = new Map<bigint, Uint8Array[]>();
  for await (const kvs of scanKeys(client, readable, { signal })) {
    for (const { key, lease } of kvs) {
      if (lease === 0n) continue;
      if (!keysByLease.has(lease)) keysByLease.set(lease, []);
      // A view would keep the whole response in memory.
      keysByLease.get(lease)?.push(key.slice());
    }
  }
  return keysByLease;
}

/** The results of the reads that the user's roles allow. */
export async function permitted<T>(reads: readonly Promise<T>[]): Promise<T[]> {
  return (await Promise.allSettled(reads)).flatMap((read) => {
    if (read.status === "fulfilled") return [read.value];
    if (read.reason instanceof KvorumError && read.reason.code === "PERMISSION_DENIED") return [];
    throw read.reason;
  });
}
