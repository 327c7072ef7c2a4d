import type { MemberId } from "../../base/ids.ts";
import type { MemberRecord as KnownMember } from "../../core/state_machine/member.ts";
import {
  type MembershipChange,
  NO_STORAGE_ID,
} from "../../core/state_machine/membership_change.ts";
import type {
  Member,
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberRemoveRequest,
  MemberUpdateRequest,
} from "../../proto/cluster.ts";
import { type CallContext, proposeOptions, requireServing } from "../call_context.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import { responseHeader } from "./header.ts";
import { compareBytes, concatBytes } from "../../base/bytes.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { rpcError } from "../errors.ts";

/** Options for membership changes. */
export interface ClusterOptions {
  /** The maximum number of learners: etcd's `--max-learners`. */
  readonly learnersMax: number;
  /** Rejects changes that could lose the quorum: etcd's `--strict-reconfig-check`. */
  readonly isStrict: boolean;
  /** Whether a member may have these peer URLs. */
  readonly acceptsPeerUrls: (urls: readonly string[]) => boolean;
}

/** etcd's defaults. */
const DEFAULT_CLUSTER_OPTIONS: ClusterOptions = {
  learnersMax: 1,
  isStrict: true,
  acceptsPeerUrls: (urls) => urls.length > 0 && urls.every(isEtcdPeerUrl),
};

/** etcd's Cluster service: membership. Its response headers carry no revision. */
export class ClusterService {
  readonly #backend: Backend;
  readonly #options: ClusterOptions;

  constructor(backend: Backend, options: Partial<ClusterOptions> = {}) {
    this.#backend = backend;
    this.#options = { ...DEFAULT_CLUSTER_OPTIONS, ...options };
  }

  /** All members by ascending id. */
  async memberList(request: MemberListRequest, context: CallContext): Promise<MemberListResponse> {
    requireServing(this.#backend, context, { allowLearner: false });
    if (request.linearizable) {
      await this.#backend.linearize({ ...proposeOptions(context), ...NO_LEASES });
    }
    return this.#members();
  }

  /** Adds a member, which the operator starts afterwards. */
  async memberAdd(request: MemberAddRequest, context: CallContext): Promise<MemberAddResponse> {
    requireServing(this.#backend, context, { allowLearner: false });
    const peerUrls = this.#checkPeerUrls(request.peerUrls);
    const { learnersMax } = this.#options;
    // A voter without a URL could never start, because `join` finds an added member by its URLs.
    if (peerUrls.length === 0 && !request.isLearner) throw rpcError("bad member urls");
    const id = peerUrls.length === 0 ? this.#backend.prng.id() : await this.#unusedId(peerUrls);
    const what = { id, peerUrls, instanceId: NO_STORAGE_ID };
    await this.#change(
      request.isLearner ? { kind: "addLearner", ...what, learnersMax } : { kind: "add", ...what },
      context,
    );
    const { isLearner } = request;
    return { ...this.#members(), member: { id, name: "", peerUrls, clientUrls: [], isLearner } };
  }

  /** Removes a member permanently. */
  async memberRemove(
    { id }: MemberRemoveRequest,
    context: CallContext,
  ): Promise<MemberListResponse> {
    requireServing(this.#backend, context, { allowLearner: false });
    await this.#change({ kind: "remove", id }, context);
    return this.#members(id);
  }

  /** Changes a member's peer URLs. */
  async memberUpdate(
    { id, peerUrls }: MemberUpdateRequest,
    context: CallContext,
  ): Promise<MemberListResponse> {
    requireServing(this.#backend, context, { allowLearner: false });
    await this.#change({ kind: "update", id, peerUrls: this.#checkPeerUrls(peerUrls) }, context);
    return this.#members();
  }

  /** Promotes a learner to a voter. */
  async memberPromote(
    { id }: MemberPromoteRequest,
    context: CallContext,
  ): Promise<MemberListResponse> {
    requireServing(this.#backend, context, { allowLearner: false });
    await this.#change({ kind: "promote", id }, context);
    return this.#members();
  }

  /**
   * Validates and sorts peer URLs.
   * @throws {RpcError} if they are invalid
   */
  #checkPeerUrls(urls: readonly string[]): string[] {
    const checked = urls.map((url) => url.trim()).sort();
    if (!this.#options.acceptsPeerUrls(checked)) throw rpcError("bad member urls");
    return checked;
  }

  /** A member that was added and removed within this second has used up the ID for its URLs. */
  async #unusedId(peerUrls: readonly string[]): Promise<MemberId> {
    const { clock, machine } = this.#backend;
    for (let wallMs = clock.wallMs();; wallMs += 1_000) {
      const id = await newMemberId(peerUrls, wallMs);
      if (!machine.members.wasRemoved(id)) return id;
    }
  }

  #change(change: MembershipChange, context: CallContext): Promise<void> {
    const { signal, confirm } = context;
    return this.#backend.changeMembers(change, {
      force: !this.#options.isStrict,
      ...(signal === undefined ? {} : { signal }),
      ...(confirm === undefined ? {} : { confirm }),
    });
  }

  /**
   * @param except A removed member. One that removed itself may not have applied the change yet.
   */
  #members(except?: MemberId): MemberListResponse {
    const { machine, clientUrls } = this.#backend;
    const members = machine.members.list().filter(({ id }) => id !== except)
      .map((member) => clientUrls === undefined ? member : { ...member, clientUrls });
    return { header: responseHeader(this.#backend, 0), members: members.map(toMessage) };
  }
}

function toMessage({ id, name, peerUrls, clientUrls, isLearner }: KnownMember): Member {
  return { id, name, peerUrls: [...peerUrls], clientUrls: [...clientUrls], isLearner };
}

/**
 * Whether a URL is an HTTP origin with a port, or a Unix socket. Ref: etcd
 * client/pkg/types/urls.go.
 */
export function isEtcdPeerUrl(text: string): boolean {
  if (/^unix:\/\/.+/.test(text)) return true;
  const match = /^https?:\/\/(\[[0-9A-Fa-f:.]+\]|[^/:?#@[\]]+):(\d{1,5})$/.exec(text);
  return match !== null && Number(match[2]) <= 65_535;
}

/**
 * The ID of a new member, as etcd computes it: SHA-1 over its sorted peer URLs and the Unix time in
 * seconds. Ref: etcd membership/member.go.
 */
export async function newMemberId(peerUrls: readonly string[], wallMs: number): Promise<MemberId> {
  const parts = peerUrls.map(encodeUtf8).sort(compareBytes);
  parts.push(encodeUtf8(String(Math.floor(wallMs / 1_000))));
  const digest = await crypto.subtle.digest("SHA-1", new Uint8Array(concatBytes(parts)));
  return new DataView(digest).getBigUint64(0);
}
