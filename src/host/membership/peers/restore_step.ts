/**
 * Decides whether a _prepared_ member may start. Its storage holds a restored, forced or created
 * cluster of one.
 *
 * Safety: a one-member cluster needs no other vote, so without this check it could serve beside the
 * old cluster, or beside a second restore.
 */
import { assert } from "../../../base/assert.ts";
import { hasOtherToken } from "./cluster_token.ts";
import type { Survey } from "./contacts.ts";
import type { Profile } from "./messages.ts";

/** What a prepared member does next. */
export type RestoreStep =
  | { readonly kind: "start" }
  | {
    readonly kind: "wait";
    readonly obstacle: "rival" | "other token" | "unconfirmed";
    readonly urls: readonly string[];
  };

/** Decides a prepared member's next step from its peers' responses. */
export function restoreStep(own: Profile, { profiles, failures }: Survey): RestoreStep {
  assert(own.state === "prepared", "Only a prepared member starts a cluster alone");
  const urlsWhere = (test: (peer: Profile) => boolean): string[] =>
    [...profiles].filter(([, peer]) => test(peer)).map(([url]) => url).sort();
  const rivals = urlsWhere((peer) =>
    peer.state !== "empty" && peer.clusterId !== own.clusterId && !hasOtherToken(own, peer)
  );
  if (rivals.length > 0) return { kind: "wait", obstacle: "rival", urls: rivals };
  // A `peers` function may list members that do not exist yet, and may omit others.
  if (own.list.length === 0) return { kind: "start" };
  // A process with another token hides the member that its address stands for.
  const foreign = urlsWhere((peer) => hasOtherToken(own, peer));
  if (foreign.length > 0) return { kind: "wait", obstacle: "other token", urls: foreign };
  if (failures.length > 0) return { kind: "wait", obstacle: "unconfirmed", urls: [] };
  return { kind: "start" };
}
