import { concatBytes, prefixEnd } from "../../base/bytes.ts";
import type { LeaseId } from "../../base/ids.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { create } from "../../proto/codec.ts";
import type { ResponseHeader } from "../../proto/header.ts";
import {
  Compare,
  CompareResult,
  CompareTarget,
  DeleteRangeRequest,
  type KV,
  PutRequest,
  RangeRequest,
  type RangeResponse,
  type RequestOp,
  SortOrder,
  SortTarget,
  TxnRequest,
  type TxnResponse,
} from "../../proto/kv.ts";
import type { LEASE } from "../../proto/lease.ts";
import { WatchFilter } from "../../proto/watch.ts";
import { type CallContext, withoutLeaderRequirement } from "../call_context.ts";
import type { Guarded } from "../contract.ts";
import { headerOf } from "./header.ts";
import { watchEvents, type WatchService } from "./watch_service.ts";
import { ERROR_TABLE } from "../error_table.ts";
import { toRpcError } from "../errors.ts";

/**
 * The TTL of the lease granted to a caller without one. It is never renewed. Ref: etcd's sessions.
 */
const DEFAULT_LEASE_SECONDS = 60;

/** A key in a queue. The smallest create revision is at the front. */
interface QueueEntry {
  readonly prefix: Uint8Array;
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly lease: LeaseId;
  /** Whether it was at the front when it was created. */
  readonly isFront: boolean;
  readonly value: Uint8Array;
  /** The header of the transaction that created it. */
  readonly header: ResponseHeader;
  /** The login that created it. */
  readonly caller: number;
}

/**
 * Queues of waiting clients, on which locks and elections are built. Each client has a leased key
 * under the queue's prefix, and the oldest key is at the front.
 *
 * Ref: etcd client/v3/concurrency. The keys and requests are the same, so that clients which run
 * that algorithm themselves share the queue.
 */
export class KeyQueue {
  readonly #kv: Guarded<typeof KV>;
  readonly #watches: WatchService;
  readonly #leases: Guarded<typeof LEASE>;

  constructor(kv: Guarded<typeof KV>, watches: WatchService, leases: Guarded<typeof LEASE>) {
    this.#kv = kv;
    this.#watches = watches;
    this.#leases = leases;
  }

  /** The key prefix of a queue. */
  static prefixOf(name: Uint8Array): Uint8Array {
    return concatBytes([name, encodeUtf8("/")]);
  }

