/** A worker's cached view of the head of its queue, and the reads that refresh it. */
import { assert } from "../../../base/assert.ts";
import { toInterval } from "../../../client/kv/key_range.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import { compare, type Comparison, op, type Operation } from "../../../client/kv/txn.ts";
import type { QueueStatus } from "./claimer.ts";
import { BATCH_BYTES_MAX, type Candidate, INLINE_BYTES_MAX } from "./claims.ts";
import type { JobKeys, StoredJob } from "../layout/keys.ts";
import {
  digitsAfter,
  HEAD_SIZE,
  keyAfter,
  NO_PRIORITY,
  priorityOf,
} from "../layout/queue_items.ts";
import type { Session } from "../../../client/recipes/sessions/session.ts";
import { countClaimsOps, mayHaveUnheldJobs } from "../layout/states.ts";

/** Items that one request reads. Competing workers may start jobs out of order by this many. */
export const HEAD_SIZE_MAX = 128;
/** A busy worker searches for interrupted jobs this often. */
const SCAN_INTERVAL_MS = 1_000;
/** An older view is read again before anything in it is claimed. */
const VIEW_AGE_MS_MAX = 1_000;
/** An older view is not kept for another round, so that the worker sees new retries. */
const REUSE_MS_MAX = 100;
/**
 * Twice `BATCH_BYTES_MAX`. A read that returns this much has far exceeded its forecast, so the next
 * ones omit the values.
 */
const HEAD_BYTES_MAX = 524_288;

/** The head of the queue at one revision. */
export interface View extends Pick<QueueStatus, "revision" | "isScanned" | "needsRecovery"> {
  readonly atMs: number;
  /** Whether it was kept from an earlier round. */
  readonly isReused: boolean;
  /** Whether `queued` has gaps: it holds the first items, and a few of those behind them. */
  readonly isSample: boolean;
  /** The first ready jobs by priority, then the first scheduled ones by due time. */
  readonly retries: readonly StoredJob[];
  /** Whether further scheduled jobs follow `retries`. */
  readonly hasMoreScheduled: boolean;
  readonly queued: readonly Candidate[];
  /** The last item that was read, if others may follow it. The worker may hold it already. */
  readonly lastRead: Candidate | undefined;
  /** Holds until an item is enqueued ahead of `queued`. Null if that cannot be checked cheaply. */
  readonly isCurrent: Comparison | null;
}

/** Reads to send with a request. */
export interface HeadRead {
  readonly operations: readonly Operation<unknown>[];
  /** Replaces the worker's view of the queue with the results of `operations`. */
  apply(revision: number, results: readonly unknown[]): Promise<void>;
}

/** One worker's view of its queue. */
export class JobHead {
  view: View | null = null;
  /**
   * The IDs of this session's claimed jobs whose outcome is not recorded yet. The worker's view of
   * the queue omits them.
   */
  readonly held = new Set<string>();
  readonly #session: Session;
  readonly #keys: JobKeys;
  #scannedMs = -Infinity;
  /** The expected size of a job. The first read assumes large ones, and so fetches few. */
  #itemBytes = INLINE_BYTES_MAX;
  /** Reads that still leave out the values, because the head held large ones. */
  #keysOnlyReads = 0;
  /** Whether the last read found only items of one priority, so that any of them may start next. */
  #isUniform = true;

  constructor(session: Session, keys: JobKeys) {
    this.#session = session;
    this.#keys = keys;
  }

  /** Whether the next read must search for interrupted jobs. */
  get isScanDue(): boolean {
    return this.#msSince(this.#scannedMs) >= SCAN_INTERVAL_MS;
  }

