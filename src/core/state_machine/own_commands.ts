/** Builders for the commands that a member or serverless instance proposes itself. */
import type { LeaseId, MemberId } from "../../base/ids.ts";
import { encodeToBytes } from "../../proto/codec.ts";
import { type Command, CommandKind, encodeNumberBody } from "../../proto/command.ts";
import { CompactionRequest } from "../../proto/kv.ts";
import { AlarmAction, AlarmRequest, type AlarmType } from "../../proto/maintenance.ts";
import {
  LeaseKeepAliveRequest,
  type LeaseKeepAliveResponse,
  LeaseRevokeRequest,
} from "../../proto/lease.ts";
import type { CommandResult, Reason } from "./result.ts";

/** The command that compacts the history before a revision. */
export function compactCommand(revision: number): Command {
  const body = encodeToBytes(CompactionRequest, { revision, physical: false });
  return { kind: CommandKind.Compaction, body, identity: null };
}

/** The command that raises a member's alarm. */
export function raiseAlarmCommand(memberId: MemberId, alarm: AlarmType): Command {
  const body = encodeToBytes(AlarmRequest, { action: AlarmAction.ACTIVATE, memberId, alarm });
  return { kind: CommandKind.Alarm, body, identity: null };
}

/** The command that clears a member's alarm. */
export function clearAlarmCommand(memberId: MemberId, alarm: AlarmType): Command {
  const body = encodeToBytes(AlarmRequest, { action: AlarmAction.DEACTIVATE, memberId, alarm });
  return { kind: CommandKind.Alarm, body, identity: null };
}

/** The command that raises the cluster's feature level. */
export function raiseLevelCommand(level: number): Command {
  return { kind: CommandKind.Level, body: encodeNumberBody(level), identity: null };
}

/** The command that revokes a lease if it has expired by the time the command is applied. */
export function expireLeaseCommand(id: LeaseId): Command {
  const body = encodeToBytes(LeaseRevokeRequest, { id });
  return { kind: CommandKind.LeaseExpire, body, identity: null };
}

/** The command that revokes a lease at once. */
export function revokeLeaseCommand(id: LeaseId): Command {
  return { ...expireLeaseCommand(id), kind: CommandKind.LeaseRevoke };
}

/** The body of a lease renewal command. */
export function leaseRenewal(id: LeaseId): Uint8Array {
  return encodeToBytes(LeaseKeepAliveRequest, { id });
}

/** The TTL from a renewal's result (0 if the lease does not exist), or why it was rejected. */
export function renewedSeconds({ reason, response }: CommandResult): number | Reason {
  return reason ?? (response as LeaseKeepAliveResponse).ttl;
}
