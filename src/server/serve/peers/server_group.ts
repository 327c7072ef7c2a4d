/** Connects `membership/peers/` to a server's flags, TLS settings, log and audit log. */
import { Audit } from "../../../api/audit.ts";
import { INTERNAL_CONTEXT } from "../../../api/call_context.ts";
import { pathOf } from "../../../api/request_url.ts";
import type { FetchHandler } from "../../../api/serving_stack.ts";
import { MemberError } from "../../../backend/errors.ts";
import type { Member } from "../../../backend/member/member.ts";
import type { MemberEvent } from "../../../backend/status.ts";
import { UNKNOWN_REMOTE } from "../../../base/remote.ts";
import { requestOver } from "../../../net/tls/https_request.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { PLATFORM_PRNG } from "../../../platform/prng.ts";
import type { ServeOptions } from "../../flags/serve_flags.ts";
import { MEMBERS_PATH } from "../../../host/membership/member_list.ts";
import { PeerGroup } from "../../../host/membership/peers/peer_group.ts";
import type { Wording } from "../../../host/membership/peers/settings.ts";
import { withoutRepeats } from "../../../host/membership/problem_reports.ts";
import { objectToNewMember } from "../backups/server_backups.ts";
import type { AuditLog } from "../monitoring/audit_log.ts";
import type { Logger } from "../monitoring/log.ts";
import { peerConnector } from "./connect_peer.ts";
import { peerSecretOf } from "./peer_gate.ts";

const WORDING: Wording = {
  peers: "--peers",
  peerUrls: "--initial-advertise-peer-urls",
  peerSecret: "peer secret",
  clusterToken: "--initial-cluster-token",
  clusterId: "--expected-cluster-id",
  force: "start the one with the newest last entry (kvorum data DIR) once with --force-new-cluster",
};

/** The audit log's user for the changes that the cluster makes itself. */
const AUDIT_USER = "(peers)";
const AUDIT_CALLS = {
  add: "Cluster/MemberAdd",
  remove: "Cluster/MemberRemove",
  promote: "Cluster/MemberPromote",
  update: "Cluster/MemberUpdate",
} as const;

/** Sets up automatic membership for a member with `--peers`. Returns null without the flag. */
export function peerGroupOf(
  options: ServeOptions,
  logger: Logger,
  onEvent: (event: MemberEvent) => void,
  cancelled: AbortSignal,
): PeerGroup | null {
  if (options.peers === null) return null;
  const secret = peerSecretOf(options.peerSecrets);
  const connect = peerConnector(options.peerTls?.files ?? null);
  const log = (error: string) =>
    logger.log("warn", "server/peers", "membership problem", { error });
  return new PeerGroup({
    name: options.name,
    peerUrls: options.advertisePeerUrls,
    peers: options.peers,
    secret,
    clusterToken: options.clusterToken,
    clusterId: options.expectedClusterId,
    clock: PLATFORM_CLOCK,
    prng: PLATFORM_PRNG,
    wording: WORDING,
    report: withoutRepeats(PLATFORM_CLOCK, log),
    onEvent,
    objectToNewStore: () => objectToNewMember(options),
    async post(url, { body, headers, signal }) {
      // Safety: without a secret, only TLS authenticates the response.
      if (secret === null && !url.startsWith("https:")) {
        throw new Error("a peer URL must use https:// unless there is a peer secret");
      }
      const socket = await connect(new URL(url.replace(/^http/, "ws")), signal);
      return await requestOver(socket, new URL(url), signal, body, headers);
    },
  }, cancelled);
}

/**
 * Routes membership requests to the group, and all others to `rest`. A web page's POST always has
 * an `Origin` header, so it never reaches the group.
 */
export function withGroup(group: PeerGroup | null, rest: FetchHandler): FetchHandler {
  if (group === null) return rest;
  return (request) => {
    const isOurs = request.method === "POST" && pathOf(request.url) === MEMBERS_PATH;
    return isOurs && !request.headers.has("origin") ? group.serve(request) : rest(request);
  };
}

/** Audits an automatic membership change as if an operator had made the equivalent call. */
export function auditChange(log: AuditLog | null, member: Member, event: MemberEvent): void {
  if (log === null || event.type !== "membershipChanged") return;
  const { change, memberId: id, name, peerUrls, isConfirmed } = event;
  new Audit(member, log.write).record(
    AUDIT_CALLS[change],
    AUDIT_USER,
    { id, name, peerUrls, isLearner: change === "add" },
    { ...INTERNAL_CONTEXT, remote: UNKNOWN_REMOTE },
    isConfirmed ? undefined : new MemberError("timed out", "The change may have been applied"),
  );
}
