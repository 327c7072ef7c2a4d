import type { Services } from "../../proto/all_calls.ts";
import type { Rpc } from "../../proto/rpc.ts";
import type { ApiReason } from "../error_table.ts";
import { type Access, type AccessByRequest, accessFor, type AccessOf } from "./access.ts";
import { type CallContext, proposeOptions } from "../call_context.ts";
import type { Auditor } from "../audit.ts";
import type { Guarded, MethodsOf, Served, ServedAs } from "../contract.ts";
import { rpcError } from "../errors.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import { ScopedGuard } from "./scoped_guard.ts";
import { withSignIns } from "./sign_in_guard.ts";
import type { ScopedSpace } from "../quota/scoped_space.ts";

type Method = (request: object, context: CallContext, encoded?: Uint8Array) => Promise<object>;
type BidiMethod = ServedAs<"bidiStream">["serve"];
type StreamMethod = (request: object, context: CallContext) => AsyncIterable<object>;

/**
 * Enforces the access rules. Every protocol, and every service built on other services, reaches a
 * service only through its guard.
 *
 * Safety: a call that is served locally is checked before it runs, so that an unauthorized caller
 * causes no work. It is checked again afterwards if users or roles changed meanwhile, because a
 * lagging member may learn of a revocation only while it serves the call.
 */
export class Guard {
  readonly #backend: Backend;
  readonly #space: ScopedSpace;
  readonly #auditor: Auditor | null;

  /** @param auditor Receives all calls except watches and feeds, which their services report. */
  constructor(backend: Backend, space: ScopedSpace, auditor: Auditor | null = null) {
    this.#backend = backend;
    this.#space = space;
    this.#auditor = auditor;
  }

  /** Wraps the methods that serve `calls` in their access rules. */
  protect<P extends Services[keyof Services]>(
    calls: P,
    access: AccessOf<NoInfer<P>>,
    methods: MethodsOf<NoInfer<P>>,
  ): Guarded<P> {
    const all = methods as Record<string, Served["serve"]>;
    const names = Object.entries<Rpc>(calls as Record<string, Rpc>);
    return Object.fromEntries(names.map(([name, rpc]) => {
      const { shape, name: call } = rpc;
      const method = name[0].toLowerCase() + name.slice(1);
      const serve = all[method].bind(methods);
      const rule = access[name as keyof P] as Access | AccessByRequest<never>;
      const bearer = typeof rule === "object" ? rule.bearer : undefined;
      const scoped = new ScopedGuard(this.#backend, this.#space, rpc, bearer);
      if (shape === "bidiStream") return [method, scoped.bidiStream(serve as BidiMethod)];
      const guarded = shape === "serverStream"
        ? auditStream(
          this.#auditor,
          call,
          scoped.serverStream(this.#guardStream(rule, serve as StreamMethod)),
        )
        : auditCall(
          this.#auditor,
          call,
          withSignIns(this.#backend, rpc, scoped.call(this.#guardCall(rule, serve as Method))),
        );
      return [method, guarded];
    })) as Guarded<P>;
  }

  #guardCall(rule: Access | AccessByRequest<never>, serve: Method): Method {
    return (request, context, encoded) => {
      const access = accessFor(rule, request);
      const denial = this.#check(access, request, context);
      return denial === null && !isConfirmed(access)
        ? this.#serveFast(access, serve, request, context, encoded)
        : this.#serveSlow(denial, access, serve, request, context, encoded);
    };
  }

  /**
   * Serves an authorized call. Not async: this is the hot path, and an extra promise is measurable.
   */
  #serveFast(
    access: Access,
    serve: Method,
    request: object,
    context: CallContext,
    encoded: Uint8Array | undefined,
  ): Promise<object> {
    const { auth, leases } = this.#backend.machine;
    const { version } = auth;
    const { attachedTotal } = leases;
    const response = serve(request, context, encoded);
    if (!isCheckedLocally(access)) return response;
    return response.then((response) => {
      // Access to a lease depends on the keys attached to it.
      if (auth.version !== version || leases.attachedTotal !== attachedTotal) {
        this.#require(access, request, context);
      }
      return response;
    });
  }

  async #serveSlow(
    denial: ApiReason | null,
    access: Access,
    serve: Method,
    request: object,
    context: CallContext,
    encoded: Uint8Array | undefined,
  ): Promise<object> {
    if (denial !== null) await this.#recheck(denial, access, request, context);
    if (!isConfirmed(access)) {
      return await this.#serveFast(access, serve, request, context, encoded);
    }
    const confirm = () => this.#confirm(access, request, context);
    return await serve(request, { ...context, confirm }, encoded);
  }

