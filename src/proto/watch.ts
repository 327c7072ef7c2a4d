import { mergeField, readMessage } from "./codec.ts";
import { HEADER, ResponseHeader } from "./header.ts";
import { History } from "./history.ts";
import { Event } from "./key_value.ts";
import { bidiStream, Empty, KEY_WATCH, service } from "./rpc.ts";
import {
  bool,
  bytes,
  defineMessage,
  enumeration,
  int64,
  int64Clamped,
  message,
  type MessageOf,
  MessageSchema,
  oneof,
  repeated,
  string,
} from "./schema.ts";
import type { WireReader } from "./wire_reader.ts";

/** Which events a watch leaves out. */
export const WatchFilter = { NOPUT: 0, NODELETE: 1 } as const;

/** Starts watching one key or the keys in `[key, rangeEnd)`. */
export const WatchCreateRequest = /* @__PURE__ */ defineMessage(() => ({
  key: bytes(1),
  rangeEnd: bytes(2),
  /** The first revision to deliver; zero means the next one. */
  startRevision: int64Clamped(3),
  /** Requests periodic empty responses while no events occur. */
  progressNotify: bool(4),
  /** Each one of {@linkcode WatchFilter}. */
  filters: repeated(enumeration(5, WatchFilter)),
  prevKv: bool(6),
  /** The watch's ID on its stream; zero lets the server choose. */
  watchId: int64(7),
  /** Allows a large response to be split into fragments. */
  fragment: bool(8),
  /** Not in etcd: requests `history` in the first response. */
  wantsHistory: message(100, () => Empty),
  /** Not in etcd: lets the server merge this stream's responses, and split them by revision. */
  acceptsResizing: message(101, () => Empty),
}));
export type WatchCreateRequest = MessageOf<typeof WatchCreateRequest>;

/** Ends a watch. */
export const WatchCancelRequest = /* @__PURE__ */ defineMessage(() => ({ watchId: int64(1) }));
export type WatchCancelRequest = MessageOf<typeof WatchCancelRequest>;

/** A client's message on a watch stream: at most one property is present. */
export interface WatchRequest {
  createRequest?: WatchCreateRequest;
  cancelRequest?: WatchCancelRequest;
  /** Requests the revision that the stream's watches have reached. */
  progressRequest?: Empty;
}

const REQUEST_UNION = "etcdserverpb.WatchRequest.request_union";
export const WatchRequest: MessageSchema<WatchRequest> = new MessageSchema<WatchRequest>({
  createRequest: oneof(REQUEST_UNION, message(1, () => WatchCreateRequest)),
  cancelRequest: oneof(REQUEST_UNION, message(2, () => WatchCancelRequest)),
  progressRequest: oneof(REQUEST_UNION, message(3, () => Empty)),
});

/** A server's message on a watch stream. */
export interface WatchResponse {
  header?: ResponseHeader;
  watchId: number;
  /** Set in the first response of each watch. */
  created: boolean;
  /** Set in the last response of each watch. */
  canceled: boolean;
  /** Not zero if the watch ended because its revision was compacted. */
  compactRevision: number;
  cancelReason: string;
  /** More of the same revisions follows in the next response. */
  fragment: boolean;
  events: Event[];
  /** Not in etcd: present in the first response if the request had `wantsHistory`. */
  history?: History;
}
export const WatchResponse: MessageSchema<WatchResponse> = new MessageSchema<WatchResponse>(
  {
    header: HEADER,
    watchId: int64(2),
    created: bool(3),
    canceled: bool(4),
    compactRevision: int64(5),
    cancelReason: string(6),
    fragment: bool(7),
    events: repeated(message(11, () => Event)),
    history: message(100, () => History),
  },
  { zero: zeroWatchResponse, merge: mergeWatchResponse },
);

/** etcd's Watch service. */
export const WATCH = /* @__PURE__ */ service("etcdserverpb.Watch", "/v3", () => ({
  Watch: bidiStream(10, "watch", WatchRequest, WatchResponse, KEY_WATCH),
}));

// Specialized codecs: see `fast_codecs.ts`. The encoder is in `response_encoders.ts`.

function zeroWatchResponse(): WatchResponse {
  return {
    watchId: 0,
    created: false,
    canceled: false,
    compactRevision: 0,
    cancelReason: "",
    fragment: false,
    events: [],
  };
}

function mergeWatchResponse(response: WatchResponse, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x0a) response.header = readMessage(ResponseHeader, reader, response.header);
    else if (tag !== 0x5a) mergeField(WatchResponse, response, tag, reader);
    // Most responses have one event. An array literal allocates one slot, while `push` reserves 17
    // slots in V8.
    else if (response.events.length === 0) response.events = [readMessage(Event, reader)];
    else response.events.push(readMessage(Event, reader));
  }
}

/**
 * Not in etcd: a query parameter of the JSON gateway. The stream then begins with an empty line,
 * and gets another whenever it has been silent for {@linkcode WATCH_HEARTBEAT_MS}.
 */
export const WATCH_HEARTBEAT_PARAMETER = "kvorum-heartbeat";
/** The longest silence of a stream with heartbeats. */
export const WATCH_HEARTBEAT_MS = 3_000;

/**
 * Not in etcd: a further query parameter of a stream with heartbeats. The stream then also gets
 * lines with the server's delay: one at once, and one at least every {@linkcode
 * WATCH_DELAY_REPORT_MS}.
 */
export const WATCH_DELAY_PARAMETER = "kvorum-delay";
/** The longest silence of a stream with reports of the delay. */
export const WATCH_DELAY_REPORT_MS = 1_000;
