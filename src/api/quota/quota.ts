/**
 * Checks writes against the storage quota before they are proposed. Ref: etcd
 * server/storage/quota.go.
 */
import { raiseAlarmCommand } from "../../core/state_machine/own_commands.ts";
import { Login } from "../../proto/login.ts";
import type { PutRequest, RequestOp, TxnRequest } from "../../proto/kv.ts";
import { MemberError } from "../../backend/errors.ts";
import { rpcError } from "../errors.ts";
import type { Backend, RaisesAlarm } from "../../backend/backend.ts";
import { AlarmType } from "../../proto/maintenance.ts";
import { REQUEST_TIMEOUT_BASE_MS } from "../../base/limits.ts";

/** A generous estimate of a key's overhead in the store. */
export const QUOTA_BYTES_PER_KEY = 256;
/** The quota that the keys of one job's claim take, without its value and record. */
export const CLAIM_BYTES = 1_024;

/** The bytes that a put adds to the store. */
export function putCost({ key, value }: PutRequest): number {
  return QUOTA_BYTES_PER_KEY + key.length + value.length;
}

/** The bytes that a transaction adds: those of its more expensive branch. */
export function txnCost({ success, failure }: TxnRequest, weigh: typeof putCost = putCost): number {
  return Math.max(operationsCost(success, weigh), operationsCost(failure, weigh));
}

function operationsCost(operations: readonly RequestOp[], weigh: typeof putCost): number {
  let cost = 0;
  for (const { requestPut, requestTxn } of operations) {
    if (requestPut !== undefined) cost += weigh(requestPut);
    else if (requestTxn !== undefined) cost += txnCost(requestTxn, weigh);
  }
  return cost;
}

/**
 * Tries to free space for a write that does not fit. If that fails, it raises the NOSPACE alarm,
 * which stops all puts. A write of half the quota or more raises no alarm while smaller ones still
 * fit, nor does one that exceeds only this member's memory.
 * @throws {RpcError} if the write still does not fit
 */
export async function reclaimSpaceOrThrow(backend: Backend, costBytes: number): Promise<void> {
  const { memberId, whenFull, machine: { alarms } } = backend;
  if ("makeSpaceFor" in whenFull) return await whenFull.makeSpaceFor(costBytes);
  await whenFull.requireMemoryFor(costBytes);
  if (backend.hasSpaceFor(costBytes)) return;
  const isHuge = costBytes >= backend.status().quotaBytes / 2;
  if (!isHuge && !alarms.has(AlarmType.NOSPACE)) {
    if (await compactUntil(backend, whenFull, () => backend.hasSpaceFor(costBytes))) return;
    await whenFull.requireMemoryFor(costBytes);
  }
  const active = alarms.get(AlarmType.NOSPACE);
  const isFull = !isHuge || !backend.hasSpaceFor(QUOTA_BYTES_PER_KEY);
  if (isFull && !active.some((alarm) => alarm.memberId === memberId)) {
    const { kind, body } = raiseAlarmCommand(memberId, AlarmType.NOSPACE);
    try {
      await backend.propose(kind, body, { login: Login.Internal });
    } catch (error) {
      // Without a quorum the write is rejected anyway, and the next one raises the alarm.
      if (!(error instanceof MemberError)) throw error;
    }
  }
  throw rpcError("no space");
}

/** Frees the history, unless the retention is explicit. It raises no alarm. */
export async function freeHistory(backend: Backend, isEnough: () => boolean): Promise<void> {
  const { whenFull } = backend;
  if ("freeHistory" in whenFull) await whenFull.freeHistory(isEnough);
  else await compactUntil(backend, whenFull, isEnough);
}

/** A compaction of all history, shared by the writes that do not fit. */
interface Compaction {
  /** Resolves with true when it has freed its space, or the request timeout has passed. */
  readonly ended: Promise<true>;
  /** Whether a write has stopped waiting, and so has taken some of the freed space. */
  hasAdmitted: boolean;
}

const compactions = new WeakMap<Backend, Compaction>();

/**
 * Frees history, if writes have outrun the background compaction. Returns true as soon as
 * `isEnough`, and false if a whole compaction does not suffice.
 */
async function compactUntil(
  backend: Backend,
  retention: RaisesAlarm,
  isEnough: () => boolean,
): Promise<boolean> {
  const deadlineAtMs = backend.clock.nowMs() + REQUEST_TIMEOUT_BASE_MS;
  for (;;) {
    const compaction = compactions.get(backend) ?? beginCompaction(backend, retention);
    if (compaction === null) return isEnough();
    for (let hasEnded = false; !hasEnded;) {
      hasEnded = await Promise.race([compaction.ended, backend.wait(POLL_MS).then(() => false)]);
      if (!isEnough()) continue;
      compaction.hasAdmitted = true;
      return true;
    }
    if (!compaction.hasAdmitted) return false;
    // The writes that went first may have left new history, so the store is not known to be full.
    if (backend.clock.nowMs() >= deadlineAtMs) throw rpcError("too many requests");
  }
}

/** Returns null if there is nothing to free, or the retention keeps it. */
function beginCompaction(backend: Backend, retention: RaisesAlarm): Compaction | null {
  const command = retention.compactionForSpace();
  // Another member or a client may have compacted all history just now.
  if (command === null && !backend.machine.store.compacting) return null;
  const proposed = command &&
    backend.propose(command.kind, command.body, { login: Login.Internal });
  const ended = Promise.resolve(proposed)
    .then(() => waitForCompaction(backend), (error) => {
      // The client's write has not been proposed, so it must not get an error of unknown outcome.
      if (!(error instanceof MemberError)) throw error;
      throw rpcError("too many requests");
    })
    .finally(() => compactions.delete(backend))
    .then(() => true as const);
  const compaction = { ended, hasAdmitted: false };
  compactions.set(backend, compaction);
  return compaction;
}

/** The interval between checks for the end of a compaction. */
const POLL_MS = 25;

/**
 * Waits until a compaction has freed its space on this member, or the request timeout passes. It
 * cannot speed the compaction up: all members must free space at the same log entries, or their
 * segments would differ.
 */
export async function waitForCompaction(backend: Backend, signal?: AbortSignal): Promise<void> {
  const { store } = backend.machine;
  for (let leftMs = REQUEST_TIMEOUT_BASE_MS; store.compacting && leftMs > 0; leftMs -= POLL_MS) {
    signal?.throwIfAborted();
    await backend.wait(POLL_MS);
  }
}
