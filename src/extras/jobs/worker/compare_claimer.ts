/**
 * Claims jobs with etcd's transactions, which every server has. Each request records outcomes,
 * claims the jobs that the previous one has read if they are unchanged, and reads the head of the
 * queue again.
 */
import { assert } from "../../../base/assert.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { RETRY } from "../../../client/limits.ts";
import type { IdleWatch, QueueStatus, Round } from "./claimer.ts";
import { JobWatch } from "./watch.ts";
import type { DeleteResult, RangeResult } from "../../../client/kv/results.ts";
import {
  BATCH_BYTES_MAX,
  BATCH_MAX,
  type Candidate,
  type Claim,
  type ClaimChoice,
  claimChoice,
  INLINE_BYTES_MAX,
  successorChoices,
} from "./claims.ts";
import { beforeRepeatedJobId, type Outcome, outcomeOps } from "./outcomes.ts";
import { HEAD_SIZE_MAX, type HeadRead, JobHead, type View } from "./head.ts";
import type { JobKeys } from "../layout/keys.ts";
import { type Chosen, firstChoice } from "../layout/choices.ts";
import { nested, type NestedResult } from "../../../client/kv/nested_txn.ts";
import { priorityOf } from "../layout/queue_items.ts";
import { isTooLarge } from "../../../client/recipes/server_errors.ts";
import {
  type Session,
  untilLost,
  withSessionLease,
} from "../../../client/recipes/sessions/session.ts";
import { compare, op, type Operation } from "../../../client/kv/txn.ts";
import { isTracing, traceOf } from "../layout/traces.ts";

/** Other items that a claim tries if another worker has taken the first. */
const ALTERNATIVES = 3;

/**
 * How a round's worst claim changes the lookahead. Losing every choice wastes a request, while a
 * lookahead that is too wide only reads more items, so it grows fast and shrinks slowly.
 */
const LOOKAHEAD_GROWTH = 2;
/**
 * Factors that shrink the _lookahead_: how many candidates the worker reads per job that it wants.
 * The first applies if every claim got its first candidate, which suggests that no worker competes.
 * It halves the lookahead in about seven rounds. The second applies if a claim needed its second
 * candidate, and halves the lookahead in about 35.
 */
const LOOKAHEAD_DECAY = [0.9, 0.98];
/** After a lost claim, candidates per competing write. A random one is then free 3 times in 4. */
const CANDIDATES_PER_RIVAL = 4;

/** The most due jobs that a worker promotes at once. */
const PROMOTIONS_MAX = 1_024;

/** Claims by comparing revisions. Workers that read the same jobs race for them. */
export class CompareClaimer {
  readonly head: JobHead;
  readonly session: Session;
  readonly keys: JobKeys;
  readonly #concurrency: number;
  /** Candidates per wanted job. It follows the number of workers that race for the same ones. */
  #lookahead = 1;
  /** Whether a claim of the last round lost every choice. */
  #hasLost = false;
  /** Divides the size of requests, for servers with lower limits than the default. */
  #divisor = 1;
  /** How many due jobs the worker may still promote. */
  #promotionCredit = PROMOTIONS_MAX;
  #blockedRounds = 0;
  #blockedUntilMs = -Infinity;

  constructor(session: Session, keys: JobKeys, concurrency: number) {
    this.session = session;
    this.keys = keys;
    this.#concurrency = concurrency;
    this.head = new JobHead(session, keys);
  }

