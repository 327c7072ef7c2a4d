/** A worker's requests: each records outcomes, claims jobs and reads the head of the queue. */
import { toInterval } from "../key_range.ts";
import type { KeyValue } from "../key_value.ts";
import type { RangeResult } from "../results.ts";
import { compare, type Comparison, op, type Operation } from "../txn.ts";
import {
  type Candidate,
  type Claim,
  type ClaimChoice,
  claiming,
  type Outcome,
  settling,
} from "./job_claims.ts";
import type { JobKeys, StoredJob } from "./job_keys.ts";
import { type Chosen, firstChoice, nested, type NestedResult } from "./nested_txn.ts";
import { digitsAfter, HEAD_SIZE, isItemId, keyAfter, priorityOf } from "./queue_items.ts";
import { isTooLarge } from "./refusals.ts";
import { hanging, type Session, untilLost } from "./session.ts";

/** Outcomes, and claims, in one request. This keeps it well within 128 operations. */
const BATCH_MAX = 32;
/** Items that one request reads. Competing workers may start jobs out of order by this many. */
const HEAD_SIZE_MAX = 128;
/** Other items that a claim tries if another worker has taken the first. */
const ALTERNATIVES = 3;
/** Values up to this size are read with the head of the queue and moved by the claim itself. */
const INLINE_BYTES_MAX = 16_384;
/** The most bytes of such values in one request. */
const BATCH_BYTES_MAX = 262_144;
/** A busy worker searches for abandoned jobs this often. */
const SCAN_INTERVAL_MS = 1_000;
/** An older view is read again before anything in it is claimed. */
const VIEW_AGE_MS_MAX = 1_000;
/** A worker without competitors reads the head again at least this often, to see new retries. */
const REUSE_MS_MAX = 100;

/** The head of the queue at one revision. */
export interface View {
  readonly revision: number;
  readonly atMs: number;
  /** Whether it includes a search for abandoned jobs. */
  readonly isScanned: boolean;
  readonly abandoned: readonly Candidate[];
  /** In the order in which they are due. */
  readonly retries: readonly StoredJob[];
  readonly queued: readonly Candidate[];
  /** Holds until an item is enqueued ahead of `queued`. Null if that cannot be checked cheaply. */
  readonly isCurrent: Comparison | null;
}

/** What a worker wants from one request. */
export interface Round {
  /** Those that are sent are removed. */
  readonly outcomes: Outcome[];
  /** How many jobs to claim. */
  readonly free: number;
  /** Whether the worker has waited since the previous round. */
  readonly hasWaited: boolean;
  readonly mustScan: boolean;
  /** Whether it only records outcomes. */
  readonly isEnding: boolean;
}

/** The requests of one worker in one session. */
export class JobRounds {
  view: View | null = null;
  /** Consecutive rounds in which every candidate was being copied by another worker. */
  blockedRounds = 0;
  readonly #session: Session;
  readonly #keys: JobKeys;
  readonly #concurrency: number;
  /** The jobs that this session has claimed and not yet settled. */
  readonly #held = new Set<string>();
  /** Candidates per wanted job. It follows the number of workers that race for the same ones. */
  #spread = 1;
  /** Divides the size of requests, for servers with lower limits than the default. */
  #divisor = 1;
  #scannedMs = -Infinity;
  /** The expected size of a job. The first read assumes large ones, and so fetches few. */
  #itemBytes = INLINE_BYTES_MAX;
  /** Rounds that still read the head without values, because it held large ones. */
  #keysOnlyRounds = 0;
  /** Whether the previous round kept the view instead of reading a new one. */
  #isReused = false;

  constructor(session: Session, keys: JobKeys, concurrency: number) {
    this.#session = session;
    this.#keys = keys;
    this.#concurrency = concurrency;
  }

