import type { Member } from "../../../backend/member/member.ts";
import type { Bootstrap } from "../../../backend/member/options.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/clock.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { Prng } from "../../../base/prng.ts";
import { sleep } from "../../../base/sleep.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { connect } from "../../../client/connect.ts";
import { type ErrorCode, KvorumError } from "../../../client/errors.ts";
import { pause } from "../../../platform/wait.ts";
import type { MemberRecord } from "../../../core/state_machine/member.ts";
import { CLUSTER, type MemberListResponse } from "../../../proto/cluster.ts";
import { expectedAt, type ExpectedMember } from "../../membership/legacy/first_start.ts";
import type { MemberList } from "../../membership/member_list.ts";
import type { JoinOptions } from "../options.ts";
import { stopError } from "./advice.ts";
import { canonicalUrl } from "../../membership/peer_urls.ts";

const TIMEOUT_MS = 60_000;
/** The deadline of one call, and the delay before the next attempt. */
const CALL_MS = 5_000;
const RETRY_MS = 250;
/** How often a list must show lost data. The responder may not have applied the removal yet. */
const LOST_DATA_LISTS = 8;
/** A learner that still has no member list after this time reports the cause. */
const REPORT_AFTER_MS = 15_000;
/** Errors that no retry can fix. */
const PERMANENT_CODES: readonly ErrorCode[] = [
  "INVALID_ARGUMENT",
  "PERMISSION_DENIED",
  "UNAUTHENTICATED",
  "UNIMPLEMENTED",
];

/** A member list from the client API, which has no log index or level. */
type ClientList = Pick<MemberList, "clusterId" | "members" | "startedIds">;

/** The member that joins. */
interface Self {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clock: Clock;
  readonly prng: Prng;
}

/**
 * Joins a cluster as a learner, through the membership API that an operator would use.
 * `becomeVoter` then requests the promotion.
 *
 * Each step follows from the cluster's member list and this member's storage, so the join resumes
 * after a crash or a lost response. A learner does not count toward the quorum, so a join that
 * never finishes costs the cluster nothing.
 */
export class Joiner {
  /** The members that the cluster listed last. */
  members: readonly MemberRecord[] = [];
  readonly #options: JoinOptions;
  readonly #self: Self;

  constructor(options: JoinOptions, self: Self) {
    this.#options = options;
    this.#self = { ...self, peerUrls: self.peerUrls.map(canonicalUrl) };
  }

  /**
   * Returns the identity for empty storage, after adding a learner unless one awaits this member.
   * @throws {KvorumError} if the cluster rejects the calls, or does not add it before the timeout
   * @throws {Error} if the cluster knows this member with other storage
   */
  add(): Promise<Bootstrap> {
    return this.#withClient((client) => this.#add(client));
  }

  async #add(client: KvorumClient): Promise<Bootstrap> {
    const { clock } = this.#self;
    const endMs = clock.nowMs() + (this.#options.timeoutMs ?? TIMEOUT_MS);
    let lostDataCount = 0;
    while (true) {
      try {
        const list = await this.#list(client);
        const { id, hasStarted } = this.#findSelf(list) ?? await this.#addLearner(client);
        if (!hasStarted) return { clusterId: list.clusterId, memberId: id, initialMembers: [] };
        if (++lostDataCount === LOST_DATA_LISTS) throw takenError(id);
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        if (PERMANENT_CODES.includes(error.code) || clock.nowMs() >= endMs) {
          throw new KvorumError(error.code, explain(error), { cause: error });
        }
      }
      await sleep(clock, RETRY_MS);
    }
  }

  /**
   * Resolves when the member has its own member table or has stopped.
   * @param onMembers Called when {@linkcode Joiner.members} has changed.
   */
  async followList(
    member: Member,
    signal: AbortSignal,
    onMembers: () => void,
    report: (problem: string, kind?: string) => void,
  ): Promise<void> {
    const { clock } = this.#self;
    const startMs = clock.nowMs();
    const isJoining = (): boolean => !signal.aborted && member.machine.members.size === 0;
    if (!isJoining()) return;
    await this.#withClient(async (client) => {
      while (isJoining()) {
        try {
          const { clusterId } = await this.#list(client, signal);
          if (clusterId === member.clusterId) onMembers();
          else report("Cannot join: this storage began to join another cluster. Delete it");
        } catch (error) {
          if (!isJoining()) return;
          if (!(error instanceof KvorumError)) throw error;
          const isLate = clock.nowMs() - startMs >= REPORT_AFTER_MS;
          if (isLate || PERMANENT_CODES.includes(error.code)) report(explain(error), error.code);
        }
        await pause(clock, RETRY_MS, signal);
      }
    });
  }

  async #withClient<T>(use: (client: KvorumClient) => Promise<T>): Promise<T> {
    const { endpoints, timeoutMs = TIMEOUT_MS, ...credentials } = this.#options;
    const { clock, prng } = this.#self;
    const deadlineMs = Math.min(timeoutMs, CALL_MS);
    const client = connect(endpoints, { ...credentials, clock, prng, deadlineMs });
    try {
      return await use(client);
    } finally {
      await client.close();
    }
  }

  /** The list is not linearizable, because a cluster that awaits its second voter has no quorum. */
  async #list(client: KvorumClient, signal?: AbortSignal): Promise<ClientList> {
    const toRequest = () => ({ linearizable: false });
    const list = await client.call(CLUSTER.MemberList, toRequest, toList, signal && { signal });
    this.members = list.members;
    return list;
  }

  #findSelf(list: ClientList): ExpectedMember | null {
    const namesake = list.members.find(({ name }) => name === this.#self.name);
    if (namesake !== undefined) return { id: namesake.id, hasStarted: true };
    return expectedAt(list, this.#self.peerUrls);
  }

  #addLearner(client: KvorumClient): Promise<ExpectedMember> {
    const toRequest = () => ({ peerUrls: [...this.#self.peerUrls], isLearner: true });
    return client.call(CLUSTER.MemberAdd, toRequest, ({ member }) => {
      if (member !== undefined) return { id: member.id, hasStarted: false };
      throw new KvorumError("INTERNAL", "the response does not include the new member");
    });
  }
}

function toList({ header, members }: MemberListResponse): ClientList {
  return {
    clusterId: header?.clusterId ?? 0n,
    members: members.map((member) => ({
      ...member,
      peerUrls: member.peerUrls.map(canonicalUrl),
      instanceId: EMPTY_BYTES,
    })),
    // An added member publishes its name together with its storage ID.
    startedIds: members.filter(({ name }) => name !== "").map(({ id }) => id),
  };
}

function takenError(id: MemberId): Error {
  const { message } = stopError("lost data", id, "the cluster");
  return new Error(`${message}. If this member is new, give it a name and peerUrls of its own`);
}

function explain({ code, message }: KvorumError): string {
  const advice = PERMANENT_CODES.includes(code)
    ? "The option join needs the endpoint of a Raft member and, with authentication, the user and " +
      "password or the token of a user with the role root"
    : "Check join.endpoints, and that all members run; remove a lost one with memberRemove";
  return `Cannot join the cluster: ${message}. ${advice}`;
}
