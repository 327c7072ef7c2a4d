/**
 * Claims jobs with `Next` and waits for them with `Wait`. The server chooses the jobs, so workers
 * do not race. It falls back to `CompareClaimer` for jobs that `Next` cannot claim, and wherever
 * the store lacks the call.
 */
import { backoffMs } from "../../../base/backoff.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import {
  type FinishedJob,
  JOBS,
  NEXT_JOBS_MAX,
  type NextRequest,
  type NextResponse,
  NextStop,
  type TakenJob,
} from "../../../proto/jobs.ts";
import { toBytes } from "../../../client/data.ts";
import { failedWith, KvorumError, OutcomeUnknownError } from "../../../client/errors.ts";
import { KeyValue } from "../../../client/kv/key_value.ts";
import { op, type Operation, txnRequest } from "../../../client/kv/txn.ts";
import { isTooLarge } from "../../../client/recipes/server_errors.ts";
import {
  type Session,
  untilLost,
  withSessionLease,
} from "../../../client/recipes/sessions/session.ts";
import type { JobKeys, JobRecord } from "../layout/keys.ts";
import { HEAD_SIZE } from "../layout/queue_items.ts";
import type { IdleWatch, QueueStatus, Round } from "./claimer.ts";
import { BATCH_MAX, type Claim } from "./claims.ts";
import { beforeRepeatedJobId, type Outcome, outcomeOps } from "./outcomes.ts";
import { CompareClaimer } from "./compare_claimer.ts";
import { HOLD_OFF } from "./steps.ts";
import { JobWait } from "./wait.ts";

/** After the store has rejected `Next`, a worker tries it again this much later. */
const FALLBACK_MS = 60_000;
/**
 * How many rounds use `CompareClaimer` after `Next` meets a job that it cannot claim. The number
 * doubles while `Next` keeps claiming nothing.
 */
const COMPARE_ROUNDS_MIN = 2;
const COMPARE_ROUNDS_MAX = 64;
/** Wake-ups in a row that may yield no job before a worker delays its next `Wait`. */
const VAIN_WAITS_MAX = 2;

/** Until when the sessions of one worker do not try `Next`, by the monotonic clock. */
export interface NextFallback {
  untilMs: number;
}

/** Lets the server choose the jobs. */
export class NextClaimer extends CompareClaimer {
  readonly #fallback: NextFallback;
  readonly #queue: Uint8Array;
  /** Null unless the last round was a `Next` that was not blocked. */
  #status: QueueStatus | null = null;
  /** The worker's wall clock less the server's. */
  #skewMs = 0;
  #compareRoundsLeft = 0;
  #compareRounds = COMPARE_ROUNDS_MIN;
  #canWait = true;
  #waitsSinceClaim = 0;

  constructor(session: Session, keys: JobKeys, concurrency: number, fallback: NextFallback) {
    super(session, keys, concurrency);
    this.#fallback = fallback;
    this.#queue = toBytes(keys.name);
  }