  /** Sends the one request in flight, which records outcomes. Returns the jobs that it claims. */
  async send(round: Round): Promise<Claim[]> {
    for (;; this.#divisor *= 2) {
      try {
        return await this.#send(round);
      } catch (error) {
        if (!isTooLarge(error) || this.#divisor > BATCH_BYTES_MAX) throw error;
        this.head.omitValues();
      }
    }
  }

  /**
   * Marks due jobs as ready, which sorts them by priority, if an urgent one may be hidden among
   * them. Each claim earns one promotion, so that the cost per job does not grow with the number
   * that are due.
   */
  async promote(): Promise<void> {
    const limit = Math.ceil(BATCH_MAX / this.#divisor);
    const budget = this.#promotionCredit;
    if (budget < limit || !this.head.mayHideUrgentJob()) return;
    const keys = this.keys;
    const { client } = this.session;
    const wait = untilLost(this.session);
    const due = { from: keys.scheduled.from, to: keys.firstDueAfter(client.clock.wallMs()) };
    try {
      let moves: Operation<unknown>[] = [];
      // Each request moves the jobs that the previous one has read, and reads the next.
      for (let count = 0; count === 0 || moves.length > 0; count += limit) {
        const { results } = await client.txn().do(...moves, op.range(due, { limit })).commit(wait);
        this.#promotionCredit = Math.max(0, this.#promotionCredit - moves.length);
        if (count + limit > budget) break;
        moves = keys.jobsIn(keys.retry, (results.at(-1) as RangeResult).kvs).map(({ id, kv }) =>
          nested(
            [compare.modRevision(kv.key, "==", kv.modRevision)],
            [op.delete(kv.key), op.put(keys.readyOf(id), kv.value)],
          )
        );
      }
    } catch (error) {
      if (!isTooLarge(error) || limit === 1) throw error;
      this.#divisor *= 2;
    }
    const read = this.head.read(this.#concurrency * this.#lookahead, true);
    const { revision, results } = await client.txn().do(...read.operations).commit(wait);
    await read.apply(revision, results);
  }

  /** What the last round has shown of the queue. Null if it has shown nothing. */
  status(): QueueStatus | null {
    const { view } = this.head;
    if (view === null) return null;
    const { revision, isScanned, needsRecovery, queued, retries } = view;
    return {
      revision,
      isScanned,
      needsRecovery,
      hasJobs: queued.length > 0,
      retries,
      dueMs: retries.length === 0 ? Infinity : this.keys.dueMsOf(retries[0].kv),
      blockedRounds: this.#blockedRounds,
      blockedUntilMs: this.#blockedUntilMs,
      canWait: false,
    };
  }

  /** Forgets what it has seen of the queue, so that the next round reads it again. */
  reset(): void {
    this.head.forget();
  }

  /** Starts to wait for jobs that the status does not show. The caller must close the result. */
  watch({ revision }: QueueStatus): IdleWatch {
    return new JobWatch(this.session.client, this.keys, revision + 1);
  }

  /** Notes the outcomes that a request has recorded, and the jobs that it has claimed. */
  noteRound(recorded: readonly Outcome[], won: readonly Claim[]): void {
    for (const { claim } of recorded) this.head.held.delete(claim.id);
    for (const { id } of won) this.head.held.add(id);
    this.#promotionCredit = Math.min(PROMOTIONS_MAX, this.#promotionCredit + won.length);
  }

  async #send({ outcomes, free, hasWaited, mustScan, isEnding }: Round): Promise<Claim[]> {
    assert(!isEnding || free === 0, "A worker that is ending claims no job");
    const head = this.head;
    const batchMax = Math.ceil(BATCH_MAX / this.#divisor);
    const ending = beforeRepeatedJobId(outcomes.slice(0, batchMax));
    const settled = ending.map((outcome) => outcomeOps(this.keys, outcome));
    const guard = head.guard(hasWaited);
    const candidates = guard === null ? [] : head.candidates();
    const wanted = Math.min(free, batchMax, head.countInOrder(candidates));
    const chains = this.#chains(candidates, wanted, ending);
    const claims = chains.length === 0
      ? []
      : [nested(guard ?? [], chains.map((chain) => firstChoice(chain)))];
    const isScanned = (mustScan ?? head.view?.queued.length === 0) || head.isScanDue;
    // Without competitors, one read of the head lasts for several rounds.
    const isUncontested = this.#lookahead === 1 && chains.length > 0;
    const returnsNoJob = outcomes.every(({ type }) => type === "done");
    const coversNextRound = head.covers(chains.length + Math.min(this.#concurrency, batchMax));
    const keepsView = isUncontested && returnsNoJob && coversNextRound && !isScanned;
    const read = isEnding || keepsView ? null : this.#readHead(isScanned);
    const { revision, results } = await withSessionLease(
      this.session.client.txn().do(...claims, ...settled, ...read?.operations ?? [])
        .commit(untilLost(this.session)),
    );
    const claimed = chains.length === 0 ? null : results[0] as NestedResult;
    const chosen = (claimed?.results ?? []) as readonly (Chosen | null)[];
    const won = chosen.flatMap((choice, i) =>
      choice === null ? [] : claimOf(chains[i][choice.index], choice, revision) ?? []
    );
    assert(won.length <= free, "A round claims no more jobs than the worker has room for");
    this.noteRound(outcomes.splice(0, settled.length), won);
    if (isEnding) return [];
    if (chosen.length > 0) this.#adapt(chosen, revision - (head.view as View).revision);
    const pages = results.slice(claims.length + settled.length);
    if (read !== null) await read.apply(revision, pages);
    else if (won.length === chains.length) head.advance(won.length);
    // A lost claim or a failed guard shows that the view is out of date.
    else head.view = null;
    const lostEveryClaim = chosen.length > 0 && won.length === 0;
    const next = won.length === 0 ? head.candidates() : [];
    const awaitsOwnCopy = next.length > 0 && head.countInOrder(next) === 0;
    const isBlocked = awaitsOwnCopy || lostEveryClaim && isSameJob(next[0], candidates[0]);
    const { clock, prng } = this.session.client;
    this.#blockedUntilMs = isBlocked
      ? clock.nowMs() + backoffMs(RETRY, this.#blockedRounds, prng)
      : -Infinity;
    this.#blockedRounds = isBlocked ? this.#blockedRounds + 1 : 0;
    return won;
  }

  /** One list of choices per wanted job: the next in order, then alternatives. */
  #chains(
    candidates: readonly Candidate[],
    wanted: number,
    ending: readonly Outcome[],
  ): ClaimChoice[][] {
    const first = candidates.slice(0, wanted);
    const chains: ClaimChoice[][] = [];
    let bytesLeft = Math.floor(BATCH_BYTES_MAX / this.#divisor);
    [...first, ...this.#alternatives(candidates, first.length)].forEach((candidate, i) => {
      const { length } = candidate.kv.value;
      const movesValue = candidate.hasValue && length <= Math.min(INLINE_BYTES_MAX, bytesLeft);
      if (movesValue) bytesLeft -= length;
      const choice = claimChoice(this.keys, candidate, this.session.lease, movesValue);
      (chains[i % first.length] ??= []).push(...this.#choicesFor(candidate, choice, ending));
    });
    return chains;
  }

  /** Adds to a claim what a successor or a traced item needs. */
  #choicesFor(
    candidate: Candidate,
    choice: ClaimChoice,
    ending: readonly Outcome[],
  ): ClaimChoice[] {
    const { state, kv, record: { after } } = candidate;
    if (state === "retry" && after !== undefined) {
      const predecessor = ending.find(({ claim }) => claim.id === after)?.claim;
      const nowMs = this.session.client.clock.wallMs();
      return successorChoices(this.keys, candidate, choice, predecessor, nowMs);
    }
    if (state !== "queued" || !isTracing()) return [choice];
    const takeTrace = op.delete(this.keys.traceOf(kv.name), { previous: true });
    return [{ ...choice, operations: [...choice.operations, takeTrace], tracedItem: kv }];
  }

  /**
   * A random few of the candidates behind the first ones, so that competing workers try different
   * items. A lower priority is included only if the higher one has too few.
   */
  #alternatives(candidates: readonly Candidate[], wanted: number): Candidate[] {
    if (this.#lookahead === 1 || wanted === 0) return [];
    const count = Math.min(wanted * Math.floor(ALTERNATIVES / this.#divisor), BATCH_MAX);
    const pool = candidates.slice(wanted, Math.ceil(wanted * this.#lookahead));
    if (pool.length <= count) return pool;
    const priority = priorityOf(pool[Math.max(0, count - 1)].id);
    const higher = pool.filter(({ id }) => priorityOf(id) < priority);
    const equal = pool.filter(({ id }) => priorityOf(id) === priority);
    const { prng } = this.session.client;
    const draw = () => equal.splice(prng.between(0, equal.length), 1)[0];
    return [...higher, ...Array.from({ length: count - higher.length }, draw)];
  }

  /**
   * Plans the read for the next round. A worker with competitors needs only the first items and the
   * last ones. After a lost claim it adds a random few between, to get out of step with the winner.
   *
   * Why the last: each claim moves the end of the read on by one item, which no competitor has
   * seen. That needs competitors to read equally far, so the size is a power of two.
   */
  #readHead(isScanned: boolean): HeadRead {
    const count = this.#concurrency;
    if (this.#lookahead === 1) return this.head.read(count, isScanned);
    const { prng } = this.session.client;
    return this.head.read(
      2 ** Math.ceil(Math.log2(count * this.#lookahead)),
      isScanned,
      (limit) => {
        const first = Array.from({ length: Math.min(count, BATCH_MAX, limit - 1) }, (_, i) => i);
        const between = this.#hasLost ? first.map(() => prng.between(first.length, limit)) : [];
        return [...first, ...between, ...first.map((i) => limit - 1 - i)];
      },
    );
  }

  /** @param writes Since the view was read. It bounds how many workers have raced this one. */
  #adapt(chosen: readonly (Chosen | null)[], writes: number): void {
    const worstIndex = Math.max(...chosen.map((choice) => choice?.index ?? Infinity));
    this.#hasLost = worstIndex === Infinity;
    const least = this.#hasLost ? Math.max(1, CANDIDATES_PER_RIVAL * writes) : 1;
    const factor = this.#hasLost ? LOOKAHEAD_GROWTH : LOOKAHEAD_DECAY[worstIndex] ?? 1;
    this.#lookahead = Math.min(HEAD_SIZE_MAX, Math.max(least, this.#lookahead * factor));
  }
}

/** The claim that a choice has made, or null if it has postponed its job. */
function claimOf(
  { claim, tracedItem }: ClaimChoice,
  { results }: Chosen,
  token: number,
): Claim | null {
  if (claim === null) return null;
  if (tracedItem === undefined) return { ...claim, token };
  const trace = traceOf(tracedItem, (results.at(-1) as DeleteResult).previous[0]);
  return { ...claim, token, record: { ...claim.record, trace } };
}

function isSameJob(now: Candidate | undefined, before: Candidate): boolean {
  return now?.kv.modRevision === before.kv.modRevision;
}
