/**
 * A watch as server-sent events, for a page's `EventSource`:
 *
 *     GET /v3/watch?prefix=jobs/&prev_kv=true
 *
 * `key` (with an optional `range_end`) or `prefix` is text, or base64 with `encoding=base64`; an
 * empty prefix means every key. `start_revision`, `prev_kv`, `progress_notify` and `filters` are as
 * in a create request. Each event's data is a watch response in JSON. Changes are "message" events;
 * the others are "created", "progress" and "canceled". An idle stream gets a comment as a
 * heartbeat.
 *
 * Invariant: an event's id is the last revision that the client has received in full, so a client
 * that reconnects with `Last-Event-ID` neither misses nor repeats an event.
 */
import { accepts } from "@std/http/negotiation";
import {
  type ServerSentEventMessage,
  ServerSentEventStream,
} from "@std/http/server-sent-event-stream";
import { prefixEnd } from "../../base/bytes.ts";
import { JSON_PIECE_BYTES } from "../../base/limits.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { SliceScheduler } from "../../base/slice_scheduler.ts";
import { decodeBase64 } from "../../proto/base64.ts";
import { create } from "../../proto/codec.ts";
import { JsonPieces } from "../../proto/json.ts";
import {
  WATCH,
  WatchCreateRequest,
  WatchFilter,
  WatchRequest,
  WatchResponse,
} from "../../proto/watch.ts";
import { invalidRequest, reported, rpcError } from "../errors.ts";
import { queryOf } from "../request_url.ts";
import type { BidiStream } from "../contract.ts";
import type { HttpServiceSet } from "../served_api.ts";
import { UNBUFFERED } from "./responses.ts";
import { type AbortStream, isIdle, piecesBeforeLast, textStream } from "./text_stream.ts";

/** Well below the 60 s after which nginx and many load balancers close an idle response. */
export const HEARTBEAT_MS = 15_000;
const EVENT_STREAM = "text/event-stream";

/** A watch stream. */
export type Watches = BidiStream<WatchRequest, WatchResponse>;

/** Whether the request accepts server-sent events. */
export function wantsEvents(request: Request): boolean {
  return request.method === "GET" &&
    accepts(request).some((type) => type.toLowerCase() === EVENT_STREAM);
}

/** Serves the watch described by the request's query, until the client disconnects. */
export function streamEvents(
  request: Request,
  call: Watches,
  { slices, onInternalError }: HttpServiceSet,
): Response {
  let createRequest: WatchCreateRequest;
  const first: WatchResponse[] = [];
  try {
    createRequest = toCreateRequest(request);
    call.send(create(WatchRequest, { createRequest }));
    // Two responses can be ready at once: "created", and a cancellation if the revision is
    // compacted.
    for (const response of [call.take(), call.take()]) {
      if (response === null) break;
      refuseIfCanceled(response);
      first.push(response);
    }
  } catch (error) {
    call.end();
    throw error;
  }
  const { startRevision } = createRequest;
  const body = textStream(
    async function* (abort) {
      yield* events(call, first, startRevision, slices, abort);
      if (call.failure !== null) reported(call.failure, WATCH.Watch.name, onInternalError);
    },
    () => call.end(),
  );
  return new Response(body, {
    headers: { "content-type": EVENT_STREAM, "cache-control": "no-cache", ...UNBUFFERED },
  });
}

/** `EventSource` stops after an error status, but would reconnect forever after a 200. */
function refuseIfCanceled(response: WatchResponse): void {
  if (!response.canceled) return;
  if (response.compactRevision > 0) throw rpcError("compacted");
  throw new RpcError(GrpcCode.INVALID_ARGUMENT, response.cancelReason);
}

/**
 * Encodes each response as an event with one line of data.
 *
 * @param first Responses that were already taken from `call`.
 */
