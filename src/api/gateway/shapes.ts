/** Serves each shape of call over HTTP. Streamed messages are lines of JSON. */
import type { SliceScheduler } from "../../base/slice_scheduler.ts";
import { JsonPieces, toJson } from "../../proto/json.ts";
import { JSON_PIECE_BYTES } from "../../base/limits.ts";
import { AUTHENTICATE } from "../../proto/multiplex/numbers.ts";
import { type CallContext, withoutLeaderRequirement } from "../call_context.ts";
import { reported, toRpcError } from "../errors.ts";
import type { BidiStream, ServedAs } from "../contract.ts";
import type { HttpServiceSet } from "../served_api.ts";
import { bodyOf, readBody } from "./body_intake.ts";
import { decodeJson, decodeValue } from "./json_decode.ts";
import { errorLine, jsonResponse, lineStreamResponse, streamFault } from "./responses.ts";
import { type AbortStream, isIdle, piecesBeforeLast, textStream } from "./text_stream.ts";
import { Heartbeats } from "./heartbeats.ts";
import { JsonMessages } from "./json_messages.ts";
import { MessageFault } from "./message_fault.ts";
import { GrpcCode } from "../../base/rpc_error.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { encodeToBytes } from "../../proto/codec.ts";
import { WATCH_HEARTBEAT_PARAMETER } from "../../proto/watch.ts";
import { queryOf } from "../request_url.ts";
import { hasRepeatedFields } from "../../proto/repeated_fields.ts";

/**
 * Serves a request whose body is one JSON message.
 *
 * Why most contexts have no signal: a proposal cannot be withdrawn, every wait in a backend has a
 * timeout, and a listener per request costs more than the rare disconnect.
 */
export async function serveUnary(
  { rpc, serve }: ServedAs<"unary">,
  request: Request,
  context: CallContext,
  { intake, slices }: HttpServiceSet,
): Promise<Response> {
  const body = await readBody(request, intake);
  const message = decodeJson(rpc.request, body);
  // JSON is at least as long as protobuf for practical purposes, so only a large body needs
  // measuring.
  if (body.length > intake.messageBytesMax) {
    const byteLength = encodeToBytes(rpc.request, message).length;
    if (byteLength > intake.messageBytesMax) throw intake.tooLarge(byteLength);
  }
  if (rpc.number === AUTHENTICATE) context = { ...context, requestBytes: body.length };
  // The runtime creates the signal lazily, so read it only for calls that wait.
  const full = rpc.waits === true ? { signal: request.signal, ...context } : context;
  return await messageResponse(rpc.response, await serve(message, full), slices);
}

/**
 * Serves a server stream at the pace of the client, until it ends or the client disconnects.
 * @throws {RpcError} if it fails before the first response
 */
export async function serveServerStream(
  { rpc, serve }: ServedAs<"serverStream">,
  request: Request,
  context: CallContext,
  { intake, slices, onInternalError }: HttpServiceSet,
): Promise<Response> {
  const disconnect = new AbortController();
  const { signal = request.signal } = context;
  signal.addEventListener("abort", () => disconnect.abort(), { once: true });
  const message = decodeJson(rpc.request, await readBody(request, intake));
  const responses = serve(message, { ...context, signal: disconnect.signal })
    [Symbol.asyncIterator]();
  // Wait for the first message, so that an immediate failure gets its own HTTP status.
  let next = await responses.next();
  const lines = textStream(async function* (abort) {
    try {
      for (; next.done !== true; next = await responses.next()) {
        const pieces = new JsonPieces(rpc.response, next.value, JSON_PIECE_BYTES);
        const head = `{"result":${pieces.next()}`;
        yield `${yield* piecesBeforeLast(head, pieces, slices, abort)}}\n`;
      }
    } catch (error) {
      if (!disconnect.signal.aborted) yield errorLine(reported(error, rpc.name, onInternalError));
    } finally {
      await responses.return?.();
    }
  }, () => disconnect.abort());
  return lineStreamResponse(lines);
}

/** Responds to each message of the body in turn, until the body ends. */
export async function serveUnaryStream(
  served: ServedAs<"unaryStream">,
  request: Request,
  context: CallContext,
  { intake, onInternalError }: HttpServiceSet,
): Promise<Response> {
  const messages = new JsonMessages(bodyOf(request), intake);
  let line: string | null;
  try {
    line = await respondToNext(messages, served, context);
  } catch (error) {
    throw streamFault(error);
  }
  if (line === null) return jsonResponse("");
  const lines = textStream(async function* () {
    try {
      while (line !== null) {
        yield line;
        line = await respondToNext(messages, served, withoutLeaderRequirement(context));
      }
    } catch (error) {
      // As in etcd's gateway, a malformed message ends the stream silently.
      if (!(error instanceof MessageFault)) {
        yield errorLine(reported(error, served.rpc.name, onInternalError));
      }
    } finally {
      await messages.cancel();
    }
  }, () => messages.cancel());
  return lineStreamResponse(lines);
}

