/** Forwards unary calls and streams from a read replica to the cluster. */
import { BaseStream } from "../../api/base_stream.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { CallContext } from "../../api/call_context.ts";
import type { BidiStream } from "../../api/contract.ts";
import { rpcError, toRpcError } from "../../api/errors.ts";
import { KvorumError, OutcomeUnknownError } from "../../client/errors.ts";
import type {
  ClientStream,
  ClientTransport,
  RelayedCall,
} from "../../client/transport/transport.ts";
import { methodFor } from "../../client/transport/write_outcome.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { toForwardedError, writeTimeoutError } from "./errors.ts";

/** The deadline of a call that has none, equal to the client's default. */
export const DEADLINE_MS = 10_000;
/** A call that waits for other clients, such as Lock, has no deadline and ends with its caller. */
const WAITING_MS = 2_147_483_647;

/**
 * Forwards a unary call.
 * @throws {RpcError}
 */
export async function forwardCall(
  transport: ClientTransport,
  rpc: Rpc,
  request: object,
  context: CallContext,
  relayed?: RelayedCall,
): Promise<object> {
  const isRepeatable = methodFor(rpc, request).retry === "always";
  // An expired write must stop taking the room of its connection's other calls.
  const writeMs = Math.min(context.remoteDeadlineMs || Infinity, DEADLINE_MS);
  const ownMs = isRepeatable ? DEADLINE_MS : writeMs;
  const { deadlineMs = rpc.waits === true ? WAITING_MS : ownMs } = context;
  const signal = context.signal ?? context.toSignal?.();
  const options = { deadlineMs, ...signal && { signal }, ...relayed && { relayed } };
  try {
    return await transport.call(rpc, request, (response) => response, options);
  } catch (error) {
    const hasTimedOut = error instanceof KvorumError && error.code === "DEADLINE_EXCEEDED";
    if (hasTimedOut && error instanceof OutcomeUnknownError) {
      throw writeTimeoutError(error, context);
    }
    // The deadline was the replica's own, so the client may have time to retry.
    const isOwnDeadline = context.deadlineMs === undefined && ownMs === DEADLINE_MS;
    if (hasTimedOut && isOwnDeadline) {
      throw new RpcError(GrpcCode.UNAVAILABLE, error.message, { cause: error });
    }
    if (!signal?.aborted) throw toForwardedError(error);
    // "timed out" tells the client that a write's outcome is unknown.
    const isLate = signal.reason instanceof RpcError &&
      signal.reason.code === GrpcCode.DEADLINE_EXCEEDED;
    throw rpcError(isLate && rpc.waits !== true ? "timed out" : "canceled");
  }
}

/**
 * Forwards a server-streaming call, at the pace of its consumer.
 * @throws {RpcError}
 */
export async function* forwardServerStream<Q extends object, A extends object>(
  transport: ClientTransport,
  rpc: Rpc<Q, A>,
  request: Q,
  { signal }: Pick<CallContext, "signal">,
  relayed?: RelayedCall,
): AsyncGenerator<A> {
  const stream = transport.open(rpc, request, relayed);
  const cancel = () => stream.cancel();
  signal?.addEventListener("abort", cancel, { once: true });
  try {
    for (let response; (response = await stream.next()) !== null;) yield response;
  } catch (error) {
    throw toForwardedError(error);
  } finally {
    signal?.removeEventListener("abort", cancel);
    cancel();
  }
}

/** A bidirectional stream between a read replica's client and the cluster. */
export class ForwardedStream<Q extends object, A extends object> extends BaseStream
  implements BidiStream<Q, A> {
  /** Never full: the connection to the cluster bounds the queued requests. */
  readonly full = false;
  readonly #transport: ClientTransport;
  readonly #rpc: Rpc<Q, A>;
  readonly #relayed: RelayedCall | undefined;
  #stream: ClientStream<A, Q> | null = null;
  #next: A | null = null;
  #isPulling = false;

  constructor(transport: ClientTransport, rpc: Rpc<Q, A>, relayed?: RelayedCall) {
    super();
    this.#transport = transport;
    this.#rpc = rpc;
    this.#relayed = relayed;
  }

  send(request: Q): void {
    if (this.ended) return;
    if (this.#stream === null) {
      this.#stream = this.#transport.open(this.#rpc, request, this.#relayed);
    } else this.#stream.send(request);
    this.#pull();
  }

  take(): A | null {
    const next = this.#next;
    this.#next = null;
    this.#pull();
    return next;
  }

  readable(): Promise<void> {
    if (this.ended || this.#next !== null) return Promise.resolve();
    return new Promise((resolve) => this.wake = resolve);
  }

  release(): void {
    this.#next = null;
    this.#stream?.cancel();
  }

  /** Fetches the next response. Never rejects: a failure ends the stream. */
  async #pull(): Promise<void> {
    if (this.#isPulling || this.ended || this.#next !== null || this.#stream === null) return;
    this.#isPulling = true;
    try {
      const next = await this.#stream.next();
      if (next === null) this.end();
      else if (!this.ended) this.#next = next;
    } catch (error) {
      this.end(toRpcError(toForwardedError(error)));
    }
    this.#isPulling = false;
    this.wakeUp();
  }
}
