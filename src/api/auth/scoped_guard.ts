/**
 * Restricts the bearers of scoped tokens to their scope. The log never sees a scoped token: a write
 * is checked against the scope here and proposed as the token's issuer, whose rights the state
 * machine checks.
 */
import {
  mayDeleteRange,
  mayExtendedTxn,
  mayNext,
  mayPut,
  mayTxn,
} from "../../core/state_machine/auth/access.ts";
import { isScoped, type ScopedRights } from "../../core/state_machine/auth/scoped_logins.ts";
import { AUTH } from "../../proto/auth.ts";
import { CLOCK } from "../../proto/clock.ts";
import { ELECTION } from "../../proto/election.ts";
import { FEED } from "../../proto/feed.ts";
import { JOBS } from "../../proto/jobs.ts";
import { type IncrementRequest, KEYS, type TouchRequest, txnOf } from "../../proto/keys.ts";
import { KV } from "../../proto/kv.ts";
import { LEASE, type LeaseGrantRequest, type LeaseRevokeRequest } from "../../proto/lease.ts";
import { LOCK } from "../../proto/lock.ts";
import { MAINTENANCE } from "../../proto/maintenance.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { WATCH } from "../../proto/watch.ts";
import { type CallContext, proposeOptions } from "../call_context.ts";
import type { ServedAs } from "../contract.ts";
import { rpcError } from "../errors.ts";
import { ExpiringStream } from "../forwarding_stream.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";

/** Calls that `access.ts` or their own service checks before they return or change anything. */
const CHECKED_LOCALLY: ReadonlySet<object> = new Set([
  KV.Range,
  KV.RangeStream,
  KEYS.Get,
  JOBS.Wait,
  WATCH.Watch,
  LEASE.LeaseTimeToLive,
  MAINTENANCE.Status,
  AUTH.Authenticate,
  AUTH.AuthStatus,
  CLOCK.Now,
  ...[FEED, LOCK, ELECTION].flatMap((service) => Object.values<object>(service)),
]);

const ownsLease = (bearer: ScopedRights, { id }: LeaseRevokeRequest) => bearer.mayWriteKeysOf(id);

/** Calls that go through the log, with their checks. A call in neither table is denied. */
const WRITES = new Map<object, (bearer: ScopedRights, request: never) => boolean>([
  [KV.Put, mayPut],
  [KV.DeleteRange, mayDeleteRange],
  [KV.Txn, mayTxn],
  [KEYS.Txn, mayExtendedTxn],
  [
    KEYS.Increment,
    (bearer, requestIncrement: IncrementRequest) =>
      mayExtendedTxn(bearer, txnOf({ requestIncrement })),
  ],
  [
    KEYS.Touch,
    (bearer, requestTouch: TouchRequest) => mayExtendedTxn(bearer, txnOf({ requestTouch })),
  ],
  [JOBS.Next, mayNext],
  [LEASE.LeaseGrant, (bearer) => bearer.mayWriteAny],
  [LEASE.LeaseRevoke, ownsLease],
  [LEASE.LeaseKeepAlive, ownsLease],
]);

type UnaryMethod = ServedAs<"unary">["serve"];
type StreamMethod = ServedAs<"serverStream">["serve"];
type BidiMethod = ServedAs<"bidiStream">["serve"];

/** Wraps methods so that they serve bearers within their scope, and all other callers unchanged. */
export class ScopedGuard {
  readonly #backend: Backend;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Wraps a call with one response. */
  call(rpc: Rpc, serve: UnaryMethod): UnaryMethod {
    return (request, context, encoded) =>
      isScoped(context.caller)
        ? this.#call(rpc, serve, request, context)
        : serve(request, context, encoded);
  }

  /** Wraps a stream of responses, which ends when the token expires. */
  serverStream(rpc: Rpc, serve: StreamMethod): StreamMethod {
    return (request, context) =>
      isScoped(context.caller)
        ? this.#serverStream(rpc, serve, request, context)
        : serve(request, context);
  }

  /** Wraps a bidirectional stream, which ends when the token expires. */
  bidiStream(rpc: Rpc, serve: BidiMethod): BidiMethod {
    return (context) => {
      if (!isScoped(context.caller)) return serve(context);
      const { expiresAtMs } = this.#admit(rpc, context);
      return new ExpiringStream(serve(context), () => expiresAtMs, this.#backend.clock);
    };
  }

  async #call(
    rpc: Rpc,
    serve: UnaryMethod,
    request: object,
    context: CallContext,
  ): Promise<object> {
    let bearer = this.#admit(rpc, context);
    const isAllowed = WRITES.get(rpc);
    if (isAllowed === undefined) {
      if (rpc.waits !== true) return await serve(request, context);
      const [expiring, stop] = this.#untilExpiry(bearer, context);
      return await serve(request, expiring).finally(stop);
    }
    if (!isAllowed(bearer, request as never)) {
      // This member may not have applied the issuer's latest rights.
      await this.#backend.linearize({ ...proposeOptions(context), ...NO_LEASES });
      bearer = this.#admit(rpc, context);
      if (!isAllowed(bearer, request as never)) throw rpcError("permission denied");
    }
    const scopedRequest = rpc === LEASE.LeaseGrant
      ? this.#owned(bearer, request as LeaseGrantRequest)
      : request;
    const requestIdentity = context.requestIdentity && bearer.ownIdentity(context.requestIdentity);
    const caller = bearer.issuer;
    return await serve(scopedRequest, {
      ...context,
      caller,
      ...requestIdentity && { requestIdentity },
    });
  }

  async *#serverStream(
    rpc: Rpc,
    serve: StreamMethod,
    request: object,
    context: CallContext,
  ): AsyncGenerator<object> {
    const [expiring, stop] = this.#untilExpiry(this.#admit(rpc, context), context);
    try {
      for await (const response of serve(request, expiring)) {
        this.#admit(rpc, context);
        yield response;
      }
    } finally {
      stop();
    }
  }

  /**
   * The caller's rights.
   * @throws {RpcError} if the token is no longer valid, or never permits the call
   */
  #admit(rpc: Rpc, { caller }: CallContext): ScopedRights {
    const { machine, clock } = this.#backend;
    const bearer = machine.auth.scopedRightsOf(caller);
    if (bearer === null || bearer.expiresAtMs <= clock.wallMs()) {
      throw rpcError("invalid auth token");
    }
    if (!CHECKED_LOCALLY.has(rpc) && !WRITES.has(rpc)) throw rpcError("permission denied");
    return bearer;
  }

  /**
   * A context whose signal also aborts when the token expires, and the function that stops its
   * timer.
   */
  #untilExpiry({ expiresAtMs }: ScopedRights, context: CallContext): [CallContext, () => void] {
    const { clock } = this.#backend;
    const expiry = new AbortController();
    const expire = () => expiry.abort(rpcError("invalid auth token"));
    const timer = clock.after(Math.max(0, expiresAtMs - clock.wallMs()), expire);
    const signal = AbortSignal.any([expiry.signal, ...context.signal ? [context.signal] : []]);
    return [{ ...context, signal }, () => timer.stop()];
  }

  /** The same request gives the same id, so a retry creates no second lease. */
  #owned(bearer: ScopedRights, { id, ttl }: LeaseGrantRequest): LeaseGrantRequest {
    return { ttl, id: bearer.ownLease(id || this.#backend.prng.id(63)) };
  }
}
