import type { FetchHandler } from "../../../api/serving_stack.ts";
import { credentialOf, PEER_REFUSAL, PeerSecret } from "../../../host/membership/peer_secret.ts";
import { PEER_PATH } from "../../../net/peer/hello.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { MEMBERS_PATH } from "../../../host/membership/member_list.ts";

/** The paths that peers request. */
export const PEER_PATHS: readonly string[] = [PEER_PATH, MEMBERS_PATH];

/**
 * The secret that the flags give, or null.
 * @throws {CommandError} if it is too short
 */
export function peerSecretOf(secrets: readonly string[]): PeerSecret | null {
  try {
    return secrets.length === 0 ? null : new PeerSecret(secrets);
  } catch (error) {
    throw new CommandError(`${reasonOf(error)}; make one with: openssl rand -hex 32`);
  }
}

/** Passes on only the requests that present the secret, if there is one. */
export function requirePeerSecret(secret: PeerSecret | null, rest: FetchHandler): FetchHandler {
  if (secret === null) return rest;
  return (request) => {
    if (secret.accepts(credentialOf(request))) return rest(request);
    return Promise.resolve(new Response(PEER_REFUSAL, { status: 403 }));
  };
}
