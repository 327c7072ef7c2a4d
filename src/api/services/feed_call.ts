import {
  FEED_INTERVALS_MAX,
  FEED_INTERVALS_TOTAL_MAX,
  FEEDS_MAX,
  WATCHED_KEYS_BYTES_MAX,
} from "../../base/limits.ts";
import type { RpcError } from "../../base/rpc_error.ts";
import type { SliceScheduler } from "../../base/slice_scheduler.ts";
import type { StepBudget } from "../../base/step_budget.ts";
import type { FeedCursor } from "../../core/mvcc/feed/feed_cursor.ts";
import type { FeedHub, ObservableStore } from "../../core/mvcc/feed/feed_hub.ts";
import { EVERY_KEY, KeySet } from "../../core/mvcc/key_set.ts";
import type { FeedOpenRequest, FeedRequest, FeedResponse, KeySpan } from "../../proto/feed.ts";
import type { ResponseHeader } from "../../proto/header.ts";
import type { History } from "../../proto/history.ts";
import { BaseStream } from "../base_stream.ts";
import type { CallContext } from "../call_context.ts";
import type { BidiStream } from "../contract.ts";
import type { ApiReason } from "../error_table.ts";
import { limitError, rpcError, toRpcError } from "../errors.ts";

/** The source of feeds: a member, or a read replica that serves other read replicas. */
export interface FeedSource {
  readonly store: ObservableStore;
  /** The store has the complete history only after this revision. */
  readonly knownAfter?: number;
  /** Checksums of the members' storage IDs, where known. */
  readonly instances: number[];
  readonly history?: History | undefined;
  /** Runs work that takes more than a few milliseconds. */
  readonly slices: SliceScheduler;
  /** Changes whenever any user's read permissions may have changed. */
  readonly rightsVersion: number;
  /** Calls `observer` after each such change. */
  observeRights(observer: () => void): void;
  /** The keys that a caller may read, or the reason for denying all. */
  readableBy(caller: number): KeySet | ApiReason;
  /** Resolves when the store has everything that was acknowledged before the call. */
  linearize(): Promise<void>;
  /** The response header for a revision. */
  headerAt(revision: number): ResponseHeader;
  /** Records each feed that was opened or rejected. */
  audit?(request: FeedRequest, context: CallContext, refusal: RpcError | null): void;
}

/** The state that all feeds of one source share. */
export interface FeedHost {
  readonly source: FeedSource;
  readonly hub: FeedHub;
  /** The memory used by the key selections of all feeds. */
  selectedBytes: number;
  /** Calls `call.confirm(id)` once the store has every write acknowledged before now. */
  requestConfirmation(call: FeedCall, id: number): void;
  forget(call: FeedCall): void;
}

/** The feed of one read replica. The protocol pulls responses; none is queued here. */
export class FeedCall extends BaseStream implements BidiStream<FeedRequest, FeedResponse> {
  /** Never full: only the latest confirmation request is kept. */
  readonly full = false;
  readonly #host: FeedHost;
  readonly #context: CallContext;
  /** The open request, until it is accepted or rejected. */
  #opening: FeedRequest | null = null;
  /** The keys that the read replica selected, or null before its open request. */
  #selected: KeySet | null = null;
  /** This feed's share of {@linkcode FeedHost.selectedBytes}, once it is open. */
  #selectedBytes = 0;
  /** The readable part of the selection, as of `#rightsVersion`. */
  #keys: KeySet = EVERY_KEY;
  #rightsVersion = 0;
  #cursor: FeedCursor | null = null;
  /** A response to send before anything from the cursor. */
  #next: FeedResponse | null = null;
  /** The latest confirmation request that arrived before the feed was open. */
  #earlyId = 0;

  constructor(host: FeedHost, context: CallContext) {
    super();
    this.#host = host;
    this.#context = context;
  }

  get requiresLeader(): boolean {
    return this.#context.requireLeader;
  }

  /** Handles a request from the read replica. */
  send({ openRequest, confirmRequest }: FeedRequest): void {
    if (this.ended) return;
    const isFirst = this.#selected === null;
    if (isFirst && openRequest !== undefined) this.#open(openRequest);
    else if (isFirst || confirmRequest === undefined) this.end(rpcError("malformed feed"));
    else this.#requestConfirmation(confirmRequest.id);
  }

