import { assert } from "../../base/assert.ts";
import type { ResponseHeader } from "../../proto/header.ts";
import type { Backend } from "../../backend/backend.ts";

/** The header of this member's response at a revision. */
export function responseHeader(
  backend: Pick<Backend, "clusterId" | "memberId" | "term" | "leader">,
  revision: number,
): ResponseHeader {
  const { clusterId, memberId, term, leader } = backend;
  return { clusterId, memberId, revision, raftTerm: term, leaderId: leader };
}

/** The header of another service's response, which is always set. */
export function headerOf(response: { readonly header?: ResponseHeader }): ResponseHeader {
  assert(response.header !== undefined, "A response has no header");
  return response.header;
}
