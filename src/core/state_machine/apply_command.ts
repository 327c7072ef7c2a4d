import { MalformedBytesError } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import type { LeaseId } from "../../base/ids.ts";
import { AuthCommand, SignOutCommand } from "../../proto/auth_command.ts";
import { decode, encode } from "../../proto/codec.ts";
import { CommandKind, decodeNumberBody } from "../../proto/command.ts";
import {
  CompactionRequest,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  TxnRequest,
  TxnResponse,
} from "../../proto/kv.ts";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
} from "../../proto/lease.ts";
import { AlarmAction, AlarmRequest, AlarmResponse, AlarmType } from "../../proto/maintenance.ts";
import { DatabaseWriteRequest, DatabaseWriteResponse } from "../../proto/database.ts";
import { NextRequest, NextResponse } from "../../proto/jobs.ts";
import { KeepRequest, KeepResponse } from "../../proto/journal.ts";
import { ExtendedTxnRequest, ExtendedTxnResponse } from "../../proto/keys.ts";
import { Empty } from "../../proto/rpc.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import {
  mayCountingTxn,
  mayDeleteRange,
  mayExtendedTxn,
  mayNext,
  mayPut,
  mayTxn,
} from "./auth/access.ts";
import {
  applyAuth,
  applyAuthDisable,
  applyAuthEnable,
  applySignOut,
  applyTokenSecret,
} from "./auth/apply_auth.ts";
import {
  applyCompaction,
  applyCountingTxn,
  applyDeleteRange,
  applyExtendedTxn,
  applyPut,
  applyTxn,
} from "./apply_kv.ts";
import {
  applyLeaseExpire,
  applyLeaseGrant,
  applyLeaseRenew,
  applyLeaseRevoke,
} from "./apply_lease.ts";
import { applyDatabaseWrite } from "./databases/apply_write.ts";
import { applyNext } from "./jobs/apply_next.ts";
import { decodeMemberAttributes, type MemberAttributes } from "./member.ts";
import type { MachineState, Outcome } from "./outcome.ts";
import type { UserRights } from "./auth/user_rights.ts";

/** Applies commands of one kind, and serializes their responses for retries. */
interface Handler {
  /** @param user The user to authorize, or null to skip authorization. */
  apply(state: MachineState, body: Uint8Array, user: UserRights | null): Outcome;
  encodeResponse(response: object, writer: ByteWriter): void;
  decodeResponse(bytes: Uint8Array): object;
}

function handler<Request, Response extends object>(
  format: MessageSchema<Request & object> | ((body: Uint8Array) => Request),
  applyRequest: (state: MachineState, request: Request) => Outcome,
  response: MessageSchema<Response>,
  isPermitted: (user: UserRights, request: Request) => boolean,
): Handler {
  return {
    apply(state, body, user) {
      let request: Request;
      // Only decoding errors are caught. A malformed body is a client error that every member
      // rejects identically. The same error from `applyRequest` would be a bug, and must stop the
      // member.
      try {
        request = typeof format === "function" ? format(body) : decode(format, body);
      } catch (error) {
        if (error instanceof MalformedBytesError) return "malformed command";
        throw error;
      }
      if (user !== null && !isPermitted(user, request)) return "permission denied";
      return applyRequest(state, request);
    },
    encodeResponse: (message, writer) => encode(response, message as Response, writer),
    decodeResponse: (bytes) => decode(response, bytes),
  };
}

const anyUser = () => true;
const rootOnly = ({ isRoot }: UserRights) => isRoot;
/** For commands that only members propose. No user may, not even root. */
const internalOnly = () => false;

/**
 * Revoking or renewing a lease decides whether its keys survive, so it requires write access to all
 * of them.
 */
const writesKeysOfLease = (user: UserRights, { id }: { readonly id: LeaseId }) =>
  user.mayWriteKeysOf(id);

