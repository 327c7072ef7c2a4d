import { equalBytes } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/clock.ts";
import { sleep } from "../../../base/sleep.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import { encodeMemberAttributes } from "../../../core/state_machine/member.ts";
import { CommandKind } from "../../../proto/command.ts";
import type { Backend } from "../../backend.ts";
import { MemberError } from "../../errors.ts";
import type { MemberIdentity } from "./identity.ts";
import type { Attributes } from "../options.ts";

/** Delay before a failed publication is retried. */
const RETRY_MS = 1_000;

/** Whether the member table already has this member's current attributes. */
function isPublished(machine: Machine, identity: MemberIdentity, own: Attributes): boolean {
  const known = machine.members.get(identity.memberId);
  return known !== undefined && known.name === own.name &&
    equalBytes(known.instanceId, identity.storageIdentity.id) &&
    known.clientUrls.length === own.clientUrls.length &&
    known.clientUrls.every((url, i) => url === own.clientUrls[i]);
}

/**
 * Publishes this member's name, client URLs and storage ID through the log, after which it counts
 * as started. Retries until that succeeds or the member stops.
 */
export async function publishAttributes(
  member: Pick<Backend, "machine" | "ready" | "propose">,
  identity: MemberIdentity,
  own: Attributes,
  clock: Clock,
): Promise<void> {
  const body = encodeMemberAttributes({
    id: identity.memberId,
    name: own.name,
    clientUrls: own.clientUrls,
    instanceId: identity.storageIdentity.id,
  });
  if (!await member.ready) return;
  while (!isPublished(member.machine, identity, own)) {
    try {
      const { reason } = await member.propose(CommandKind.MemberAttributes, body);
      if (reason === null) return;
    } catch (error) {
      if (!(error instanceof MemberError)) throw error;
      if (error.reason === "stopped" || error.reason === "removed") return;
    }
    await sleep(clock, RETRY_MS);
  }
}
