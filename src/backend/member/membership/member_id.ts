import { compareBytes, concatBytes } from "../../../base/bytes.ts";
import type { ClusterId, MemberId } from "../../../base/ids.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";

async function first8(parts: readonly Uint8Array[]): Promise<bigint> {
  const digest = await crypto.subtle.digest("SHA-1", new Uint8Array(concatBytes(parts)));
  return new DataView(digest).getBigUint64(0);
}

/**
 * Computes an initial member's ID as etcd does, so that tools can derive it: SHA-1 of the sorted
 * peer URLs and the cluster token.
 *
 * Ref: etcd server/etcdserver/api/membership/member.go.
 */
export function memberIdOf(peerUrls: readonly string[], clusterToken: string): Promise<MemberId> {
  const urls = peerUrls.map((url) => encodeUtf8(url)).sort(compareBytes);
  return first8([...urls, encodeUtf8(clusterToken)]);
}

/**
 * Computes a cluster ID: SHA-1 of the initial members' IDs in ascending order.
 * @param origin Identifies the initial data, if the cluster does not start empty. Safety: members
 * bootstrapped from different data have matching logs, and only a different cluster ID keeps them
 * apart.
 */
export function clusterIdOf(memberIds: readonly MemberId[], origin = ""): Promise<ClusterId> {
  const sorted = [...memberIds].sort((a, b) => (a < b ? -1 : 1));
  const view = new DataView(new ArrayBuffer(8 * sorted.length));
  sorted.forEach((id, i) => view.setBigUint64(8 * i, id));
  return first8([new Uint8Array(view.buffer), encodeUtf8(origin)]);
}
