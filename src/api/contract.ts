/**
 * Binds the calls defined in `src/proto/` to the methods that serve them. Every protocol iterates
 * over the resulting list, so a call is served by all protocols or by none.
 */
import type { RpcError } from "../base/rpc_error.ts";
import type { Rpc, RpcShape } from "../proto/rpc.ts";
import type { CallContext } from "./call_context.ts";

/** Serves one request. */
type UnaryMethod<Q, A> = (request: Q, context: CallContext, encoded?: Uint8Array) => Promise<A>;

/** The server's end of a bidirectional stream. */
export interface BidiStream<Q, A> {
  /** Whether the stream has ended. */
  readonly ended: boolean;
  /** The error with which the server ended the stream, or null. */
  readonly failure: RpcError | null;
  /** Backpressure: whether the protocol should stop reading requests until responses are taken. */
  readonly full: boolean;
  /**
   * Handles a request from the client.
   * @throws {RpcError}
   */
  send(request: Q): void;
  /** The next response, or null if none is ready. */
  take(): A | null;
  /** Resolves when `take` may return a response, or the stream has ended. */
  readable(): Promise<void>;
  /** Resolves when the stream is no longer `full`, or has ended. */
  drained(): Promise<void>;
  /**
   * Tells the client the current revision, because it may soon resume on another server. That
   * server may have compacted the last revision of a quiet watch.
   */
  notifyProgress?(): void;
  /** Ends the stream, with an error if the server is ending it. */
  end(failure?: RpcError | null): void;
}

/**
 * Iterates over a stream's responses.
 * @throws {RpcError} if the server ends the stream
 */
export async function* responsesOf<A>(
  stream: Omit<BidiStream<never, A>, "send">,
): AsyncGenerator<A> {
  while (!stream.ended) {
    const response = stream.take();
    if (response === null) await stream.readable();
    else yield response;
  }
  if (stream.failure !== null) throw stream.failure;
}

/**
 * Passes a stream's responses to `send` until the stream ends. Responses that are ready go out in
 * one event loop turn, so they share a frame. While a promise from `send` is pending, later
 * responses stay in the service.
 */
export async function sendResponses<A>(
  stream: Omit<BidiStream<never, A>, "send">,
  send: (response: A) => Promise<void> | null,
): Promise<void> {
  while (!stream.ended) {
    const response = stream.take();
    const wait = response === null ? stream.readable() : send(response);
    if (wait !== null) await wait;
  }
}

/** The signature of the method that serves a call, by the call's shape. */
interface MethodByShape<Q, A> {
  /** A protocol that received the request as protobuf also passes its bytes, for the log. */
  readonly unary: UnaryMethod<Q, A>;
  readonly unaryStream: UnaryMethod<Q, A>;
  /** Responses are produced only as fast as they are consumed. */
  readonly serverStream: (request: Q, context: CallContext) => AsyncIterable<A>;
  readonly bidiStream: (context: CallContext) => BidiStream<Q, A>;
}

/** The methods of a service: one per call, named like it but with a lowercase first letter. */
export type MethodsOf<P> = {
  readonly [K in keyof P & string as Uncapitalize<K>]: P[K] extends Rpc<infer Q, infer A, infer S>
    ? MethodByShape<Q, A>[S]
    : never;
};

/** A call of one shape and its method, with the message types erased. */
export interface ServedAs<S extends RpcShape> {
  readonly shape: S;
  readonly rpc: Rpc;
  readonly serve: MethodByShape<object, object>[S];
}

/** A call and its method, discriminated by `shape`. */
export type Served = { readonly [S in RpcShape]: ServedAs<S> }[RpcShape];

/** A type-level brand; it does not exist at run time. */
declare const GUARDED: unique symbol;

/** The methods of a service, wrapped by `Guard`. Only guarded methods can be served. */
export type Guarded<P> = MethodsOf<P> & { readonly [GUARDED]: true };

/** Pairs each of a service's calls with its method. */
export function serve<P extends object>(calls: P, methods: Guarded<P>): readonly Served[] {
  return Object.entries<Rpc>(calls as Record<string, Rpc>).map(([name, rpc]) => {
    const method = methods[name[0].toLowerCase() + name.slice(1) as keyof MethodsOf<P>];
    const serve = (method as (...args: unknown[]) => unknown).bind(methods);
    return { shape: rpc.shape, rpc, serve } as Served;
  });
}
