/**
 * Kvorum's Feed service: a stream of the changes to selected keys. A read replica loads the state
 * at the feed's first revision with ordinary reads, and then applies the feed.
 */
import type { ByteWriter } from "../base/byte_writer.ts";
import { Permission } from "./auth.ts";
import { writeFields } from "./codec.ts";
import { isEncoded } from "./fast_codecs.ts";
import { HEADER, type ResponseHeader } from "./header.ts";
import { History } from "./history.ts";
import { Event } from "./kv.ts";
import { bidiStream, Empty, KEY_WATCH, service, STATUS, unary } from "./rpc.ts";
import {
  bool,
  bytes,
  defineMessage,
  int64,
  message,
  type MessageOf,
  MessageSchema,
  oneof,
  repeated,
  string,
  uint64,
} from "./schema.ts";

/** One key or the range `[key, rangeEnd)`, as in etcd's requests. */
export const KeySpan = /* @__PURE__ */ defineMessage(() => ({
  key: bytes(1),
  rangeEnd: bytes(2),
}));
export type KeySpan = MessageOf<typeof KeySpan>;

/** Opens a feed. It must be the first request, and is sent only once. */
export const FeedOpenRequest = /* @__PURE__ */ defineMessage(() => ({
  /** The selected keys; empty means all that the user may read. */
  spans: repeated(message(1, () => KeySpan)),
  /** The revision at which the read replica has these keys; zero if it has none. */
  afterRevision: int64(2),
  /**
   * If not zero, acts as an immediate {@linkcode FeedConfirmRequest}, for clients that can send
   * only one message.
   */
  confirmId: uint64(3),
}));
export type FeedOpenRequest = MessageOf<typeof FeedOpenRequest>;

/** Requests confirmation once the feed has delivered every write acknowledged before now. */
export const FeedConfirmRequest = /* @__PURE__ */ defineMessage(() => ({
  /** Returned as `confirmedId`. It increases with each request. */
  id: uint64(1),
}));
export type FeedConfirmRequest = MessageOf<typeof FeedConfirmRequest>;

/** A read replica's request: exactly one property is present. */
export interface FeedRequest {
  openRequest?: FeedOpenRequest;
  confirmRequest?: FeedConfirmRequest;
}
const REQUEST_UNION = "kvorum.FeedRequest.request_union";
export const FeedRequest: MessageSchema<FeedRequest> = /* @__PURE__ */ new MessageSchema<
  FeedRequest
>(() => ({
  openRequest: oneof(REQUEST_UNION, message(1, () => FeedOpenRequest)),
  confirmRequest: oneof(REQUEST_UNION, message(2, () => FeedConfirmRequest)),
}));

/** The first response, which describes the feed. */
export const FeedOpened = /* @__PURE__ */ defineMessage(() => ({
  /** The readable part of the selection, sorted and without overlaps. */
  spans: repeated(message(1, () => KeySpan)),
  /**
   * The feed starts after this revision. If it differs from `afterRevision`, the read replica must
   * load the state at this revision: it has no data, or the history it missed is compacted.
   */
  revision: int64(2),
  /**
   * Checksums of the members' storage IDs, where known. If the read replica knows none of them, the
   * cluster was recreated with unrelated revisions, and the state must be loaded again.
   */
  instances: repeated(uint64(3)),
  /** The same by member, for the read replica's own watches. */
  history: message(4, () => History),
}));
export type FeedOpened = MessageOf<typeof FeedOpened>;

/** A server's message on a feed. */
export interface FeedResponse {
  /** Present in the first response. */
  header?: ResponseHeader;
  opened?: FeedOpened;
  /**
   * With this response, the read replica has everything up to this revision. Without events, it
   * means that the cluster has just confirmed that nothing changed. Zero in a fragment.
   */
  revision: number;
  /** The changes, in order. */
  events: Event[];
  /**
   * More of the last revision follows. None of it may be visible before the next response that is
   * not a fragment, which may have no events.
   */
  fragment: boolean;
  /**
   * The latest confirmation request that this response satisfies, if any. Its reads may now be
   * served.
   */
  confirmedId: number;
}
export const FeedResponse: MessageSchema<FeedResponse> = /* @__PURE__ */ new MessageSchema<
  FeedResponse
>(() => ({
  header: HEADER,
  opened: message(2, () => FeedOpened),
  revision: int64(3),
  events: repeated(message(4, () => Event)),
  fragment: bool(5),
  confirmedId: uint64(6),
}), { write: writeFeedResponse });

/** The caller's permissions, from all of their roles. */
export const RightsResponse = /* @__PURE__ */ defineMessage(() => ({
  header: HEADER,
  /** Whether authentication is enabled. If not, every caller may do everything. */
  enabled: bool(2),
  /** The caller's user name, or "" if anonymous. */
  name: string(3),
  /** Whether the caller may do everything. */
  isRoot: bool(4),
  permissions: repeated(message(5, () => Permission)),
  /** Counts the changes of rights: those of users and roles, and sign-outs. */
  authRevision: uint64(6),
  /** The time left to a scoped token; zero for other callers. */
  expiresInMs: uint64(7),
}));
export type RightsResponse = MessageOf<typeof RightsResponse>;

/** Kvorum's own service for read replicas. */
export const FEED = /* @__PURE__ */ service("kvorum.Feed", "/v3/feed", () => ({
  Follow: bidiStream(90, "follow", FeedRequest, FeedResponse, KEY_WATCH),
  Rights: unary(91, "rights", Empty, RightsResponse, { ...STATUS, keys: "absolute" }),
}));

/** Reuses the cached encoding of a response that many feeds share. */
function writeFeedResponse(response: FeedResponse, writer: ByteWriter): void {
  if (isEncoded(response)) writer.raw(response.encoded);
  else writeFields(FeedResponse, response, writer);
}