async function* events(
  call: Watches,
  first: readonly WatchResponse[],
  startRevision: number,
  slices: SliceScheduler,
  abort: AbortStream,
): AsyncGenerator<string | Uint8Array, void> {
  const encode = eventEncoder();
  try {
    const known = [...first];
    while (!call.ended) {
      const response = known.shift() ?? call.take();
      if (response === null) {
        if (await isIdle(call, slices.clock, HEARTBEAT_MS)) yield await encode({ comment: "" });
        continue;
      }
      const pieces = new JsonPieces(WatchResponse, response, JSON_PIECE_BYTES);
      const data = pieces.next();
      const fields = fieldsOf(response, startRevision);
      if (pieces.isOver) yield await encode({ ...fields, data });
      else {
        // The encoder needs a whole event, but one revision may delete a million keys, so write it
        // in pieces.
        const last = yield* piecesBeforeLast(`data:${data}`, pieces, slices, abort);
        yield `${last}\n`;
        yield await encode(fields);
      }
      if (response.canceled) return;
    }
  } finally {
    call.end();
  }
}

/** Encodes one event at a time, so that nothing is taken from the watch before the client reads. */
function eventEncoder(): (message: ServerSentEventMessage) => Promise<Uint8Array> {
  const { readable, writable } = new ServerSentEventStream();
  const [reader, writer] = [readable.getReader(), writable.getWriter()];
  return async (message) => {
    const [{ value }] = await Promise.all([reader.read(), writer.write(message)]);
    return value as Uint8Array;
  };
}

/** An event's name and id. Changes have no name, which makes them the page's "message" events. */
function fieldsOf(
  { header, canceled, created, events }: WatchResponse,
  startRevision: number,
): ServerSentEventMessage {
  if (canceled) return { event: "canceled" };
  const revision = header?.revision ?? 0;
  if (created) {
    return { event: "created", id: `${startRevision > 0 ? startRevision - 1 : revision}` };
  }
  if (events.length === 0) return { event: "progress", id: `${revision}` };
  return { id: `${events.at(-1)?.kv?.modRevision ?? revision}` };
}

function toCreateRequest(request: Request): WatchCreateRequest {
  const query = queryOf(request.url);
  const bytesOf = byteParser(query.get("encoding"));
  const prefix = query.get("prefix");
  const key = query.get("key");
  if ((prefix === null) === (key === null)) {
    throw invalidRequest("a watch needs either a key or a prefix");
  }
  const lastSeen = request.headers.get("last-event-id");
  return create(WatchCreateRequest, {
    ...(prefix === null
      ? { key: bytesOf(key ?? ""), rangeEnd: bytesOf(query.get("range_end") ?? "") }
      : prefixRange(bytesOf(prefix))),
    startRevision: lastSeen === null || lastSeen === ""
      ? wholeNumber("start_revision", query.get("start_revision") ?? "0")
      : wholeNumber("Last-Event-ID", lastSeen) + 1,
    prevKv: query.get("prev_kv") === "true",
    progressNotify: query.get("progress_notify") === "true",
    filters: query.getAll("filters").map(filterOf),
  });
}

function prefixRange(prefix: Uint8Array): { key: Uint8Array; rangeEnd: Uint8Array } {
  return { key: prefix.length === 0 ? new Uint8Array(1) : prefix, rangeEnd: prefixEnd(prefix) };
}

function byteParser(encoding: string | null): (text: string) => Uint8Array {
  if (encoding === null) return (text) => new TextEncoder().encode(text);
  if (encoding !== "base64") throw invalidRequest(`encoding must be base64 or omitted`);
  return (text) => {
    // An unescaped "+" in a query arrives as a space.
    const bytes = decodeBase64(text.replaceAll(" ", "+").replaceAll("-", "+").replaceAll("_", "/"));
    if (bytes === undefined) throw invalidRequest("illegal base64 data in the query");
    return bytes;
  };
}

function wholeNumber(name: string, text: string): number {
  const number = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(number + 1)) {
    throw invalidRequest(`${name} must be a revision`);
  }
  return number;
}

function filterOf(name: string): number {
  if (name === "NOPUT" || name === "NODELETE") return WatchFilter[name];
  throw invalidRequest("filters must be NOPUT or NODELETE");
}
