/** The `Next` command: a transaction, the end of some jobs, and the claims of others. */
import { EMPTY_BYTES, latin1 } from "../../../base/bytes.ts";
import { WRITE_UNITS_MAX } from "../../../base/limits.ts";
import {
  type FinishedJob,
  NEXT_JOBS_MAX,
  type NextRequest,
  type NextResponse,
  NextStop,
  type QueueName,
} from "../../../proto/jobs.ts";
import { AlarmType } from "../../../proto/maintenance.ts";
import { checkTxnRequest } from "../../mvcc/check_request.ts";
import { deleteUnits, executeTxn } from "../../mvcc/txn.ts";
import type { KeyRange } from "../../mvcc/key_interval.ts";
import { headerOf, txnResponse } from "../kv_response.ts";
import type { MachineState, Outcome } from "../outcome.ts";
import { PartialResponse, type PendingRange } from "../result.ts";
import { nextDueMs } from "./queue_head.ts";
import { JOB_ID, QueueKeys } from "./queue_keys.ts";
import { takeJobs, type Taking } from "./take_jobs.ts";

/** The longest name with its namespace. A short request writes it into hundreds of keys. */
export const QUEUE_NAME_BYTES_MAX = 1_024;
/** A client's longest `jobId`, in UTF-8. */
const JOB_ID_BYTES_MAX = 3_000;
/** Due times have 16 digits. */
const NOW_MS_MAX = 9e15;

/** The rule that a `Next` or a `Wait` breaks, or null. It needs no store. */
export function brokenRuleOf(request: QueueName & Partial<NextRequest>): string | null {
  const { namespace, queue, nowMs = 0, limit = 0, finished = [] } = request;
  if (namespace.length + queue.length > QUEUE_NAME_BYTES_MAX) {
    return `a queue's name may have ${QUEUE_NAME_BYTES_MAX} bytes`;
  }
  if (nowMs < 0 || nowMs > NOW_MS_MAX) return `nowMs must be from 0 to ${NOW_MS_MAX}`;
  if (limit < 0 || limit > NEXT_JOBS_MAX) return `limit must be from 0 to ${NEXT_JOBS_MAX}`;
  if (finished.length > NEXT_JOBS_MAX) return `a request may finish ${NEXT_JOBS_MAX} jobs`;
  if (!finished.every(({ id }) => JOB_ID.test(id))) return "a finished job needs a valid id";
  const hasLongJobId = finished.some(({ jobId }) => jobId.length > JOB_ID_BYTES_MAX);
  return hasLongJobId ? `a jobId may have ${JOB_ID_BYTES_MAX} bytes` : null;
}

/** The keys of unbounded size or number that finishing jobs may delete. */
export function rangesToFinish(keys: QueueKeys, finished: readonly FinishedJob[]): KeyRange[] {
  const hints = finished.filter(({ jobId }) => jobId.length > 0).map((it) =>
    keys.failedOf(it.jobId)
  );
  return [...finished.map((job) => keys.valueKeysOf(job)), ...hints];
}

/**
 * Applies a `Next`. A NOSPACE alarm does not reject it, because only workers can shrink a backlog;
 * the API keeps it within the headroom.
 *
 * Safety: writes cannot be rolled back, so nothing after the transaction may fail.
 */
export function applyNext(state: MachineState, request: NextRequest): Outcome {
  const { store, leaseExists, txnLimits } = state;
  if (state.alarms.has(AlarmType.CORRUPT)) return "corrupt";
  if (brokenRuleOf(request) !== null) return "malformed command";
  if (request.limit > 0 && !leaseExists(request.lease)) return "lease not found";
  const keys = new QueueKeys(request);
  const units = rangesToFinish(keys, request.finished)
    .reduce((sum, range) => sum + deleteUnits(store, range), 0);
  if (units > (txnLimits?.writeUnitsMax ?? WRITE_UNITS_MAX)) return "write too large";
  const result = request.txn &&
    (checkTxnRequest(request.txn, Infinity) ??
      executeTxn(store, request.txn, leaseExists, txnLimits));
  if (typeof result === "string") return result;

  const taking: Taking = { store, txn: store.begin(), keys, request, level: state.level };
  for (const job of request.finished) finish(taking, job);
  const { taken, stop } = takeJobs(taking);
  taking.txn.end();

  const dueMs = stop === NextStop.EMPTY ? nextDueMs(store, keys, request.nowMs) : 0;
  const response: NextResponse = { taken, stop, dueMs, wallMs: 0 };
  const pending: PendingRange[] = [];
  if (result) response.txn = { header: headerOf(result.revision), ...txnResponse(result, pending) };
  return pending.length === 0 ? response : new PartialResponse(response, pending);
}

/** Deletes a job, unless its claim has expired. Its `jobId` is freed unless a newer job has it. */
function finish({ txn, keys }: Taking, job: FinishedJob): void {
  const { id, token, jobId } = job;
  const remove = ({ key, rangeEnd }: KeyRange) => txn.deleteRange(key, rangeEnd);
  const claimKey = keys.keyOf("hands", id);
  if (txn.get(claimKey)?.createRevision !== token) return;
  txn.deleteRange(claimKey, EMPTY_BYTES);
  txn.deleteRange(keys.keyOf(".active", id), EMPTY_BYTES);
  remove(keys.valueKeysOf(job));
  if (jobId.length === 0) return;
  const idKey = keys.keyOf(".ids", latin1(jobId));
  const holder = txn.get(idKey)?.value;
  if (holder?.length !== id.length || latin1(holder) !== id) return;
  txn.deleteRange(idKey, EMPTY_BYTES);
  remove(keys.failedOf(jobId));
}
