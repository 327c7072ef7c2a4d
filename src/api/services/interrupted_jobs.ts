/**
 * Finds the interrupted jobs that `Next` misses. That command compares the numbers of records and
 * claims, which is part of the log's format, and the queue `QUEUE/hands` adds keys among the
 * claims.
 */
import { latin1 } from "../../base/bytes.ts";
import type { MvccStore } from "../../core/mvcc/store.ts";
import { firstActiveKeys } from "../../core/state_machine/jobs/queue_head.ts";
import { JOB_ID, type QueueKeys } from "../../core/state_machine/jobs/queue_keys.ts";

const PRIORITY_DIGITS = 5;
/** The search for foreign keys passes the claims of at most this many priorities. */
const PRIORITIES_MAX = 16;

/** Whether the queue has foreign keys among its claims, and a claimed job without a worker. */
export function hasHiddenInterruptedJob(store: MvccStore, keys: QueueKeys): boolean {
  if (!store.tree.isOrdered || !hasForeignClaimKeys(store, keys)) return false;
  return firstActiveKeys(store, keys, Infinity).some((key) => !store.get(keys.claimKeyOf(key)));
}

/** Such a key is a priority, so it sorts before all claims that begin with the same digits. */
function hasForeignClaimKeys({ tree, table }: MvccStore, keys: QueueKeys): boolean {
  for (let from = "0", count = 0; count < PRIORITIES_MAX; count++) {
    const { key: start, rangeEnd: end } = keys.between("hands", from);
    const entry = tree.range({ start, end }).nextAlive();
    if (entry < 0) break;
    const name = latin1(table.key(entry)).slice(start.length - from.length);
    if (!JOB_ID.test(name)) return true;
    from = `${name.slice(0, PRIORITY_DIGITS)}:`;
  }
  return false;
}
