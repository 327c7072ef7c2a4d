/** Gathers the facts for `admission_step.ts`, and proposes the change that it decides. */
import { MemberError } from "../../../backend/errors.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { MemberRecord } from "../../../core/state_machine/member.ts";
import { proposeChanges } from "../own_changes.ts";
import { isPeerUrl } from "../peer_urls.ts";
import { admissionStep, challengeStep, predecessorsOf } from "./admission_step.ts";
import { explainRefusal } from "./advice.ts";
import type { RunningContext } from "./context.ts";
import { memberIdFor } from "./ids.ts";
import type { Message, Profile } from "./messages.ts";

type Verdict = Pick<Message, "kind" | "text">;

/** Handles a request to join, and proposes at most one log entry for its sender. */
export async function admit(context: RunningContext, sender: Profile): Promise<Verdict> {
  const { member, contacts, wording } = context;
  const { members, level } = member.machine;
  const { self: newcomer } = sender;
  if (!isValid(newcomer)) return refusal("its name, ID or peer URLs are invalid");
  if (sender.levelMax < level) {
    return refusal(`the cluster is at feature level ${level}. Run the same release as its members`);
  }
  try {
    await member.linearize();
  } catch (error) {
    if (error instanceof MemberError) return refusal(error.message);
    throw error;
  }
  // The sender is verified last. Otherwise a delayed request could remove the member that has since
  // replaced its sender.
  const absentIds = await absentAmong(context, predecessorsOf(newcomer, members.list()));
  const problem = await challenge(context, newcomer);
  if (problem !== null) return refusal(problem);
  const step = admissionStep({
    newcomer,
    wasRemoved: members.wasRemoved(newcomer.id),
    members: members.list(),
    absentIds,
    listLength: contacts.list.length,
  });
  if (step === "admitted" || step === "used") return { kind: step, text: "" };
  if (typeof step === "string") return refusal(explainRefusal(step, wording));
  const failure = await proposeChanges(
    context,
    step.map((change) => ({ change, name: members.get(change.id)?.name || newcomer.name })),
  );
  if (failure === null) {
    const isAdded = step.some(({ kind }) => kind === "addLearner");
    return { kind: isAdded ? "admitted" : "progress", text: "" };
  }
  return refusal(`${failure.message}. Start every member, or remove those that are gone for good`);
}

function isValid({ id, name, instanceId, peerUrls }: MemberRecord): boolean {
  return name !== "" && id === memberIdFor(name, instanceId) && peerUrls.length > 0 &&
    peerUrls.every(isPeerUrl);
}

async function absentAmong(
  { member, mesh, exchange, own }: RunningContext,
  members: readonly MemberRecord[],
): Promise<MemberId[]> {
  const absentIds: MemberId[] = [];
  for (const { id, peerUrls } of members) {
    // A member that was only just admitted responds, but is not connected yet.
    const responses = await Promise.all(
      peerUrls.filter(isPeerUrl).map((url) => exchange.request(url, "profile", own.profile())),
    );
    const responds = responses.some((one) => one.kind !== "failed" && one.profile.self.id === id);
    if (!responds && id !== member.memberId && !mesh.isConnected(id)) absentIds.push(id);
  }
  return absentIds;
}

/**
 * Checks that the newcomer runs at its URLs now, has the secret, and wants to join this cluster.
 * Returns the cause of a refusal, or null.
 */
async function challenge(
  { exchange, own, wording }: RunningContext,
  newcomer: MemberRecord,
): Promise<string | null> {
  for (const url of newcomer.peerUrls) {
    const response = await exchange.request(url, "profile", own.profile());
    if (response.kind === "failed") {
      return `${response.text}. Correct this member's ${wording.peerUrls}`;
    }
    const refused = challengeStep(own.profile(), newcomer, response.profile);
    if (refused !== null) return explainRefusal(refused, wording, url);
  }
  return null;
}

function refusal(text: string): Verdict {
  return { kind: "refused", text };
}
