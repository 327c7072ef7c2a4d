import { messageOf } from "../../../base/error_message.ts";
import { sleep } from "../../../base/sleep.ts";
import { sharedKeysFallback } from "../../../client/kv/extended_txn.ts";
import type { KeysFallback } from "../../../client/transport/client_context.ts";
import { ConnectionStatus } from "../../../client/transport/connection_status.ts";
import type {
  CallOptions,
  ClientStream,
  ClientTransport,
} from "../../../client/transport/transport.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { PLATFORM_PRNG } from "../../../platform/prng.ts";
import { KEYS } from "../../../proto/keys.ts";
import type { Rpc } from "../../../proto/rpc.ts";
import { currentRequestScope, failedStream } from "../../serverless/request_scope.ts";
import { BindingTransport, OBJECT_CONTEXT } from "./binding_transport.ts";
import { stubLink } from "./object_link.ts";
import { misuseError, type ObjectStub, RenewableStub } from "./object_stub.ts";
import { activeSpan, keepAliveFor } from "./workers_module.ts";

/**
 * How many requests can be found without their span. Each that is tried in vain costs an exception.
 */
const REQUESTS_MAX = 32;
/** An older request is tried only if a new transport would take it to another object. */
const RECENT_REQUESTS_MAX = 4;
const NO_REQUEST = "there is no request while the Worker's module loads; call it in a handler";
const OTHER_REQUEST = "this is a watch or stream that another request opened; open one per request";

/** How the calls of one request reach their object. */
export interface Route extends Pick<ClientTransport, "call" | "open" | "close"> {
  /** See `ClientContext.scopes`. */
  scopes(): WeakMap<object, object>;
}

/** Runs in a request as it first uses the client, and returns the route for its calls. */
type WrapRoute = (route: Route, objectId: string) => Route;

/** The part of a client that belongs to one request of the Worker. */
interface RequestPart {
  isCurrent(): boolean;
  readonly stub: RenewableStub;
  readonly route: Route;
  /** The writes of several steps that are in progress. */
  readonly operations: Set<Promise<unknown>>;
  /**
   * The calls in progress that the client repeats as other calls if the store's level is too low.
   */
  readonly attempts: Set<Promise<unknown>>;
}

/**
 * Gives each request of a Worker a transport of its own, so that a client can live in a module
 * variable. Stubs, sockets and timers work only in the request that made them, which may be
 * cancelled at any time.
 */
export class RequestTransport implements ClientTransport {
  readonly status: ConnectionStatus = new ConnectionStatus(PLATFORM_CLOCK, {
    ...OBJECT_CONTEXT,
    scopes: () => this.#currentPart()?.route.scopes() ?? null,
    storeId: () => this.#currentPart()?.stub.objectId,
    keysFallback: () => this.#keysFallback,
    keepAlive: (operation) => this.#keepAlive(operation),
  });
  readonly reachesOwner = true;
  readonly #source: ObjectStub | (() => ObjectStub);
  readonly #wrap: WrapRoute;
  /** The latest request comes first. */
  readonly #parts: RequestPart[] = [];
  /** Finds a request of any age, in a span in which it has used the client before. */
  readonly #partsBySpan = new WeakMap<object, RequestPart>();
  #keysFallback: KeysFallback | undefined;

  constructor(source: ObjectStub | (() => ObjectStub), wrap: WrapRoute = (route) => route) {
    this.#source = source;
    this.#wrap = wrap;
    try {
      // A stub belongs to the request that passes it, and a function chooses its object now.
      this.#currentPart();
    } catch {
      // A function may fail in a framework's build. The first call retries it, and reports the
      // error.
    }
  }