  /** Joins the queue `name`, or finds the lease's existing key in it. */
  async enter(
    name: Uint8Array,
    lease: LeaseId,
    value: Uint8Array,
    context: CallContext,
  ): Promise<QueueEntry> {
    // Safety: the caller cannot cancel this step, so a key that it creates is always known and can
    // be removed.
    const { caller, requireLeader, remote } = context;
    const uncancellable = { caller, requireLeader, ...(remote === undefined ? {} : { remote }) };
    const ownLease = lease === 0n ? await this.#grant(uncancellable) : lease;
    const prefix = KeyQueue.prefixOf(name);
    const key = concatBytes([prefix, encodeUtf8(ownLease.toString(16))]);
    const requestRange = create(RangeRequest, { key });
    const front = { requestRange: frontOf(prefix) };
    const response = await this.#kv.txn(
      create(TxnRequest, {
        compare: [createdAt(key, 0)],
        success: [{ requestPut: create(PutRequest, { key, value, lease: ownLease }) }, front],
        failure: [{ requestRange }, front],
      }),
      uncancellable,
    );
    const header = headerOf(response);
    const found = response.responses[0].responseRange?.kvs[0];
    const createRevision = found?.createRevision ?? header.revision;
    const isFront = response.responses[1].responseRange?.kvs[0]?.createRevision === createRevision;
    const actual = found?.value ?? value;
    const entry = {
      prefix,
      key,
      createRevision,
      lease: ownLease,
      isFront,
      value: actual,
      header,
      caller,
    };
    if (found === undefined && context.signal?.aborted) {
      await this.#leave(entry);
      context.signal.throwIfAborted();
    }
    return entry;
  }

  async #grant(context: CallContext): Promise<LeaseId> {
    return (await this.#leases.leaseGrant({ ttl: DEFAULT_LEASE_SECONDS, id: 0n }, context)).id;
  }

  /**
   * Waits until an entry is at the front or its key is deleted, for example by lease expiry.
   * @returns the header of the read that saw it at the front, or null if it was deleted
   */
  async waitForFront(
    { prefix, key, createRevision }: QueueEntry,
    context: CallContext,
  ): Promise<ResponseHeader | null> {
    // Safety: both in one read. Otherwise the key could expire between them and still be reported
    // as first.
    const look = create(TxnRequest, {
      success: [
        { requestRange: newestBefore(prefix, createRevision) },
        { requestRange: create(RangeRequest, { key, keysOnly: true }) },
      ],
    });
    for (;;) {
      const response = await this.#kv.txn(look, context);
      const header = headerOf(response);
      const [ahead, own] = response.responses.map(({ responseRange }) => responseRange?.kvs[0]);
      if (own?.createRevision !== createRevision) return null;
      if (ahead === undefined) return header;
      await this.#waitForDeletion([ahead.key, key], header.revision + 1, context);
    }
  }

  /** Waits until one of the keys is deleted, or may have been. */
  async #waitForDeletion(
    keys: readonly Uint8Array[],
    startRevision: number,
    context: CallContext,
  ): Promise<void> {
    const filters = [WatchFilter.NOPUT];
    const watched = keys.map((key) => ({ key, startRevision, filters }));
    try {
      for await (const _deletion of watchEvents(this.#watches, watched, context)) return;
    } catch (thrown) {
      // The start revision is compacted; the caller checks again.
      if (!(thrown instanceof RpcError && thrown.code === GrpcCode.OUT_OF_RANGE)) throw thrown;
    }
  }

  /** Reads the key at the front of a queue. */
  front(prefix: Uint8Array, context: CallContext): Promise<RangeResponse> {
    return this.#kv.range(frontOf(prefix), context);
  }

  /**
   * Runs `body`, and removes the entry if it fails, for example because the client disconnected.
   */
  async orLeave<T>(entry: QueueEntry, body: () => Promise<T>): Promise<T> {
    try {
      return await body();
    } catch (error) {
      await this.#leave(entry);
      throw error;
    }
  }

  /** Deletes an entry's key. If that fails, the key expires with its lease. */
  async #leave({ key, createRevision, caller }: QueueEntry): Promise<void> {
    const requestDeleteRange = create(DeleteRangeRequest, { key });
    try {
      await this.whileCreatedAt(
        key,
        createRevision,
        { requestDeleteRange },
        { caller, requireLeader: false },
      );
    } catch (error) {
      // The caller's original error takes precedence, unless this one is internal.
      if (toRpcError(error).code === GrpcCode.INTERNAL) throw error;
    }
  }

  /** Runs an operation if the key still has the given create revision. */
  async whileCreatedAt(
    key: Uint8Array,
    createRevision: number,
    operation: RequestOp,
    context: CallContext,
  ): Promise<TxnResponse> {
    const compare = [createdAt(key, createRevision)];
    return await this.#kv.txn(create(TxnRequest, { compare, success: [operation] }), context);
  }
}

/** The request for the oldest key of a queue. */
function frontOf(prefix: Uint8Array): RangeRequest {
  return create(RangeRequest, {
    key: prefix,
    rangeEnd: prefixEnd(prefix),
    limit: 1,
    sortTarget: SortTarget.CREATE,
    sortOrder: SortOrder.ASCEND,
  });
}

/** The request for an entry's predecessor. */
function newestBefore(prefix: Uint8Array, createRevision: number): RangeRequest {
  return create(RangeRequest, {
    ...frontOf(prefix),
    sortOrder: SortOrder.DESCEND,
    maxCreateRevision: createRevision - 1,
  });
}

function createdAt(key: Uint8Array, createRevision: number): Compare {
  const { EQUAL: result } = CompareResult;
  return create(Compare, { key, result, target: CompareTarget.CREATE, createRevision });
}

/**
 * Runs a call that is built on other services. Their errors reach the client with the code Unknown.
 * Ref: etcd's v3lock and v3election, which are clients of their own server and pass its errors on.
 */
export async function runComposite<A>(
  context: CallContext,
  body: (context: CallContext) => Promise<A>,
): Promise<A> {
  try {
    return await body(withoutLeaderRequirement(context));
  } catch (thrown) {
    throw compositeError(thrown);
  }
}

/**
 * Errors of the server rather than the request. They keep their code, so that clients fail over.
 */
const SERVER_ERRORS: readonly string[] = [ERROR_TABLE["stopped"][1], ERROR_TABLE["no leader"][1]];

/** Converts an inner call's error to that of the composite call. */
export function compositeError(thrown: unknown): RpcError {
  const error = toRpcError(thrown);
  const { code, message } = error;
  const isOwn = code === GrpcCode.CANCELLED || code === GrpcCode.DEADLINE_EXCEEDED ||
    code === GrpcCode.INTERNAL || SERVER_ERRORS.includes(message);
  return isOwn ? error : new RpcError(GrpcCode.UNKNOWN, message, { cause: thrown });
}
