/**
 * A job is _interrupted_ if it is active, but its worker's claim has expired. This module finds
 * those that `Next`, the command that claims jobs, misses.
 *
 * `Next` detects them by comparing the number of active jobs with the number of claims. Claims are
 * stored below `__QUEUE/hands/`. A queue named `QUEUE/hands` stores its own keys, the _foreign
 * keys_, in that range, and so distorts that count. The comparison is part of the log's format and
 * cannot change.
 */
import { latin1 } from "../../base/bytes.ts";
import type { MvccStore } from "../../core/mvcc/store.ts";
import { firstActiveKeys } from "../../core/state_machine/jobs/queue_head.ts";
import { JOB_ID, type QueueKeys } from "../../core/state_machine/jobs/queue_keys.ts";

const PRIORITY_DIGITS = 5;
/** The search for foreign keys gives up after skipping the claims of this many priorities. */
const PRIORITIES_MAX = 16;

/** Whether the queue has foreign keys among its claims, and a claimed job without a worker. */
export function hasHiddenInterruptedJob(store: MvccStore, keys: QueueKeys): boolean {
  if (!store.tree.isOrdered || !hasForeignClaimKeys(store, keys)) return false;
  return firstActiveKeys(store, keys, Infinity).some((key) => !store.get(keys.claimKeyOf(key)));
}

/**
 * A key of another queue sorts before all claims that begin with the same priority digits, so only
 * the first key of each priority is checked.
 */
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