const HANDLERS: Readonly<Record<CommandKind, Handler>> = {
  [CommandKind.Put]: handler(PutRequest, applyPut, PutResponse, mayPut),
  [CommandKind.DeleteRange]: handler(
    DeleteRangeRequest,
    applyDeleteRange,
    DeleteRangeResponse,
    mayDeleteRange,
  ),
  [CommandKind.Txn]: handler(TxnRequest, applyTxn, TxnResponse, mayTxn),
  [CommandKind.Compaction]: handler(CompactionRequest, applyCompaction, Empty, rootOnly),
  [CommandKind.LeaseGrant]: handler(
    LeaseGrantRequest,
    applyLeaseGrant,
    LeaseGrantResponse,
    anyUser,
  ),
  [CommandKind.LeaseRevoke]: handler(
    LeaseRevokeRequest,
    applyLeaseRevoke,
    Empty,
    writesKeysOfLease,
  ),
  [CommandKind.LeaseRenew]: handler(
    LeaseKeepAliveRequest,
    applyLeaseRenew,
    LeaseKeepAliveResponse,
    writesKeysOfLease,
  ),
  [CommandKind.LeaseExpire]: handler(
    LeaseRevokeRequest,
    applyLeaseExpire,
    Empty,
    internalOnly,
  ),
  [CommandKind.Alarm]: handler(
    AlarmRequest,
    applyAlarm,
    AlarmResponse,
    ({ isRoot }, { action }) => isRoot || action === AlarmAction.GET,
  ),
  [CommandKind.Auth]: handler(AuthCommand, applyAuth, Empty, rootOnly),
  [CommandKind.MemberAttributes]: handler(
    decodeMemberAttributes,
    applyMemberAttributes,
    Empty,
    internalOnly,
  ),
  [CommandKind.Level]: handler(decodeNumberBody, applyLevel, Empty, internalOnly),
  [CommandKind.AuthEnable]: handler(Empty, applyAuthEnable, Empty, rootOnly),
  [CommandKind.AuthDisable]: handler(Empty, applyAuthDisable, Empty, rootOnly),
  [CommandKind.TokenSecret]: handler((body) => body, applyTokenSecret, Empty, rootOnly),
  [CommandKind.SignOut]: handler(SignOutCommand, applySignOut, Empty, rootOnly),
  [CommandKind.DatabaseWrite]: handler(
    DatabaseWriteRequest,
    applyDatabaseWrite,
    DatabaseWriteResponse,
    rootOnly,
  ),
  [CommandKind.ExtendedTxn]: handler(
    ExtendedTxnRequest,
    applyExtendedTxn,
    ExtendedTxnResponse,
    mayExtendedTxn,
  ),
  [CommandKind.Next]: handler(NextRequest, applyNext, NextResponse, mayNext),
  [CommandKind.Resume]: handler(decodeNumberBody, applyResume, Empty, internalOnly),
  [CommandKind.KeepJournal]: handler(KeepRequest, applyKeepJournal, KeepResponse, rootOnly),
  [CommandKind.CountingTxn]: handler(
    ExtendedTxnRequest,
    applyCountingTxn,
    ExtendedTxnResponse,
    mayCountingTxn,
  ),
};

/**
 * Decodes, authorizes and applies one command. A malformed body is rejected, not thrown.
 *
 * @param user The user to authorize, or null to skip authorization.
 */
export function applyCommand(
  state: MachineState,
  kind: CommandKind,
  body: Uint8Array,
  user: UserRights | null,
): Outcome {
  return HANDLERS[kind].apply(state, body, user);
}

/** Encodes a response, to be stored for retries. */
export function encodeResponse(kind: CommandKind, response: object, writer: ByteWriter): void {
  HANDLERS[kind].encodeResponse(response, writer);
}

/** Reads what {@linkcode encodeResponse} wrote. */
export function decodeResponse(kind: CommandKind, bytes: Uint8Array): object {
  return HANDLERS[kind].decodeResponse(bytes);
}

const ALARM_TYPES: readonly (AlarmType | undefined)[] = Object.values(AlarmType);

/** Lists, raises or clears alarms. Ref: etcd apply/apply.go, Alarm. */
function applyAlarm(state: MachineState, request: AlarmRequest): Outcome {
  const { action, memberId } = request;
  const alarm = ALARM_TYPES[request.alarm];
  if (alarm === undefined) return "malformed command";
  const response: AlarmResponse = { alarms: [] };
  switch (action) {
    case AlarmAction.GET:
      response.alarms.push(...state.alarms.get(alarm));
      break;
    case AlarmAction.ACTIVATE:
      if (alarm !== AlarmType.NONE) response.alarms.push(state.alarms.activate(memberId, alarm));
      break;
    case AlarmAction.DEACTIVATE:
      if (state.alarms.deactivate(memberId, alarm)) response.alarms.push({ memberId, alarm });
      break;
    default:
      return "malformed command";
  }
  return response;
}

/** Creates, resizes or erases a journal. Journals lie outside the quota. */
function applyKeepJournal(state: MachineState, request: KeepRequest): Outcome {
  return state.alarms.has(AlarmType.CORRUPT) ? "corrupt" : state.journals.keep(request);
}

/** Records the name and client URLs that a member publishes at startup. */
function applyMemberAttributes(state: MachineState, attributes: MemberAttributes): Outcome {
  return state.members.setAttributes(attributes) ?? {};
}

/**
 * Raises the cluster's feature level, which enables that level's commands. The level never
 * decreases.
 */
function applyLevel(state: MachineState, level: number): Outcome {
  state.level = Math.max(state.level, level);
  return {};
}

function applyResume({ resumption, store }: MachineState, revision: number): Outcome {
  resumption.resume(store, revision);
  return {};
}
