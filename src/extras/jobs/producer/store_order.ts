/** Lets the store place the job of an `enqueueOp` behind those that wait, from level 7 on. */
import type { Operation } from "../../../client/kv/txn.ts";
import { itemIdOf } from "../layout/keys.ts";

/** A put whose key or value holds a job's ID. */
export interface IdPlace {
  /** Its index among the transaction's operations. */
  readonly operation: number;
  readonly text: string;
  readonly isValue?: boolean;
}

/**
 * Marks the number in a job's ID as the store's to raise.
 * @param txn A nested transaction, which writes the job if its conditions hold.
 * @param furthestId The item ID below which the number stays.
 * @param places The first is the key that orders the job.
 */
export function orderedByStore<T>(
  txn: Operation<T>,
  id: string,
  furthestId: string,
  places: readonly IdPlace[],
): Operation<T> {
  const itemId = itemIdOf(id);
  // A client whose clock was set back by over a day is already behind every job in its reach.
  if (itemId >= furthestId) return txn;
  const numbering = {
    end: furthestId.slice(furthestId.indexOf("/") + 1),
    places: places.map(({ operation, text, isValue = false }) => (
      { operation, isValue, bytesAfter: text.length - text.lastIndexOf(id) - itemId.length }
    )),
  };
  return { ...txn, wire: { requestTxn: { ...txn.wire.requestTxn!, numbering } } };
}
