/** Kvorum's own service that hands out the jobs of a queue. See `src/extras/jobs/README.md`. */
import { HEADER } from "./header.ts";
import { Restored } from "./hold_off.ts";
import { KeyValue, TxnRequest, TxnResponse } from "./kv.ts";
import { Done, KEY_WATCH, KEY_WRITE, type Rpc, service, unary } from "./rpc.ts";
import {
  bool,
  bytes,
  defineMessage,
  int64,
  int64Id,
  message,
  type MessageOf,
  MessageSchema,
  repeated,
  string,
  uint32,
} from "./schema.ts";

/** The most jobs that one request finishes, and the most that it takes. */
export const NEXT_JOBS_MAX = 128;

/**
 * Names a queue. Its items are below `NAMESPACE QUEUE/`, and its other keys below
 * `NAMESPACE __QUEUE/`.
 */
export interface QueueName {
  namespace: Uint8Array;
  queue: Uint8Array;
}

/** A job whose handler has succeeded. */
export const FinishedJob = /* @__PURE__ */ defineMessage(() => ({
  id: string(1),
  /** The revision that created its claim. Without that claim, nothing is deleted. */
  token: int64(2),
  /** The producer's ID for deduplication; empty if it has none. */
  jobId: bytes(3),
  /** Whether its value is a single key, which is cheaper to delete than a range. */
  hasOnePart: bool(4),
}));
export type FinishedJob = MessageOf<typeof FinishedJob>;

/** Runs a transaction, finishes jobs and takes others, in that order and in one command. */
export interface NextRequest extends QueueName {
  /** It has a revision of its own, and the rest of the command sees its writes. */
  txn?: TxnRequest;
  finished: FinishedJob[];
  /** The most jobs to take. */
  limit: number;
  /** The lease of the claims. */
  lease: bigint;
  /** The worker's clock, in ms since 1970. It decides which jobs are due. */
  nowMs: number;
  /** Whether each job will run without others beside it. */
  isIsolated: boolean;
}
export const NextRequest: MessageSchema<NextRequest> = /* @__PURE__ */ new MessageSchema<
  NextRequest
>(() => ({
  namespace: bytes(1),
  queue: bytes(2),
  txn: message(3, () => TxnRequest),
  finished: repeated(message(4, () => FinishedJob)),
  limit: int64(5),
  lease: int64Id(6),
  nowMs: int64(7),
  isIsolated: bool(8),
}));

/** A job that is now claimed. The token of its claim is the revision of the response. */
export const TakenJob = /* @__PURE__ */ defineMessage(() => ({
  id: string(1),
  /** Its record as it is now stored, in JSON. */
  record: bytes(2),
  /** The item, or else the only part of its value. Absent if the worker must read the value. */
  kv: message(3, () => KeyValue),
  isItem: bool(4),
  /** See {@linkcode FinishedJob.hasOnePart}. */
  hasOnePart: bool(5),
  /** The tracing context that was stored beside the item, if any. */
  trace: bytes(6),
}));
export type TakenJob = MessageOf<typeof TakenJob>;

/** Why a command took no further job. */
export const NextStop = {
  /** It has reached its limit of jobs or bytes. */
  LIMIT: 0,
  /** No further job is due. */
  EMPTY: 1,
  /** The worker must claim the next job with a transaction. */
  BLOCKED: 2,
} as const;

/** The response to {@linkcode NextRequest}. */
export const NextResponse = /* @__PURE__ */ defineMessage(() => ({
  header: HEADER,
  txn: message(2, () => TxnResponse),
  taken: repeated(message(3, () => TakenJob)),
  /** One of {@linkcode NextStop}. */
  stop: uint32(4),
  /** With {@linkcode NextStop.EMPTY}, when the next job is due; zero if none is scheduled. */
  dueMs: int64(5),
  /** The server's clock, in ms since 1970. It is not in the log. */
  wallMs: int64(6),
  /** Present only while the caller must wait for an earlier holder. It is not in the log. */
  restored: message(100, () => Restored),
}));
export type NextResponse = MessageOf<typeof NextResponse>;

/** Waits until a queue may have a job. Each job wakes one caller. */
export interface WaitRequest extends QueueName {
  /** The worker's clock minus the server's. Unlike a time, it stays true for a late retry. */
  skewMs: number;
  /**
   * The worker's clock at the call. It corrects a skew that was measured against another server.
   */
  nowMs: number;
}
export const WaitRequest: MessageSchema<WaitRequest> = /* @__PURE__ */ new MessageSchema<
  WaitRequest
>(() => ({ namespace: bytes(1), queue: bytes(2), skewMs: int64(3), nowMs: int64(4) }));

/** The Jobs service. etcd responds with `UNIMPLEMENTED`. */
export const JOBS = /* @__PURE__ */ service("kvorum.Jobs", "/v3/jobs", () => ({
  Next: unary(140, "next", NextRequest, NextResponse, KEY_WRITE),
  Wait: unary(141, "wait", WaitRequest, Done, { ...KEY_WATCH, waits: true }),
  /** `Next`, but refused below level 7, where that takes the items of etcd's queue too. */
  NextOwn: unary(142, "nextown", NextRequest, NextResponse, KEY_WRITE),
}));

/** Whether a call's request is a {@linkcode NextRequest}. */
export function isNext({ name }: Pick<Rpc, "name">): boolean {
  return name === JOBS.Next.name || name === JOBS.NextOwn.name;
}
