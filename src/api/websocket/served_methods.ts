/** Maps the method numbers of the WebSocket protocol to the methods that serve them. */
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { Rpc } from "../../proto/rpc.ts";
import type { CallContext } from "../call_context.ts";
import { type BidiStream, sendResponses, type Served, type ServedAs } from "../contract.ts";
import { requestDecoder } from "../decode_request.ts";
import { rpcError, toRpcError } from "../errors.ts";

/** An open stream of either shape. */
export interface OpenedStream {
  /**
   * Passes each response to `send` until the stream ends or is cancelled. If `send` returns a
   * promise, the next response is not pulled until the promise resolves.
   *
   * @throws {RpcError} if the server ends the stream
   */
  sendAll(send: (response: object) => Promise<void> | null): Promise<void>;
  /**
   * Handles a further request from the client.
   * @throws {RpcError}
   */
  receive(body: Uint8Array): void;
  /** See `BidiStream`. */
  notifyProgress?(): void;
  /** Cancels the stream. */
  cancel(): void;
}

/** The memory of one connection for requests that wait because their stream is full. */
export interface HeldRequests {
  bytesLeft: number;
}

/** The memory that a held request takes beside its bytes. */
const HELD_REQUEST_BYTES = 256;

/** A call that this protocol carries as a stream. */
interface ServedStreams {
  readonly rpc: Rpc;
  /**
   * Opens a stream with its first message.
   * @throws {RpcError}
   */
  open(body: Uint8Array, context: CallContext, held: HeldRequests): OpenedStream;
}

/** The methods by number. */
export interface MultiplexMethods {
  /** Calls with one response. Each request of a unary stream is a separate call here. */
  readonly calls: ReadonlyMap<number, ServedAs<"unary"> | ServedAs<"unaryStream">>;
  readonly streams: ReadonlyMap<number, ServedStreams>;
}

/** Indexes methods by number. */
export function multiplexMethods(served: readonly Served[]): MultiplexMethods {
  const calls = new Map<number, ServedAs<"unary"> | ServedAs<"unaryStream">>();
  const streams = new Map<number, ServedStreams>();
  for (const one of served) {
    const { number } = one.rpc;
    if (one.shape === "serverStream") streams.set(number, openerOfServerStream(one));
    else if (one.shape === "bidiStream") streams.set(number, openerOfBidiStream(one));
    else calls.set(number, one);
  }
  return { calls, streams };
}

/** Decodes a request. */
export const decodeRequest = requestDecoder(
  GrpcCode.INVALID_ARGUMENT,
  "kvorum: malformed request",
);

function openerOfServerStream({ rpc, serve }: ServedAs<"serverStream">): ServedStreams {
  return {
    rpc,
    open(body, context) {
      const controller = new AbortController();
      const request = decodeRequest(rpc.request, body);
      const responses = serve(request, { ...context, signal: controller.signal });
      return {
        async sendAll(send) {
          for await (const response of responses) {
            if (controller.signal.aborted) break;
            await send(response);
          }
        },
        receive() {
          throw new RpcError(GrpcCode.INVALID_ARGUMENT, `kvorum: ${rpc.name} takes one message`);
        },
        cancel: () => controller.abort(rpcError("canceled")),
      };
    },
  };
}

function openerOfBidiStream({ rpc, serve }: ServedAs<"bidiStream">): ServedStreams {
  return {
    rpc,
    open(body, context, held) {
      const request = decodeRequest(rpc.request, body);
      const stream = serve(context);
      stream.send(request);
      return {
        async sendAll(send) {
          await sendResponses(stream, send);
          if (stream.failure !== null) throw stream.failure;
        },
        receive: receiverOf(rpc, stream, held),
        notifyProgress: () => stream.notifyProgress?.(),
        cancel: () => stream.end(),
      };
    },
  };
}

/**
 * Passes further requests to a stream. The connection cannot stop reading for one stream, so the
 * requests of a full stream wait here, in order, until its client has read some responses.
 */
function receiverOf(
  rpc: Rpc,
  stream: BidiStream<object, object>,
  held: HeldRequests,
): (body: Uint8Array) => void {
  const waiting: Uint8Array[] = [];
  const sendWaiting = async () => {
    while (waiting.length > 0) {
      if (stream.full && !stream.ended) await stream.drained();
      const body = waiting.shift()!;
      held.bytesLeft += HELD_REQUEST_BYTES + body.length;
      try {
        if (!stream.ended) stream.send(decodeRequest(rpc.request, body));
      } catch (error) {
        stream.end(toRpcError(error));
      }
    }
  };
  return (body) => {
    if (waiting.length === 0 && !stream.full) return stream.send(decodeRequest(rpc.request, body));
    if (held.bytesLeft < HELD_REQUEST_BYTES + body.length) {
      const message = "kvorum: too many unread responses on this stream";
      throw new RpcError(GrpcCode.RESOURCE_EXHAUSTED, message);
    }
    held.bytesLeft -= HELD_REQUEST_BYTES + body.length;
    // Not awaited: it never rejects, and ends with the stream at the latest.
    if (waiting.push(body.slice()) === 1) sendWaiting();
  };
}
