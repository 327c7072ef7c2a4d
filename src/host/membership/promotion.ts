import { type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { pause } from "../../platform/wait.ts";
import type { MemberRecord } from "../../core/state_machine/member.ts";
import { type ChangeContext, proposeChange } from "./own_changes.ts";

const RETRY_MS = 250;
/** A learner reports why it is not promoted after this time. */
const REPORT_AFTER_MS = 15_000;

/** What a joining member does next. */
export type PromotionStep =
  /** The member is already a voter. */
  | "done"
  /** The member waits until the cluster has stored its name and storage ID. */
  | "publish"
  /** The member waits until another learner with its name has left. */
  | "wait"
  /** The member leaves the cluster, because another member has its name. */
  | "leave"
  | "promote";

/** Decides the next step of the member `id` from its applied member table. */
export function promotionStep(id: MemberId, members: readonly MemberRecord[]): PromotionStep {
  const own = members.find((member) => member.id === id);
  if (own?.isLearner === false) return "done";
  // Safety: the cluster must record a voter's storage ID, or a process with empty storage could
  // take the voter's member ID. One log entry publishes both the storage ID and the name.
  if (own === undefined || own.name === "") return "publish";
  // The log orders the names. If two learners publish the same name, the second sees the conflict
  // before it requests promotion.
  const namesakes = members.filter((other) => other !== own && other.name === own.name);
  if (namesakes.length === 0) return "promote";
  return namesakes.some((other) => !other.isLearner || other.id < id) ? "leave" : "wait";
}

/**
 * Requests the member's promotion from the leader, which grants it once the member has caught up.
 * Resolves when the member is a voter, has stopped, or has left because its name is taken.
 */
export async function becomeVoter(context: ChangeContext, name: string): Promise<void> {
  const { member, signal, report } = context;
  const { memberId: id, machine, clock } = member;
  // A restarted member knows its role only once it has applied its log.
  if (!await member.ready) return;
  const startMs = clock.nowMs();
  const taken = `another member has the name ${JSON.stringify(name)}`;
  while (!signal.aborted) {
    const step = promotionStep(id, machine.members.list());
    if (step === "done") return;
    if (step === "leave") {
      // The removal stops this member, possibly before it learns the outcome.
      report(`Cannot join: ${taken}. Delete this member's storage, and rename it`);
      if (await proposeChange(context, { kind: "remove", id }, name) === null) return;
    }
    let problem = step === "wait" ? `${taken}. Remove one of the two` : null;
    if (step === "promote" && member.leader !== NO_MEMBER) {
      const failure = await proposeChange(context, { kind: "promote", id }, name);
      if (failure === null) return;
      problem = failure.message;
    }
    if (problem !== null && !signal.aborted && clock.nowMs() - startMs >= REPORT_AFTER_MS) {
      report(`This member is not a voter yet: ${problem}`);
    }
    await pause(clock, RETRY_MS, signal);
  }
}
