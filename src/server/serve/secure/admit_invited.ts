/** The cluster's side of `kvorum serve --join`. */
import { BodyIntake, readBody } from "../../../api/gateway/body_intake.ts";
import { type CallContext, INTERNAL_CONTEXT } from "../../../api/call_context.ts";
import { toRpcError } from "../../../api/errors.ts";
import { pathOf } from "../../../api/request_url.ts";
import type { Services } from "../../../api/services/services.ts";
import type { FetchHandler } from "../../../api/serving_stack.ts";
import { formatId } from "../../../base/ids.ts";
import { remoteOf } from "../../../base/remote.ts";
import { GrpcCode, RpcError } from "../../../base/rpc_error.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import type { Member as ListedMember } from "../../../proto/cluster.ts";
import type { Member } from "../../../backend/member/member.ts";
import { isInvited } from "./invitation.ts";
import type { SecureFolder } from "./secure_folder.ts";

/** The path at which a member accepts invitations. */
export const JOIN_PATH = "/kvorum/join";
/** The path of the CA certificate, for clients and joining members. */
export const AUTHORITY_PATH = "/kvorum/ca.pem";

/**
 * The response to an invalid or expired invitation. Joining members of all releases match this
 * text.
 */
export const NOT_INVITED =
  "the invitation is invalid or has expired: create another with `kvorum invite`";

/** The start of the response to a member that has lost its data; matched in the same way. */
export const KNOWN_WITH_DATA = "the cluster has a member at this address, which had data";

/** A joining member's request. It is repeated until the member has caught up and is promoted. */
export interface JoinRequest {
  readonly secret: string;
  readonly peerUrls: readonly string[];
}

/** The response to a valid {@linkcode JoinRequest}. */
export interface JoinResponse {
  /**
   * The CA's private key, so that the new member can admit others after the first member is gone.
   */
  readonly authorityKey: string;
  readonly peerUrls: readonly string[];
  /** Whether the new member is still a learner, and must repeat its request. */
  readonly isLearner: boolean;
}

/**
 * Serves the join and CA paths, and passes every other request to `rest`.
 *
 * A new member is a learner until it has caught up, so the quorum never depends on a machine that
 * may not arrive.
 */
export function admitInvited(
  rest: FetchHandler,
  folder: SecureFolder,
  self: Member,
  services: Services,
): FetchHandler {
  const intake = new BodyIntake(self.clock);
  return async (request) => {
    const path = pathOf(request.url);
    if (path !== JOIN_PATH && path !== AUTHORITY_PATH) return await rest(request);
    const authority = await folder.authority();
    if (authority === null) return new Response(null, { status: 404 });
    if (path === AUTHORITY_PATH) {
      return new Response(authority.cert, {
        headers: { "content-type": "application/x-pem-file" },
      });
    }
    const join = parseRequest(decodeUtf8(await readBody(request, intake)));
    if (join === null || !isInvited(authority, join.secret, self.clock.wallMs())) {
      return new Response(`${NOT_INVITED}\n`, { status: 403 });
    }
    try {
      const context = { ...INTERNAL_CONTEXT, remote: remoteOf(request) };
      const { isLearner } = await addOrPromote(services, join.peerUrls, context);
      const { members } = self.machine;
      const response: JoinResponse = {
        authorityKey: authority.key,
        peerUrls: members.list().flatMap(({ peerUrls }) => peerUrls),
        isLearner,
      };
      return Response.json(response);
    } catch (error) {
      return new Response(`${toRpcError(error).message}\n`, { status: 503 });
    }
  };
}

/** Adds a learner with these peer URLs, or promotes the existing one. */
async function addOrPromote(
  { cluster }: Services,
  peerUrls: readonly string[],
  context: CallContext,
): Promise<ListedMember> {
  const { members } = await cluster.memberList({ linearizable: true }, INTERNAL_CONTEXT);
  const known = members.find((member) => member.peerUrls.some((url) => peerUrls.includes(url)));
  if (known === undefined) {
    const request = { peerUrls: [...peerUrls], isLearner: true };
    return (await cluster.memberAdd(request, context)).member!;
  }
  if (!known.isLearner) {
    // A member without a name has never started, and may have missed the previous response.
    if (known.name === "") return known;
    const id = formatId(known.id);
    throw new RpcError(
      GrpcCode.ALREADY_EXISTS,
      `${KNOWN_WITH_DATA}: if the data is lost, run kvorum member remove ${id} and join again`,
    );
  }
  try {
    await cluster.memberPromote({ id: known.id }, context);
    return { ...known, isLearner: false };
  } catch (error) {
    if (toRpcError(error).code !== GrpcCode.FAILED_PRECONDITION) throw error;
    // The learner has not caught up yet, and retries.
    return known;
  }
}

function parseRequest(text: string): JoinRequest | null {
  try {
    const { secret, peerUrls } = Object(JSON.parse(text)) as Record<string, unknown>;
    const isValid = typeof secret === "string" && Array.isArray(peerUrls) &&
      peerUrls.every((url) => typeof url === "string");
    return isValid ? { secret, peerUrls } : null;
  } catch {
    return null;
  }
}