  /**
   * The jobs of the view that may run now, by priority. Within a priority, interrupted, retried and
   * delayed jobs come first, and the others in arrival order.
   */
  candidates(): readonly Candidate[] {
    if (this.view === null) return [];
    const { retries, queued } = this.view;
    const due = retries.filter((job) => this.#isDue(job))
      .map((job): Candidate => ({ ...job, state: "retry", hasValue: false }));
    if (due.length === 0) return queued;
    return [...due, ...queued].sort(compareJobs);
  }

  /** How many of the candidates are known to come first. Unread items may go before the others. */
  countInOrder(candidates: readonly Candidate[]): number {
    const last = this.view?.lastRead;
    return candidates.filter((job) => last === undefined || compareJobs(job, last) <= 0).length;
  }

  /**
   * Whether a more urgent job may be due behind the view's scheduled jobs, which are in time order.
   */
  mayHideUrgentJob(): boolean {
    const { view } = this;
    const last = view?.retries.at(-1);
    if (!view?.hasMoreScheduled || last === undefined || !this.#isDue(last)) return false;
    // A queue without priorities needs no other order.
    return this.candidates().some(({ id }) => priorityOf(id) !== NO_PRIORITY);
  }

  /** Drops the view, and makes the next read search for interrupted jobs. */
  forget(): void {
    this.view = null;
    this.#scannedMs = -Infinity;
  }

  /** Makes the next reads leave out the values, because a request was too large for the server. */
  omitValues(): void {
    this.#keysOnlyReads = HEAD_SIZE;
  }

  /** Notes the size of a job, as a forecast for the next ones. */
  sawItem({ value }: KeyValue): void {
    this.#itemBytes = value.length;
  }

  /**
   * The conditions under which the view may be claimed from, which saves a request per job. Null if
   * that is not worth trying.
   */
  guard(hasWaited: boolean): Comparison[] | null {
    const { view } = this;
    if (!hasWaited && !view?.isReused) return [];
    if (!view?.isCurrent || this.#msSince(view.atMs) > VIEW_AGE_MS_MAX) return null;
    return [view.isCurrent];
  }

  /** Whether the view is recent, and has at least this many items and no due retries. */
  covers(count: number): boolean {
    const { view } = this;
    if (!view?.isCurrent || view.isSample || view.queued.length < count) return false;
    const isRecent = this.#msSince(view.atMs) < REUSE_MS_MAX;
    return isRecent && !view.retries.some((job) => this.#isDue(job));
  }

  /** Keeps the view for another round, without its first items. */
  advance(count: number): void {
    const { view } = this;
    assert(view !== null && count <= view.queued.length, "Claimed items come from the view");
    this.view = { ...view, queued: view.queued.slice(count), isReused: true, needsRecovery: false };
  }

  /**
   * Plans to read about `wanted` items.
   * @param choose Given the size of the read, returns the positions of the items that the worker
   * needs.
   */
  read(wanted: number, isScanned: boolean, choose?: (limit: number) => number[]): HeadRead {
    const { items, retry, ready, scheduled } = this.#keys;
    const hasValues = this.#keysOnlyReads-- <= 0 && this.#itemBytes <= INLINE_BYTES_MAX;
    const affordable = hasValues ? BATCH_BYTES_MAX / this.#itemBytes : Infinity;
    const limit = Math.max(HEAD_SIZE, Math.ceil(Math.min(HEAD_SIZE_MAX, affordable, wanted)));
    const head = op.range(items.range, { limit, keysOnly: !hasValues });
    if (choose && this.#isUniform) head.wire.requestRange!.sample = { positions: choose(limit) };
    // One read covers both kinds of record as long as the queue has none, which is the usual case.
    const ranges = this.view?.retries.length === 0 ? [digitsAfter(retry)] : [ready, scheduled];
    return {
      operations: [
        head,
        ...ranges.map((range) =>
          op.range(range, { limit: Math.min(HEAD_SIZE_MAX, Math.ceil(wanted) + 1) })
        ),
        ...isScanned ? countClaimsOps(this.#keys) : [],
      ],
      apply: (revision, results) => {
        const [head, ...retries] = results.slice(0, 1 + ranges.length) as RangeResult[];
        const scan = results.slice(1 + ranges.length);
        const isSample = head.kvs.length < Math.min(limit, head.count);
        return this.#replace(revision, head, retries, scan, { hasValues, isSample });
      },
    };
  }

  async #replace(
    revision: number,
    head: RangeResult,
    retries: readonly RangeResult[],
    scan: readonly unknown[],
    { hasValues, isSample }: { readonly hasValues: boolean; readonly isSample: boolean },
  ): Promise<void> {
    const { client, lost } = this.#session;
    const { items, retry } = this.#keys;
    const atMs = client.clock.nowMs();
    this.#isUniform = items.isUniform(head.kvs);
    // The gaps may hide items that go before the others in the sample.
    if (isSample && !this.#isUniform) return void (this.view = null);
    const isScanned = scan.length > 0;
    if (isScanned) this.#scannedMs = atMs;
    const headBytes = head.kvs.reduce((sum, { value }) => sum + value.length, 0);
    if (headBytes > HEAD_BYTES_MAX) this.#keysOnlyReads = head.kvs.length;
    if (hasValues && head.kvs.length > 0) this.#itemBytes = headBytes / head.kvs.length;
    const found = await items.first(client, head, !hasValues, lost);
    let isCurrent: Comparison | null = null;
    const last = head.kvs.at(-1);
    if (last === undefined || head.kvs.some((kv) => items.accepts(items.idOf(kv)))) {
      const to = last === undefined ? items.range.to : keyAfter(last);
      const { key, rangeEnd } = toInterval({ from: items.range.from, to });
      isCurrent = { wire: { ...compare.modRevision(key, "<", revision + 1).wire, rangeEnd } };
    }
    const isFree = ({ id }: Candidate) => !this.held.has(id);
    const hasValue = hasValues && isCurrent !== null;
    const read = found.map(({ id, kv }) => queuedCandidate(id, kv, hasValue));
    this.view = {
      revision,
      atMs,
      isScanned,
      isReused: false,
      isSample,
      isCurrent,
      needsRecovery: isScanned && mayHaveUnheldJobs(scan),
      retries: this.#keys.jobsIn(retry, retries.flatMap(({ kvs }) => kvs)),
      hasMoreScheduled: retries[retries.length - 1].more,
      queued: read.filter(isFree),
      lastRead: head.more ? read.at(-1) : undefined,
    };
  }

  #isDue({ kv }: StoredJob): boolean {
    return this.#keys.dueMsOf(kv) <= this.#session.client.clock.wallMs();
  }

  #msSince(thenMs: number): number {
    return this.#session.client.clock.nowMs() - thenMs;
  }
}

function compareJobs(a: Candidate, b: Candidate): number {
  const arrivalOf = ({ state, record, kv }: Candidate) =>
    state === "queued" || record.inOrder ? kv.modRevision : 0;
  return priorityOf(a.id) - priorityOf(b.id) || arrivalOf(a) - arrivalOf(b);
}

function queuedCandidate(itemId: string, kv: KeyValue, hasValue: boolean): Candidate {
  const id = `${itemId}.${kv.modRevision}`;
  return { id, state: "queued", kv, record: { attempts: 0 }, hasValue };
}
