import type { MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Roster } from "../../../backend/member/membership/roster.ts";
import type { Clock } from "../../../base/clock.ts";
import { formatId, type MemberId } from "../../../base/ids.ts";

/** What the parts of this folder know about their member. */
export interface ClusterContext {
  readonly identity: MemberIdentity;
  readonly roster: Roster;
  readonly clock: Clock;
  /** Aborts when the member has stopped. */
  readonly signal: AbortSignal;
  /** Runs a task in the background. If it rejects, the member stops with that error. */
  run(task: () => Promise<void>): void;
}

/** A peer as messages name it. */
export function describePeer(roster: Roster, id: MemberId): string {
  const name = roster.get(id)?.name;
  return `member ${name ? JSON.stringify(name) : formatId(id)}`;
}