  #guardStream(rule: Access | AccessByRequest<never>, serve: StreamMethod): StreamMethod {
    return (request, context) => {
      const access = accessFor(rule, request);
      const denial = this.#check(access, request, context);
      return denial === null
        ? this.#checkEach(access, request, context, serve(request, context))
        : this.#serveStreamAfterRecheck(denial, access, serve, request, context);
    };
  }

  async *#serveStreamAfterRecheck(
    denial: ApiReason,
    access: Access,
    serve: StreamMethod,
    request: object,
    context: CallContext,
  ): AsyncGenerator<object> {
    await this.#recheck(denial, access, request, context);
    yield* this.#checkEach(access, request, context, serve(request, context));
  }

  /** Rechecks access before each response, since the client may read a stream arbitrarily late. */
  async *#checkEach(
    access: Access,
    request: object,
    context: CallContext,
    responses: AsyncIterable<object>,
  ): AsyncGenerator<object> {
    for await (const response of responses) {
      this.#require(access, request, context);
      yield response;
    }
  }

  /**
   * Rechecks a denial after a linearizable read, in case this member has not applied a recent
   * grant.
   * @throws {RpcError} if the call is still denied
   */
  async #recheck(
    denial: ApiReason,
    access: Access,
    request: object,
    context: CallContext,
  ): Promise<void> {
    // An anonymous caller has no grants, and must not be able to trigger quorum reads.
    if (denial === "user name empty") throw rpcError(denial);
    try {
      await this.#backend.linearize({ ...proposeOptions(context), ...NO_LEASES });
    } catch (cause) {
      throw rpcError(denial, { cause });
    }
    this.#require(access, request, context);
  }

  async #confirm(access: Access, request: object, context: CallContext): Promise<void> {
    await this.#backend.linearize({ ...proposeOptions(context), ...NO_LEASES });
    this.#require(access, request, context);
  }

  #require(access: Access, request: object, context: CallContext): void {
    const denial = this.#check(access, request, context);
    if (denial !== null) throw rpcError(denial);
  }

  /** Returns the reason to deny a call, or null if it is allowed. */
  #check(access: Access, request: object, { caller }: CallContext): ApiReason | null {
    const { auth } = this.#backend.machine;
    if (!auth.isEnabled || isOpen(access)) return null;
    const user = auth.rightsOf(caller);
    if (typeof user === "string") return user;
    const isAllowed = typeof access === "function"
      ? access(user, request as never)
      : access === "user" || access === "log" || user.isRoot;
    return isAllowed ? null : "permission denied";
  }
}

/** Reports each call once it succeeds or fails. */
export function auditCall(auditor: Auditor | null, call: string, serve: Method): Method {
  if (auditor === null) return serve;
  return async (request, context, encoded) => {
    const user = auditor.nameOf(context.caller);
    try {
      const response = await serve(request, context, encoded);
      auditor.record(call, user, request, context, undefined, response);
      return response;
    } catch (error) {
      auditor.record(call, user, request, context, error);
      throw error;
    }
  };
}

/** Reports a stream at its first response or error, because it may stay open for a long time. */
export function auditStream(
  auditor: Auditor | null,
  call: string,
  serve: StreamMethod,
): StreamMethod {
  if (auditor === null) return serve;
  return (request, context) => {
    const user = auditor.nameOf(context.caller);
    const record = (error?: unknown) => auditor.record(call, user, request, context, error);
    return reportOnce(serve(request, context), record);
  };
}

async function* reportOnce(
  responses: AsyncIterable<object>,
  report: (error?: unknown) => void,
): AsyncGenerator<object> {
  let isReported = false;
  try {
    for await (const response of responses) {
      if (!isReported) report();
      isReported = true;
      yield response;
    }
  } catch (error) {
    report(error);
    isReported = true;
    throw error;
  } finally {
    if (!isReported) report();
  }
}

/** Whether the service calls `context.confirm` before any effect that bypasses the log. */
function isConfirmed(access: Access): boolean {
  return access === "confirmed root" || access === "root by log";
}

/** Whether the local check is final, as opposed to one by the state machine or the service. */
function isCheckedLocally(access: Access): boolean {
  return access !== "log" && access !== "root by log" && !isOpen(access);
}

/** Whether the guard lets every caller through to the service. */
function isOpen(access: Access): boolean {
  return access === "public" || access === "service";
}
