import type { CallContext } from "../../api/call_context.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { KvorumError, OutcomeUnknownError } from "../../client/errors.ts";
import { writtenBy } from "../../client/kv/written_keys.ts";
import type { ClientTransport } from "../../client/transport/transport.ts";
import { EVERY_KEY, KeySet } from "../../core/mvcc/key_set.ts";
import { create } from "../../proto/codec.ts";
import { type ExtendedTxnRequest, operationsOf, outlineOfTxn } from "../../proto/keys.ts";
import { KV, RangeRequest } from "../../proto/kv.ts";
import { LEASE } from "../../proto/lease.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { RESPONSE_TIMEOUT_MS } from "./confirmations.ts";
import { writeTimeoutError } from "./errors.ts";
import { DEADLINE_MS } from "./forwarding.ts";
import { MissingWrites } from "./missing_writes.ts";
import type { Replicator } from "./replicator.ts";

/** A write leaves this share of its deadline for the response's way back, up to a limit. */
const MARGIN_SHARE = 0.2;
const MARGIN_MS_MAX = 1_000;
/** How often a waiting call checks whether its client has left, or the replica is offline. */
const POLL_MS = 250;

/** A write that the cluster has acknowledged. */
interface ForwardedWrite {
  readonly rpc: Rpc;
  readonly request: object;
  readonly revision: number;
  /** When the replica received it, and how much time its client had then. */
  readonly startMs: number;
  readonly timeoutMs: number;
}

/** The time that a call's client has, or `Infinity` if that is unknown. */
export function timeoutOf({ deadlineMs, remoteDeadlineMs }: CallContext): number {
  return deadlineMs ?? (remoteDeadlineMs || Infinity);
}

/**
 * Lets each client read its own writes from the copy. A write waits for the copy. If the replica is
 * cut off or the deadline is near, the write succeeds, and its client's reads wait instead.
 *
 * Safety: those reads are not forwarded, because the next read of the copy would go back in time.
 *
 * Two kinds of write must wait for the copy of a connected replica, or fail: a transaction that
 * puts a key with a lease, as a lock does, and a write that names no key. While the replica is
 * reconnecting or reloading, they succeed, and all serializable reads of their client wait instead.
 * Reads never wait for a revocation, so a reloading replica may still show a revoked lease's keys.
 */
export class OwnWrites {
  readonly #replicator: Replicator;
  readonly #transport: ClientTransport;
  readonly #missing: MissingWrites;
  #isProbing = false;
  /** Whether a probe has failed, with no response of the cluster since. */
  #isUnreachable = false;

  constructor(replicator: Replicator, transport: ClientTransport) {
    this.#replicator = replicator;
    this.#transport = transport;
    this.#missing = new MissingWrites(replicator);
  }

  /** Whether the copy has all acknowledged writes, so that no read waits. */
  get areCopied(): boolean {
    return this.#missing.isEmpty;
  }

  /**
   * Resolves once the replica may acknowledge a write.
   * @throws {RpcError} if the call is aborted, or needs a copy that lags past its deadline
   */
  async afterWrite(write: ForwardedWrite, context: CallContext): Promise<void> {
    const { rpc, request, startMs, timeoutMs } = write;
    const replicator = this.#replicator;
    const mark = replicator.mark(write.revision);
    this.#isUnreachable = false;
    if (replicator.isCutOff) replicator.skipBackoff();
    if (replicator.has(mark)) return;
    // If the write changed no replicated key, the feed reports its revision only on request.
    if (rpc !== KV.Put) replicator.confirm();
    const written = keysOf(rpc, request);
    const changesCopy = overlap(replicator.copy?.keys ?? EVERY_KEY, written);
    if (replicator.state !== "live" && !changesCopy) return;

    // A lock's holder must also see whatever the previous holder has written.
    const awaited = mayTakeLock(rpc, request) ? EVERY_KEY : written;
    // A write that concerns all reads does not succeed over a lagging copy.
    const needsCopy = awaited === EVERY_KEY;
    const marginMs = needsCopy ? 0 : Math.min(MARGIN_SHARE * timeoutMs, MARGIN_MS_MAX);
    const isOver = () => replicator.has(mark) || replicator.isCutOff;
    const outcome = await this.#wait(isOver, startMs + timeoutMs - marginMs, context);
    if (replicator.has(mark)) return;
    if (outcome === "aborted" || outcome === "timed out" && needsCopy && changesCopy) {
      // Safety: the write has been applied, so it must not fail for certain.
      const message =
        "the cluster has responded, but the read replica's copy lags behind the response";
      throw writeTimeoutError(new OutcomeUnknownError("DEADLINE_EXCEEDED", message), context);
    }
    // The release of any lock revokes a lease, and must not stop all of its client's reads.
    if (rpc !== LEASE.LeaseRevoke) this.#missing.add(context, awaited, mark);
  }