/** The response line for the next message, or null at the end of the body. */
async function respondToNext(
  messages: JsonMessages,
  { rpc, serve }: ServedAs<"unaryStream">,
  context: CallContext,
): Promise<string | null> {
  const text = await messages.next();
  if (text === null) return null;
  const response = await serve(decodeValue(rpc.request, text), context);
  return `{"result":${toJson(rpc.response, response)}}\n`;
}

/** Lines that are ready together are written together, up to this length. */
const TEXT_LENGTH_MAX = 65_536;

/**
 * Serves a bidirectional stream: forwards the body's messages as they arrive, and sends responses
 * as they become ready. The response stays open until the client disconnects.
 */
export async function serveBidiStream(
  { rpc, serve }: ServedAs<"bidiStream">,
  request: Request,
  context: CallContext,
  { host, intake, slices, onInternalError }: HttpServiceSet,
): Promise<Response> {
  const call = serve(context);
  const messages = new JsonMessages(bodyOf(request), intake);
  /** Forwards the next message, and returns whether there was one. */
  const receive = async () => {
    const text = await messages.next();
    if (text !== null) call.send(decodeValue(rpc.request, text));
    return text !== null;
  };
  try {
    await receive();
  } catch (error) {
    call.end();
    throw streamFault(error);
  }
  const query = queryOf(request.url);
  const heartbeats = query.has(WATCH_HEARTBEAT_PARAMETER)
    ? new Heartbeats(host, query, () => call.notifyProgress?.())
    : null;
  const lines = textStream(async function* (abort) {
    const receiving = receiveAll(receive, call);
    try {
      if (heartbeats !== null) yield "\n";
      yield* responseLines(call, rpc.response, slices, abort, heartbeats);
      if (call.failure !== null) yield errorLine(reported(call.failure, rpc.name, onInternalError));
    } finally {
      call.end();
      await messages.cancel();
      await receiving;
    }
  }, () => (call.end(), messages.cancel()));
  return lineStreamResponse(lines);
}

/**
 * Forwards the remaining messages. Like etcd's gateway, it stops at the first malformed one or the
 * end of the body, and leaves the stream open.
 */
async function receiveAll(
  receive: () => Promise<boolean>,
  call: BidiStream<object, object>,
): Promise<void> {
  try {
    while (!call.ended) {
      if (call.full) await call.drained();
      else if (!await receive()) return;
    }
  } catch (error) {
    if (error instanceof MessageFault) return;
    // A cancelled read means that the client has disconnected.
    const { code } = toRpcError(error);
    call.end(code === GrpcCode.CANCELLED ? null : toRpcError(error));
  }
}

/**
 * Yields the ready responses as batches of lines. Backpressure: responses are taken from the stream
 * only when the client reads.
 */
async function* responseLines(
  call: BidiStream<object, object>,
  schema: MessageSchema<object>,
  slices: SliceScheduler,
  abort: AbortStream,
  heartbeats: Heartbeats | null,
): AsyncGenerator<string, void> {
  while (!call.ended) {
    let lines = "";
    while (lines.length < TEXT_LENGTH_MAX) {
      const response = call.take();
      if (response === null) break;
      const pieces = new JsonPieces(schema, response, JSON_PIECE_BYTES);
      lines += `{"result":${pieces.next()}`;
      if (!pieces.isOver) lines = yield* piecesBeforeLast(lines, pieces, slices, abort);
      lines += "}\n";
    }
    // A watch that scans history without a match is readable again and again, but silent.
    lines = heartbeats?.addTo(lines) ?? lines;
    if (lines !== "") yield lines;
    else await (heartbeats ? isIdle(call, slices.clock, heartbeats.leftMs) : call.readable());
  }
}

/** A response with one JSON message. A large one is encoded in pieces as the client reads it. */
async function messageResponse(
  schema: MessageSchema<object>,
  message: object,
  slices: SliceScheduler,
): Promise<Response> {
  if (!hasRepeatedFields(schema)) return jsonResponse(toJson(schema, message));
  const pieces = new JsonPieces(schema, message, JSON_PIECE_BYTES);
  const first = slices.mayWrite ? pieces.next() : await slices.run(() => pieces.next());
  slices.noteWritten(first.length);
  if (pieces.isOver) return jsonResponse(first);
  return lineStreamResponse(textStream(async function* (abort) {
    yield yield* piecesBeforeLast(first, pieces, slices, abort);
  }));
}