  /** Never rejects: any error ends the feed. */
  async #open(openRequest: FeedOpenRequest): Promise<void> {
    const { spans, afterRevision, confirmId } = openRequest;
    this.#opening = { openRequest };
    if (spans.length > FEED_INTERVALS_MAX) return this.end(rpcError("too many intervals"));
    this.#selected = spans.length === 0 ? EVERY_KEY : toKeySet(spans);
    if (this.#selected.intervals.length === 0) return this.end(rpcError("malformed feed"));
    this.#earlyId = confirmId;
    const { source, hub } = this.#host;
    let keys = this.#readable();
    if (afterRevision > source.store.revision || mayBeStaleDenial(keys)) {
      // This member may lag behind the revision that the read replica saw, or behind a recent
      // grant.
      try {
        await source.linearize();
      } catch (error) {
        return this.end(toRpcError(error));
      }
      if (this.ended) return;
      keys = this.#readable();
    }
    if (typeof keys === "string") return this.end(rpcError(keys));
    // Safety: only an authorized feed counts against the limits.
    const selectedBytes = bytesOf(this.#selected);
    const limit = this.#limitReached(selectedBytes, keys);
    if (limit !== null) return this.end(limitError(limit));
    this.#host.selectedBytes += this.#selectedBytes = selectedBytes;
    this.#keys = keys;
    this.#rightsVersion = source.rightsVersion;
    const cursor = this.#cursor = hub.open(keys, afterRevision, () => this.wakeUp());
    const { revision } = cursor;
    const { instances, history } = source;
    this.#next = {
      header: source.headerAt(revision),
      opened: { spans: keys.spans, revision, instances, ...history && { history } },
      revision,
      events: [],
      fragment: false,
      confirmedId: 0,
    };
    this.#auditOpen(null);
    if (this.#earlyId > 0) this.#requestConfirmation(this.#earlyId);
    this.wakeUp();
  }

  /** Describes the limit that opening this feed would exceed, or returns null. */
  #limitReached(selectedBytes: number, keys: KeySet): string | null {
    const { hub } = this.#host;
    if (hub.cursorCount >= FEEDS_MAX) return `${FEEDS_MAX} feeds per server`;
    if (this.#host.selectedBytes + selectedBytes > WATCHED_KEYS_BYTES_MAX) {
      return `${WATCHED_KEYS_BYTES_MAX} bytes of selected keys per server`;
    }
    const isOver = hub.intervalCount + keys.intervals.length > FEED_INTERVALS_TOTAL_MAX;
    return isOver ? `${FEED_INTERVALS_TOTAL_MAX} selected key ranges per server` : null;
  }

  #auditOpen(refusal: RpcError | null): void {
    if (this.#opening !== null) this.#host.source.audit?.(this.#opening, this.#context, refusal);
    this.#opening = null;
  }

  /** The readable part of the selection, or the reason for denying all of it. */
  #readable(): KeySet | ApiReason {
    const readable = this.#host.source.readableBy(this.#context.caller);
    if (typeof readable === "string") return readable;
    const keys = readable.commonWith(this.#selected ?? EVERY_KEY);
    return keys.intervals.length > 0 ? keys : "permission denied";
  }

  #requestConfirmation(id: number): void {
    if (this.#cursor === null) this.#earlyId = id;
    else this.#host.requestConfirmation(this, id);
  }

  /** Confirms that the store has every write acknowledged before request `id`. */
  confirm(id: number): void {
    if (!this.ended) this.#cursor?.confirm(id);
  }

  /** Ends the feed if its readable keys have changed. */
  #recheckRights(): void {
    this.#rightsVersion = this.#host.source.rightsVersion;
    const keys = this.#readable();
    if (typeof keys === "string") this.end(rpcError(keys));
    else if (!areEqual(keys, this.#keys)) this.end(rpcError("rights changed"));
  }

  /** The next response, or null if none is ready. */
  take(): FeedResponse | null {
    const cursor = this.#cursor;
    if (cursor === null) return null;
    const { rightsVersion, slices } = this.#host.source;
    // Safety: every response is authorized by the current rights.
    if (rightsVersion !== this.#rightsVersion) this.#recheckRights();
    if (this.ended) return null;
    const next = this.#next;
    this.#next = null;
    return next ?? this.#read(cursor, slices.spare);
  }

  #read(cursor: FeedCursor, budget: StepBudget): FeedResponse | null {
    const taken = cursor.take(budget);
    if (taken !== "compacted") return taken;
    this.end(rpcError("compacted"));
    return null;
  }

  /** Resolves when `take` may return a response, or the feed has ended. */
  readable(): Promise<void> {
    if (this.ended || this.#next !== null) return Promise.resolve();
    if (this.#cursor?.isBehind) return this.#readHistory(this.#cursor);
    return new Promise((resolve) => this.wake = resolve);
  }

  /** Reads missed history in slices, until there is a response or the cursor has caught up. */
  async #readHistory(cursor: FeedCursor): Promise<void> {
    try {
      await this.#host.source.slices.finish((budget) => {
        if (!this.ended) this.#next = this.#read(cursor, budget);
        return this.ended || this.#next !== null || !cursor.isBehind || null;
      });
    } catch (error) {
      this.end(toRpcError(error));
    }
  }

  release(failure: RpcError | null): void {
    this.#next = null;
    this.#auditOpen(failure ?? rpcError("canceled"));
    this.#cursor?.close();
    this.#host.selectedBytes -= this.#selectedBytes;
    this.#host.forget(this);
  }
}

/** Whether a denial may be caused by lag. An anonymous caller has no grants to wait for. */
function mayBeStaleDenial(keys: KeySet | ApiReason): boolean {
  return typeof keys === "string" && keys !== "user name empty";
}

/** Converts spans to a set. The keys are copied, because they outlive the request's buffer. */
function toKeySet(spans: readonly KeySpan[]): KeySet {
  const copies = spans.map(({ key, rangeEnd }) => ({
    key: key.slice(),
    rangeEnd: rangeEnd.slice(),
  }));
  return new KeySet(copies).commonWith(EVERY_KEY);
}

/** The memory of an interval, excluding its keys. */
const INTERVAL_BYTES = 300;

function bytesOf({ intervals }: KeySet): number {
  return intervals.reduce(
    (sum, { start, end }) => sum + INTERVAL_BYTES + start.length + (end?.length ?? 0),
    0,
  );
}

function areEqual(a: KeySet, b: KeySet): boolean {
  return a.includes(b) && b.includes(a);
}
