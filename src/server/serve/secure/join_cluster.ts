/** The new member's side of `kvorum serve --join`. */
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { sleep } from "../../../base/sleep.ts";
import { equalBytes } from "../../../base/bytes.ts";
import type { Member } from "../../../backend/member/member.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import type { Logger } from "../monitoring/log.ts";
import { httpsRequest } from "../../../net/tls/https_request.ts";
import { CERTIFICATE_LABEL, readPem, writePem } from "../../../net/x509/pem.ts";
import { CertificateError } from "../../../net/x509/verify_chain.ts";
import {
  AUTHORITY_PATH,
  JOIN_PATH,
  type JoinRequest,
  type JoinResponse,
  KNOWN_WITH_DATA,
  NOT_INVITED,
} from "./admit_invited.ts";
import { fingerprintOf, type Invitation, readInvitation } from "./invitation.ts";
import type { Authority, SecureFolder } from "./secure_folder.ts";

/** The timeout of one request, which may have to wait for an election. */
const REQUEST_TIMEOUT_MS = 10_000;
/** Joining is retried, because a cluster adds only one member at a time. */
const ATTEMPTS = 60;
const ATTEMPT_MS = 1_000;
/** The file that lists the other members' peer URLs. */
const PEERS_FILE = "peers";
const INVALID_INVITATION =
  "the invitation is invalid or expired; run `kvorum invite` for a new one";

/**
 * Joins the inviting cluster as a learner, and stores the CA and the peer URLs in `folder`. Later
 * starts only read them from there.
 *
 * @param signal Aborts the wait; its reason is thrown.
 * @returns the peer URLs of the other members
 * @throws {CommandError} if the cluster is unreachable or rejects this member
 */
export async function joinCluster(
  folder: SecureFolder,
  text: string,
  peerUrls: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  if (await folder.authority() === null) {
    const invitation = readInvitation(text);
    const cert = await downloadAuthority(invitation, signal);
    const response = await joinWithRetries(invitation, cert, peerUrls, signal);
    const others = response.peerUrls.filter((url) => !peerUrls.includes(url));
    await folder.create({ cert, key: response.authorityKey }, { [PEERS_FILE]: others.join("\n") });
  }
  const peers = await folder.read(PEERS_FILE);
  if (peers !== null) return peers.split("\n").filter((url) => url !== "");
  throw new CommandError(
    `This member bootstrapped its own cluster (keys in ${folder.path}): omit --join, or ` +
      "use a different --data-dir",
  );
}

/**
 * Requests promotion until the member is a voter. The cluster grants it once the member has caught
 * up.
 */
export async function requestPromotion(
  member: Member,
  folder: SecureFolder,
  text: string,
  peerUrls: readonly string[],
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  await member.ready;
  if (!member.isLearner) return;
  while (member.isLearner && !signal.aborted) {
    const { cert } = await folder.authority() as Authority;
    const response = await sendJoinRequest(readInvitation(text), cert, peerUrls, signal);
    if (response === NOT_INVITED) {
      const fields = { error: INVALID_INVITATION, "to-change-it": "kvorum member promote" };
      return logger.log("warn", "server/secure", "this member is still a learner", fields);
    }
    await sleep(member.clock, ATTEMPT_MS);
  }
  if (signal.aborted) return;
  const members = member.machine.members.list().filter(({ isLearner }) => !isLearner).length;
  const fields = { members, "failures-tolerated": Math.floor((members - 1) / 2) };
  logger.log("info", "server/secure", "promoted to voting member", fields);
}

/** Downloads the cluster's CA certificate, which the invitation's fingerprint authenticates. */
async function downloadAuthority(
  { address, fingerprint }: Invitation,
  signal: AbortSignal,
): Promise<string> {
  const url = new URL(AUTHORITY_PATH, `https://${address}`);
  try {
    const { text } = await httpsRequest(url, { verify: "nothing" }, withTimeout(signal));
    // Safety: the fingerprint covers one certificate, so no other one in the response is trusted.
    const [cert] = readPem(text, CERTIFICATE_LABEL).map(writePem);
    if (cert !== undefined && equalBytes(fingerprintOf(cert), fingerprint)) return cert;
  } catch (error) {
    signal.throwIfAborted();
    throw new CommandError(
      `Cannot join: https://${address} is unreachable (${reasonOf(error)}); check that the ` +
        "member is running and that this machine can connect to it",
    );
  }
  throw foreignServer(address, "its CA does not match the invitation");
}

function foreignServer(address: string, reason: string): CommandError {
  return new CommandError(
    `Cannot join: https://${address} is not a member of the inviting cluster: ${reason}`,
  );
}

async function joinWithRetries(
  invitation: Invitation,
  cert: string,
  peerUrls: readonly string[],
  signal: AbortSignal,
): Promise<JoinResponse> {
  let rejection = "";
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    if (attempt > 0) await sleep(PLATFORM_CLOCK, ATTEMPT_MS);
    signal.throwIfAborted();
    const response = await sendJoinRequest(invitation, cert, peerUrls, signal);
    if (response instanceof CertificateError) {
      throw foreignServer(invitation.address, response.message);
    }
    if (typeof response !== "string") return response;
    rejection = response;
    if (rejection === NOT_INVITED || rejection.startsWith(KNOWN_WITH_DATA)) break;
  }
  throw new CommandError(
    `Cannot join: ${rejection === NOT_INVITED ? INVALID_INVITATION : rejection}`,
  );
}

/** Sends one join request. Returns the response, or the reason for its failure. */
async function sendJoinRequest(
  { address, secret }: Invitation,
  cert: string,
  peerUrls: readonly string[],
  signal: AbortSignal,
): Promise<JoinResponse | CertificateError | string> {
  const body: JoinRequest = { secret, peerUrls };
  // The CA signs for members only, whose addresses may have changed since.
  const tls = { ca: cert, verify: "chain" } as const;
  try {
    const url = new URL(JOIN_PATH, `https://${address}`);
    const { status, text } = await httpsRequest(
      url,
      tls,
      withTimeout(signal),
      JSON.stringify(body),
    );
    return status === 200 ? JSON.parse(text) : text.trim();
  } catch (error) {
    return error instanceof CertificateError ? error : reasonOf(error);
  }
}

/** A signal that aborts with `signal` or after the request timeout. */
function withTimeout(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);
}