  /**
   * Resolves once the copy has the client's writes to a read's keys, or the replica is offline.
   * @param readsOnly Returns whether all ranges of the read pass a test.
   * @throws {RpcError} if the deadline passes first
   */
  async beforeRead(
    readsOnly: (test: (key: Uint8Array, rangeEnd: Uint8Array) => boolean) => boolean,
    context: CallContext,
  ): Promise<void> {
    const replicator = this.#replicator;
    const awaited = this.#missing.of(context).filter(({ keys }) =>
      !readsOnly((key, rangeEnd) => !overlap(keys, new KeySet([{ key, rangeEnd }])))
    );
    const isOver = () => awaited.every((it) => replicator.has(it)) || this.#checkOffline();
    const timeoutMs = timeoutOf(context);
    const endMs = replicator.clock.nowMs() + (timeoutMs === Infinity ? DEADLINE_MS : timeoutMs);
    if (await this.#wait(isOver, endMs, context) === "done") return;
    const message = "kvorum: the read replica's copy lacks this client's write; " +
      "use a linearizable read or a longer deadline";
    const cause = new KvorumError("DEADLINE_EXCEEDED", message, { retryable: true });
    // After the replica's own timeout, the client may have time to retry.
    const code = timeoutMs === Infinity ? GrpcCode.UNAVAILABLE : GrpcCode.DEADLINE_EXCEEDED;
    throw new RpcError(code, message, { cause });
  }

  async #wait(
    isOver: () => boolean,
    endMs: number,
    context: CallContext,
  ): Promise<"done" | "aborted" | "timed out"> {
    const replicator = this.#replicator;
    while (!isOver()) {
      const signal = context.signal ?? context.toSignal?.();
      if (signal?.aborted || context.isGone?.()) return "aborted";
      const leftMs = Math.floor(endMs - replicator.clock.nowMs());
      if (leftMs <= 0) return "timed out";
      await replicator.waitUntil(isOver, Math.min(leftMs, POLL_MS), signal);
    }
    return "done";
  }

  /** Returns whether no changes can reach the copy. If that is unclear, it starts a probe. */
  #checkOffline(): boolean {
    const { copy, state, hasFeed, isCutOff } = this.#replicator;
    const connection = this.#transport.status?.state ?? "connected";
    if (copy === null || state === "closed") return true;
    if (hasFeed) return false;
    if (state === "refused" || connection === "lost") return true;
    if (connection !== "connected") return isCutOff;
    if (!this.#isProbing) this.#probe(copy.keys);
    return this.#isUnreachable;
  }

  /**
   * Tests with a linearizable read whether the server reaches the cluster. A server also ends feeds
   * when it is a read replica that lags. Never rejects.
   */
  async #probe({ spans }: KeySet): Promise<void> {
    this.#isProbing = true;
    const request = create(RangeRequest, { key: spans[0].key, countOnly: true });
    try {
      // A lagging replica first waits for a confirmation, and then forwards the read.
      await this.#transport.call(KV.Range, request, () => {}, {
        deadlineMs: 2 * RESPONSE_TIMEOUT_MS,
      });
      this.#isUnreachable = false;
    } catch (error) {
      if (!(error instanceof KvorumError)) this.#replicator.report(error);
      this.#isUnreachable = true;
    }
    this.#isProbing = false;
  }
}

/** The keys that a write may change. One that names none may change any, as a revocation does. */
function keysOf(rpc: Rpc, request: object): KeySet {
  const written = writtenBy(rpc, request);
  return written.length > 0 || rpc.effect === "admin" ? new KeySet(written) : EVERY_KEY;
}

function overlap(first: KeySet, second: KeySet): boolean {
  return first.commonWith(second).intervals.length > 0;
}

/** Whether a write is a transaction that puts a key on a lease, as locks and elections do. */
function mayTakeLock({ operation }: Rpc, request: object): boolean {
  if (operation !== "requestTxn") return false;
  return operationsOf(outlineOfTxn(request as ExtendedTxnRequest))
    .some(({ requestPut }) => Boolean(requestPut?.lease));
}