  override async send(round: Round): Promise<Claim[]> {
    this.#status = null;
    const isAvailable = this.session.client.clock.nowMs() >= this.#fallback.untilMs;
    if (isAvailable && this.#compareRoundsLeft === 0) {
      try {
        return await this.#next(round);
      } catch (error) {
        this.#fallBack(error);
        // Safety: an earlier attempt may have claimed jobs, which the worker must look for.
        if (error instanceof OutcomeUnknownError && round.free > 0) throw error;
      }
    } else if (this.#compareRoundsLeft > 0) this.#compareRoundsLeft--;
    const won = await super.send(round);
    if (won.length > 0) this.#waitsSinceClaim = 0;
    return won;
  }

  override status(): QueueStatus | null {
    return this.#status ?? super.status();
  }

  override reset(): void {
    this.#status = null;
    this.#compareRoundsLeft = 0;
    super.reset();
  }

  override watch(status: QueueStatus): IdleWatch {
    if (!status.canWait) return super.watch(status);
    const { client } = this.session;
    const excess = this.#waitsSinceClaim++ - VAIN_WAITS_MAX;
    const delayMs = excess < 0 ? 0 : backoffMs(HOLD_OFF, excess, client.prng);
    const request = { namespace: EMPTY_BYTES, queue: this.#queue, skewMs: this.#skewMs };
    return new JobWait(client, request, delayMs, () => this.#canWait = false);
  }

  async #next({ outcomes, free, findsSuccessors }: Round): Promise<Claim[]> {
    const keys = this.keys;
    const { client } = this.session;
    const ending = batchOf(outcomes);
    const read = findsSuccessors ? op.range(keys.scheduled, { limit: HEAD_SIZE }) : null;
    const others = ending.filter(({ type }) => type !== "done").map((it) => outcomeOps(keys, it));
    const request = this.#request(ending, read === null ? others : [...others, read], free);
    // Safety: below level 7, `Next` takes every key that looks like an item of etcd's queue.
    const method = keys.items.acceptsEtcdItems ? JOBS.Next : JOBS.NextOwn;
    const response = await withSessionLease(
      client.call(method, () => request, (response) => response, untilLost(this.session)),
    );
    const { header, txn, taken, stop } = client.status.noteRestored(response);
    const won = taken.map((job) => claimOf(keys, job, header!.revision));
    this.noteRound(outcomes.splice(0, ending.length), won);
    this.head.forget();
    const scheduled = read?.toResult(txn!.responses[others.length]).kvs ?? [];
    if (won.length > 0) this.#waitsSinceClaim = 0;
    if (won.length > 0 || stop === NextStop.EMPTY) this.#compareRounds = COMPARE_ROUNDS_MIN;
    if (stop === NextStop.BLOCKED) this.#compareForAWhile();
    else this.#noteStatus(response, scheduled);
    return won;
  }

  #request(
    ending: readonly Outcome[],
    operations: readonly Operation<unknown>[],
    free: number,
  ): NextRequest {
    const { client, lease } = this.session;
    const request: NextRequest = {
      namespace: EMPTY_BYTES,
      queue: this.#queue,
      finished: ending.filter(({ type }) => type === "done").map(finishedOf),
      limit: Math.min(free, NEXT_JOBS_MAX),
      lease,
      nowMs: Math.floor(client.clock.wallMs()),
      isIsolated: false,
    };
    return operations.length === 0 ? request : { ...request, txn: txnRequest([], operations) };
  }

  #noteStatus({ header, stop, dueMs, wallMs }: NextResponse, records: readonly KeyValue[]): void {
    // Retries may have delayed the request, so the worker compares its clock with the server's when
    // the response arrives.
    this.#skewMs = Math.floor(this.session.client.clock.wallMs()) - wallMs;
    this.#status = {
      revision: header!.revision,
      // An interrupted job would have blocked it.
      isScanned: true,
      needsRecovery: false,
      hasJobs: stop !== NextStop.EMPTY,
      retries: this.keys.jobsIn(this.keys.retry, records),
      dueMs: dueMs || Infinity,
      blockedRounds: 0,
      blockedUntilMs: -Infinity,
      canWait: this.#canWait,
    };
  }

  #compareForAWhile(): void {
    this.#compareRoundsLeft = this.#compareRounds;
    this.#compareRounds = Math.min(2 * this.#compareRounds, COMPARE_ROUNDS_MAX);
  }

  /** @throws the error, unless a claim by comparison may succeed where `Next` has failed */
  #fallBack(error: unknown): void {
    if (!(error instanceof KvorumError)) throw error;
    // A role may allow the keys that a worker uses, but not all that `Next` may use.
    const isMissing = error.code === "UNIMPLEMENTED" || error.code === "PERMISSION_DENIED" ||
      failedWith(error, "level too low");
    if (isMissing) this.#fallback.untilMs = this.session.client.clock.nowMs() + FALLBACK_MS;
    else if (isTooLarge(error)) this.#compareForAWhile();
    else throw error;
  }
}

/** The first outcomes that one request can record. Only successes need no transaction. */
function batchOf(outcomes: readonly Outcome[]): readonly Outcome[] {
  const first = outcomes.slice(0, NEXT_JOBS_MAX);
  if (first.every(({ type }) => type === "done")) return first;
  return beforeRepeatedJobId(first.slice(0, BATCH_MAX));
}

function finishedOf({ claim: { id, token, record, hasOnePart } }: Outcome): FinishedJob {
  const jobId = record.jobId === undefined ? EMPTY_BYTES : toBytes(record.jobId);
  return { id, token, jobId, hasOnePart };
}

function claimOf(keys: JobKeys, job: TakenJob, token: number): Claim {
  const { id, kv, isItem, hasOnePart, trace } = job;
  let record: JobRecord = JSON.parse(decodeUtf8(job.record));
  if (trace.length > 0) record = { ...record, trace: JSON.parse(decodeUtf8(trace)) };
  let item = kv === undefined ? null : new KeyValue(kv);
  if (item !== null && !isItem) item = keys.itemOf(id, record, [item]);
  return { id, token, record, item, hasOnePart };
}
