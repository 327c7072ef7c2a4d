/** Derives member IDs and cluster IDs for the option `peers`. */
import type { InitialMember } from "../../../backend/member/membership/identity.ts";
import { toHex } from "../../../base/hex.ts";
import { type ClusterId, formatId, type MemberId } from "../../../base/ids.ts";
import { sha256 } from "../../../base/sha256.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";

/**
 * Derives a member's ID from its name and storage, so the ID also identifies a learner that has not
 * published its name. Safety: a member with erased storage never reuses an ID that has voted.
 */
export function memberIdFor(name: string, storageId: Uint8Array): MemberId {
  return idOf(["member", name, toHex(storageId)]);
}

/**
 * Derives a cluster's ID from every field of its first snapshot, so initial members that agree on
 * the ID also write the same snapshot.
 */
export function clusterIdFor(founders: readonly InitialMember[]): ClusterId {
  return idOf(["cluster", ...founders.map(({ id, peerUrls }) => [formatId(id), ...peerUrls])]);
}

/** Reads a cluster ID in the hexadecimal form that logs show. Returns null if it is invalid. */
export function parseClusterId(text: string): ClusterId | null {
  const digits = /^(?:0x)?([0-9a-f]{1,16})$/i.exec(text.trim())?.[1];
  return digits === undefined ? null : BigInt(`0x${digits}`) || null;
}

function idOf(parts: readonly unknown[]): bigint {
  return BigInt(`0x${toHex(sha256(encodeUtf8(JSON.stringify(parts))).subarray(0, 8))}`) || 1n;
}
