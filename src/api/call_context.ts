import type { RequestAttempt } from "../proto/command.ts";
import { Login } from "../proto/login.ts";
import { NO_MEMBER } from "../base/ids.ts";
import type { Remote } from "../base/remote.ts";
import type { RpcError } from "../base/rpc_error.ts";
import type { AbortCheck } from "../base/slice_scheduler.ts";
import { rpcError } from "./errors.ts";
import type { Backend, ProposeOptions } from "../backend/backend.ts";

/** The metadata of a call, in the same form for every protocol. */
export interface CallContext {
  /** Aborts when the client disconnects or its deadline passes. */
  readonly signal?: AbortSignal;
  /**
   * Creates such a signal on demand, for calls that wait for another server. Signals are expensive.
   */
  readonly toSignal?: () => AbortSignal;
  /** A cheap alternative to `signal`, which long-running work polls. */
  readonly isGone?: () => boolean;
  /** The caller's login, resolved by the protocol through `Logins`. See {@linkcode Login}. */
  readonly caller: number;
  /** The subject of a scoped token, in a write that is proposed as the token's issuer. */
  readonly subject?: string;
  /** Why the caller could not be authenticated, for a service that reports this in a response. */
  readonly authError?: RpcError;
  /** The client's connection, if there is one. */
  readonly remote?: Remote;
  /** The client's ID for this request, so that a retry is applied only once. */
  readonly requestIdentity?: RequestAttempt;
  /** Whether to fail at once while no leader is known: the metadata `hasleader: true`. */
  readonly requireLeader: boolean;
  /** Whether the call is a gRPC stream, whose client may be one of etcd's tools. */
  readonly isGrpcStream?: boolean;
  /**
   * Whether a range with a limit may return fewer keys and `more`, in place of exceeding a byte
   * limit. Kvorum's own clients get the error and retry with a smaller limit, because a caller of
   * `range` may not check `more`.
   */
  readonly acceptsShortPages?: boolean;
  /** The size of an Authenticate request as it arrived, including any unknown fields. */
  readonly requestBytes?: number;
  /** The time left to a client in this program. It replaces a read replica's own timeouts. */
  readonly deadlineMs?: number;
  /**
   * The time that a remote client had left when it sent the call, or 0 if it has no deadline. Only
   * a read replica uses it, to end a wait before the client gives up.
   */
  readonly remoteDeadlineMs?: number;
  /** The ID of the client, if its protocol identifies reads too. It outlasts a reconnect. */
  readonly clientId?: bigint;
  /**
   * Rechecks the caller's rights after a linearizable read. Call it right before an effect that
   * bypasses the log.
   */
  readonly confirm?: () => Promise<void>;
}

/** The context of a call without credentials or metadata. */
export const ANONYMOUS_CONTEXT: CallContext = { caller: Login.Anonymous, requireLeader: false };

/** The context of a call that the server itself makes. */
export const INTERNAL_CONTEXT: CallContext = { caller: Login.Internal, requireLeader: false };

/**
 * Checks that this member may serve the call. Ref: etcd v3rpc/interceptor.go.
 * @throws {RpcError} if it is a learner, or has no leader, and the call does not allow that
 */
export function requireServing(
  backend: Pick<Backend, "isLearner" | "leader">,
  context: CallContext,
  options: { readonly allowLearner: boolean },
): void {
  if (!context.requireLeader && options.allowLearner) return;
  if (!options.allowLearner && backend.isLearner) throw rpcError("not supported for learner");
  if (context.requireLeader && backend.leader === NO_MEMBER) throw rpcError("no leader");
}

/**
 * Whether a backend receives no more commits, so that its watchers must move to another. A member
 * with a hung disk still knows the leader.
 */
export function isCutOff({ leader, isDiskHung }: Pick<Backend, "leader" | "isDiskHung">): boolean {
  return leader === NO_MEMBER || isDiskHung === true;
}

/**
 * The context for the later steps of a call. `hasleader` applies only at the start, so that an
 * election does not fail a call in progress. Ref: etcd v3rpc/interceptor.go.
 */
export function withoutLeaderRequirement(context: CallContext): CallContext {
  return context.requireLeader ? { ...context, requireLeader: false } : context;
}

/** The check that stops long-running work once its client has cancelled or disconnected. */
export function abortCheckOf({ signal, isGone }: CallContext): AbortCheck {
  return {
    throwIfAborted() {
      signal?.throwIfAborted();
      if (isGone?.() === true) throw rpcError("canceled");
    },
  };
}

/** The part of a context that a backend needs for proposals and reads. */
export function proposeOptions(context: CallContext): ProposeOptions {
  const { signal, requestIdentity: identity, caller: login, subject } = context;
  // Scoped logins are negative and stay out of the log, which rejects a command without a login.
  if (login > Login.Anonymous) {
    const options = { login, ...proposeOptions({ ...context, caller: Login.Anonymous }) };
    return subject === undefined ? options : { ...options, subject };
  }
  if (signal === undefined) return identity === undefined ? NO_OPTIONS : { identity };
  return identity === undefined ? { signal } : { signal, identity };
}

const NO_OPTIONS: ProposeOptions = {};
