import type { MemberId } from "../../../src/base/ids.ts";
import { decode } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { isHeadroomLease } from "../../../src/proto/job_headroom.ts";
import { LeaseGrantRequest } from "../../../src/proto/lease.ts";
import { AlarmAction, AlarmRequest, AlarmType } from "../../../src/proto/maintenance.ts";
import type { Member } from "../../../src/backend/member/member.ts";
import type { SimOptions } from "../../../src/testing/simulator/sim_options.ts";
import type { Verdict } from "../verdict.ts";

/** An upper bound on one write in a run with a small quota. */
const WRITE_BYTES_MAX = 4_096;
/** The commands that always add data. */
const ADDING: ReadonlySet<CommandKind> = new Set([CommandKind.Put, CommandKind.LeaseGrant]);

/**
 * Checks that a member accepts no data once the quota is reached, and raises NOSPACE no earlier.
 *
 * @param isDrilled Whether a drill is raising alarms deliberately.
 */
export function checkQuota(
  id: MemberId,
  member: Member,
  { quotaBytes }: SimOptions,
  verdict: Verdict,
  isDrilled: () => boolean,
): void {
  if (quotaBytes === 0) return;
  const { machine } = member;
  const report = (what: string) => {
    verdict.report(
      "quota",
      `${id} ${what}: ${machine.bytesTotal} of ${quotaBytes} bytes are in use`,
    );
  };
  const propose = member.propose.bind(member);
  member.propose = (kind, body, options = {}) => {
    // Internal proposals bypass the services, which enforce the quota.
    const isServed = options.login === undefined;
    const usesHeadroom = kind === CommandKind.LeaseGrant &&
      isHeadroomLease(decode(LeaseGrantRequest, body).id);
    const isLimited = isServed && ADDING.has(kind) && !usesHeadroom;
    if (isLimited && machine.bytesTotal >= quotaBytes) report("accepts a write");
    if (kind === CommandKind.Alarm && !isDrilled()) {
      const { action, alarm, memberId } = decode(AlarmRequest, body);
      // A write in the headroom restores the alarms that it found.
      const isNew = !machine.alarms.get(AlarmType.NOSPACE).some((active) =>
        active.memberId === memberId
      );
      const isRaised = action === AlarmAction.ACTIVATE && alarm === AlarmType.NOSPACE && isNew;
      if (isRaised && machine.bytesTotal + WRITE_BYTES_MAX < quotaBytes) report("raises an alarm");
    }
    return propose(kind, body, options);
  };
}
