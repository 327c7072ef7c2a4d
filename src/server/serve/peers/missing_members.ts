import type { Clock, Stoppable } from "../../../base/clock.ts";
import { formatId, type MemberId, NO_MEMBER } from "../../../base/ids.ts";
import type { MemberRecord } from "../../../core/state_machine/member.ts";
import type { MemberStatus } from "../../../backend/status.ts";
import { CloseCode } from "../../../net/peer/close_code.ts";
import type { TransportEvent } from "../../../net/peer/transport_event.ts";
import type { Logger } from "../monitoring/log.ts";

/** The interval at which a member checks for a leader, and logs its absence. */
const LEADERLESS_MS = 7_000;

/** Connections that have ended in silence count for this long. */
const SILENCE_MEMORY_MS = 60_000;

/** Advice for when the missing members were replaced by others. */
const REPLACED_ADVICE =
  "restart with --initial-cluster-state existing and the current members in --initial-cluster";

/** A disconnected member, in the form in which it is logged. */
export interface MissingMember {
  readonly id: string;
  readonly name: string;
  readonly "peer-urls": readonly string[];
  /** When it was last connected, or else when this member started. */
  readonly since: string;
  /** Why the last connection or attempt failed. */
  readonly error: string;
}

interface Contact {
  connections: number;
  lostAtMs: number;
  error: string;
  /** When its connections have recently ended in silence. */
  silencesAtMs: number[];
  /** Both connections end in one outage, so only the first after a new connection counts. */
  hasReconnected: boolean;
}

/** Tracks which members are disconnected, since when, and why. */
export class MissingMembers {
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  readonly #contacts = new Map<MemberId, Contact>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAtMs = clock.nowMs();
  }

  /** Records a transport event about a member. */
  note(event: TransportEvent & { readonly peer: MemberId }): void {
    const contact = this.#contactOf(event.peer);
    this.#contacts.set(event.peer, contact);
    if (event.type === "connected") {
      contact.connections++;
      contact.hasReconnected = true;
    } else if (event.type === "disconnected") {
      contact.connections--;
      contact.lostAtMs = this.#clock.nowMs();
      if (event.code === CloseCode.Silent && contact.hasReconnected) {
        contact.silencesAtMs = [...this.#recentSilences(contact), contact.lostAtMs];
        contact.hasReconnected = false;
      }
    }
    if ("reason" in event) contact.error = event.reason;
  }

  /** The disconnected ones among `members`. */
  among(members: readonly MemberRecord[]): MissingMember[] {
    const epochMs = this.#clock.wallMs() - this.#clock.nowMs();
    return members.flatMap(({ id, name, peerUrls }) => {
      const { connections, lostAtMs, error } = this.#contactOf(id);
      if (connections > 0) return [];
      const since = new Date(epochMs + lostAtMs).toISOString();
      return [{ id: formatId(id), name, "peer-urls": peerUrls, since, error }];
    });
  }

  /** How often in the last minute a member was connected, and then fell silent. */
  silenceCountOf(id: MemberId): number {
    return this.#recentSilences(this.#contactOf(id)).length;
  }

  #recentSilences({ silencesAtMs }: Contact): number[] {
    return silencesAtMs.filter((atMs) => this.#clock.nowMs() - atMs < SILENCE_MEMORY_MS);
  }

  #contactOf(id: MemberId): Contact {
    return this.#contacts.get(id) ?? {
      connections: 0,
      lostAtMs: this.#startedAtMs,
      error: "not reached yet",
      silencesAtMs: [],
      hasReconnected: false,
    };
  }
}

/** Logs the missing members repeatedly while there is no leader. */
export function watchLeader(
  clock: Clock,
  member: { status(): Pick<MemberStatus, "leader" | "role" | "term"> },
  port: { missing(): MissingMember[] },
  logger: Logger,
  hasPeersFlag = false,
): Stoppable {
  // A normal election is not logged: the leader must be missing at two checks in a row.
  let hadLeader = false;
  return clock.every(LEADERLESS_MS, () => {
    const { role, term, leader } = member.status();
    const hasLeader = leader !== NO_MEMBER;
    if (!hasLeader && !hadLeader) {
      const fields = {
        role,
        "raft-term": term,
        "missing-members": port.missing(),
        "if-they-were-replaced": hasPeersFlag
          ? "list the current members in --peers"
          : REPLACED_ADVICE,
      };
      logger.log(
        "warn",
        "server/peers",
        "no leader: a majority of the members must be reachable",
        fields,
      );
    }
    hadLeader = hasLeader;
  });
}