  /** The jobs of the view that may run now: by priority, then interrupted ones first. */
  candidates(): Candidate[] {
    if (this.view === null) return [];
    const { abandoned, retries, queued } = this.view;
    const nowMs = this.#session.client.clock.wallMs();
    const due = retries.filter((job) => this.#keys.dueMsOf(job) <= nowMs)
      .map((job): Candidate => ({ ...job, state: "retry", hasValue: false }));
    // A job that was abandoned before its value was moved is still in the queue as well.
    const ids = new Set(abandoned.map(({ id }) => id));
    return [...abandoned, ...due, ...queued.filter(({ id }) => !ids.has(id))].sort((a, b) =>
      priorityOf(a.id) - priorityOf(b.id)
    );
  }

  /** Notes the size of a job, as a forecast for the next ones. */
  sawItem({ value }: KeyValue): void {
    this.#itemBytes = value.length;
  }

  /** Sends one request, and returns the jobs that it claimed. */
  async send(round: Round): Promise<Claim[]> {
    for (;; this.#divisor *= 2) {
      try {
        return await this.#send(round);
      } catch (error) {
        if (!isTooLarge(error) || this.#divisor > BATCH_BYTES_MAX) throw error;
      }
    }
  }

  async #send({ outcomes, free, hasWaited, mustScan, isEnding }: Round): Promise<Claim[]> {
    const { client } = this.#session;
    const batchMax = Math.ceil(BATCH_MAX / this.#divisor);
    const settled = outcomes.slice(0, batchMax).map((outcome) => settling(this.#keys, outcome));
    const guard = hasWaited || this.#isReused ? this.#guard() : [];
    const candidates = guard === null ? [] : this.candidates();
    const chains = this.#chains(candidates, Math.min(free, batchMax));
    const claims = chains.length === 0
      ? []
      : [nested(guard ?? [], chains.map((chain) => firstChoice(chain)))];
    const isScanned = mustScan || (this.view?.abandoned.length ?? 0) > 0 ||
      client.clock.nowMs() - this.#scannedMs >= SCAN_INTERVAL_MS;
    const reuses = !isScanned && chains.length > 0 &&
      outcomes.every(({ type }) => type === "done") &&
      this.#outlasts(chains.length + Math.min(this.#concurrency, batchMax));
    const hasValues = this.#keysOnlyRounds-- <= 0 && this.#itemBytes <= INLINE_BYTES_MAX;
    const reads = isEnding || reuses ? [] : this.#reads(isScanned, hasValues);
    const { revision, results } = await hanging(
      client.txn().do(...claims, ...settled, ...reads).commit(untilLost(this.#session)),
    );
    for (const { claim } of outcomes.splice(0, settled.length)) this.#held.delete(claim.id);
    if (isEnding) return [];
    const claimed = chains.length === 0 ? null : results[0] as NestedResult;
    const chosen = (claimed?.results ?? []) as readonly (Chosen | null)[];
    const won = chosen.flatMap((choice, i) =>
      choice === null ? [] : [{ ...chains[i][choice.index].claim, token: revision }]
    );
    for (const { id } of won) this.#held.add(id);
    const view = this.view as View;
    if (chosen.length > 0) this.#adapt(chosen, revision - view.revision);
    this.#isReused = reuses;
    if (reuses) {
      // A lost claim or a failed guard shows that the view is out of date.
      const queued = view.queued.slice(won.length);
      this.view = won.length === chains.length ? { ...view, queued } : null;
      this.blockedRounds = 0;
      return won;
    }
    const pages = results.slice(-reads.length) as RangeResult[];
    this.view = await this.#viewOf(revision, pages, hasValues);
    const isBlocked = chosen.length > 0 && won.length === 0 &&
      this.candidates()[0]?.kv.modRevision === candidates[0].kv.modRevision;
    this.blockedRounds = isBlocked ? this.blockedRounds + 1 : 0;
    return won;
  }

  /**
   * The conditions under which a view from before a wait may still be claimed from, which saves a
   * request per job. Null if that is not worth trying.
   */
  #guard(): Comparison[] | null {
    const { view } = this;
    if (!view?.isCurrent) return null;
    const ageMs = this.#session.client.clock.nowMs() - view.atMs;
    return ageMs <= VIEW_AGE_MS_MAX ? [view.isCurrent] : null;
  }

  /** Whether the view has this many items for a worker without competitors, and nothing else. */
  #outlasts(count: number): boolean {
    const { view } = this;
    if (!view?.isCurrent || this.#spread > 1 || view.retries.length > 0) return false;
    const ageMs = this.#session.client.clock.nowMs() - view.atMs;
    return view.queued.length >= count && ageMs < REUSE_MS_MAX;
  }

  /** One list of choices per wanted job: the next in order, then alternatives. */
  #chains(candidates: readonly Candidate[], wanted: number): ClaimChoice[][] {
    const first = candidates.slice(0, wanted);
    const chains: ClaimChoice[][] = [];
    let bytesLeft = Math.floor(BATCH_BYTES_MAX / this.#divisor);
    [...first, ...this.#alternatives(candidates, first.length)].forEach((candidate, i) => {
      const { length } = candidate.kv.value;
      const movesValue = candidate.hasValue && length <= Math.min(INLINE_BYTES_MAX, bytesLeft);
      if (movesValue) bytesLeft -= length;
      const choice = claiming(this.#keys, candidate, this.#session.lease, movesValue);
      (chains[i % first.length] ??= []).push(choice);
    });
    return chains;
  }

  /**
   * A random few of the candidates behind the first ones, so that competing workers try different
   * items. A lower priority is included only if the higher one has too few.
   */
  #alternatives(candidates: readonly Candidate[], wanted: number): Candidate[] {
    if (this.#spread === 1 || wanted === 0) return [];
    const count = Math.min(wanted * Math.floor(ALTERNATIVES / this.#divisor), BATCH_MAX);
    const pool = candidates.slice(wanted, Math.ceil(wanted * this.#spread));
    if (pool.length <= count) return pool;
    const priority = priorityOf(pool[Math.max(0, count - 1)].id);
    const higher = pool.filter(({ id }) => priorityOf(id) < priority);
    const equal = pool.filter(({ id }) => priorityOf(id) === priority);
    const { prng } = this.#session.client;
    const draw = () => equal.splice(prng.between(0, equal.length), 1)[0];
    return [...higher, ...Array.from({ length: count - higher.length }, draw)];
  }

  /** @param writes Since the view was read. It bounds how many workers have raced this one. */
  #adapt(chosen: readonly (Chosen | null)[], writes: number): void {
    const worst = Math.max(...chosen.map((choice) => choice?.index ?? Infinity));
    const factor = worst === Infinity ? 2 : worst === 0 ? 0.9 : worst === 1 ? 0.98 : 1;
    const least = worst === Infinity ? Math.max(1, 4 * writes) : 1;
    this.#spread = Math.min(HEAD_SIZE_MAX, Math.max(least, this.#spread * factor));
  }

  #reads(isScanned: boolean, hasValues: boolean): Operation<RangeResult>[] {
    const { items, retry, active, hands, taken } = this.#keys;
    const affordable = hasValues ? BATCH_BYTES_MAX / this.#itemBytes : Infinity;
    const limit = Math.ceil(Math.min(HEAD_SIZE_MAX, affordable, this.#concurrency * this.#spread));
    const head = [
      op.range(items.range, { limit: Math.max(HEAD_SIZE, limit), keysOnly: !hasValues }),
      op.range(digitsAfter(retry), { limit: Math.min(BATCH_MAX, limit) + 1 }),
    ];
    if (!isScanned) return head;
    return [
      ...head,
      op.range(digitsAfter(active)),
      op.range(digitsAfter(hands), { keysOnly: true }),
      op.range(digitsAfter(taken), { keysOnly: true }),
    ];
  }

  async #viewOf(
    revision: number,
    [head, retries, ...scan]: readonly RangeResult[],
    hasValues: boolean,
  ): Promise<View> {
    const { client, lost } = this.#session;
    const { items, retry } = this.#keys;
    const atMs = client.clock.nowMs();
    const isScanned = scan.length > 0;
    if (isScanned) this.#scannedMs = atMs;
    const headBytes = head.kvs.reduce((sum, { value }) => sum + value.length, 0);
    if (headBytes > 2 * BATCH_BYTES_MAX) this.#keysOnlyRounds = head.kvs.length;
    if (hasValues && head.kvs.length > 0) this.#itemBytes = headBytes / head.kvs.length;
    let kvs = items.among(head.kvs);
    let isCurrent: Comparison | null = null;
    if (kvs.length > 0) {
      const to = keyAfter(head.kvs[head.kvs.length - 1]);
      const { key, rangeEnd } = toInterval({ from: items.range.from, to });
      isCurrent = { wire: { ...compare.modRevision(key, "<", revision + 1).wire, rangeEnd } };
    } else {
      kvs = await items.beyond(client, head, lost);
    }
    const isFree = ({ id }: Candidate) => !this.#held.has(id);
    const hasValue = hasValues && isCurrent !== null;
    return {
      revision,
      atMs,
      isScanned,
      isCurrent,
      abandoned: isScanned ? this.#abandonedIn(scan).filter(isFree) : [],
      retries: this.#keys.jobsIn(retry, retries.kvs),
      queued: kvs.map((kv) => newCandidate(items.idOf(kv), "queued", kv, hasValue)).filter(isFree),
    };
  }

  #abandonedIn([active, hands, taken]: readonly RangeResult[]): Candidate[] {
    const keys = this.#keys;
    const held = new Set(hands.kvs.map(({ name }) => name.slice(keys.hands.length)));
    const jobs = keys.jobsIn(keys.active, active.kvs);
    const known = new Set(jobs.map(({ id }) => id));
    const older = taken.kvs.map((kv) => ({ kv, itemId: kv.name.slice(keys.taken.length) }))
      .filter(({ itemId }) => isItemId(itemId) && !held.has(itemId))
      .map(({ kv, itemId }) => newCandidate(itemId, "taken", kv, false))
      .filter(({ id }) => !known.has(id));
    const abandoned = jobs.filter(({ id }) => !held.has(id))
      .map((job): Candidate => ({ ...job, state: "abandoned", hasValue: false }));
    return [...older, ...abandoned];
  }
}

function newCandidate(
  itemId: string,
  state: "queued" | "taken",
  kv: KeyValue,
  hasValue: boolean,
): Candidate {
  return { id: `${itemId}.${kv.modRevision}`, state, kv, record: { attempts: 0 }, hasValue };
}