  async call<Q extends object, A extends object, R>(
    method: Rpc<Q, A>,
    request: Q,
    toResult: (response: A) => R,
    options: CallOptions,
  ): Promise<R> {
    const part = this.#currentPart();
    if (part === null) throw misuseError(NO_REQUEST);
    const calling = part.route.call(method, request, toResult, options);
    // A read counts too, because a write may follow it.
    if (!method.waits) keepAliveFor(calling);
    if (method.path !== KEYS.Txn.path) return await calling;
    part.attempts.add(calling);
    return await calling.finally(() => part.attempts.delete(calling));
  }

  open<Q extends object, A extends object>(method: Rpc<Q, A>, request: Q): ClientStream<A, Q> {
    const part = this.#currentPart();
    if (part === null) return failedStream(misuseError(NO_REQUEST));
    const stream = part.route.open(method, request);
    return {
      next: () => part.isCurrent() ? stream.next() : Promise.reject(misuseError(OTHER_REQUEST)),
      send(further) {
        if (!part.isCurrent()) throw misuseError(OTHER_REQUEST);
        stream.send(further);
      },
      cancel() {
        if (part.isCurrent()) stream.cancel();
      },
    };
  }

  /**
   * Writes that have started still finish. So do the calls of other requests, which it cannot
   * reach.
   */
  async close(): Promise<void> {
    const part = this.#findPart(this.#parts);
    if (part === undefined || part.operations.size === 0) return await this.#closePart(part);
    // The response need not wait for them, and one of them may be the caller.
    keepAliveFor(Promise.allSettled(part.operations).then(() => this.#closePart(part)));
  }

  #keepAlive(operation: Promise<unknown>): void {
    const operations = this.#currentPart()?.operations.add(operation);
    if (operations === undefined) return;
    const forget = () => operations.delete(operation);
    keepAliveFor(operation.then(forget, forget));
  }

  async #closePart(part: RequestPart | undefined): Promise<void> {
    if (part !== undefined && part.attempts.size > 0) {
      await Promise.allSettled(part.attempts);
      // Their repetitions start before this timer ends.
      await sleep(PLATFORM_CLOCK, 0);
    }
    await part?.route.close();
    this.status.closed();
  }

  /** Returns null outside a request. */
  #currentPart(): RequestPart | null {
    const part = this.#findPart(this.#parts.slice(0, RECENT_REQUESTS_MAX)) ?? this.#selectPart();
    if (part !== null) this.#partsBySpan.set(activeSpan(), part);
    return part;
  }

  #findPart(candidates: readonly RequestPart[]): RequestPart | undefined {
    return [this.#partsBySpan.get(activeSpan()), ...candidates].find((it) => it?.isCurrent());
  }

  /** Adds a part for the source's object, unless the request has already selected another one. */
  #selectPart(): RequestPart | null {
    const isCurrent = currentRequest();
    if (isCurrent === null) return null;
    const stub = new RenewableStub(this.#source, { isFromOtherRequest: this.#parts.length > 0 });
    const older = this.#parts.slice(RECENT_REQUESTS_MAX);
    const known = this.#findPart(older.filter((it) => it.stub.objectId !== stub.objectId));
    if (known !== undefined) return known;
    this.#keysFallback = sharedKeysFallback(stub.objectId);
    const link = stubLink(stub);
    const transport = new BindingTransport(link, PLATFORM_CLOCK, PLATFORM_PRNG, this.status);
    const scopes = new WeakMap<object, object>();
    const route = this.#wrap({
      call: (...args) => transport.call(...args),
      open: (method, request) => transport.open(method, request),
      close: () => transport.close({ finishesWrites: true }),
      scopes: () => scopes,
    }, stub.objectId);
    this.#parts.unshift({ isCurrent, stub, route, operations: new Set(), attempts: new Set() });
    this.#parts.splice(REQUESTS_MAX);
    return this.#parts[0];
  }
}

/**
 * Returns a test for whether the running code belongs to the current request, or null if there is
 * none.
 */
function currentRequest(): (() => boolean) | null {
  try {
    const check = currentRequestScope();
    return () => check === null || check() === null;
  } catch (error) {
    if (/within global scope/.test(messageOf(error))) return null;
    throw error;
  }
}
