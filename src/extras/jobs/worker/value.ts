/** Fetches the value of a claimed job. */
import { isRejectedAsFull, isTooLarge } from "../../../client/recipes/server_errors.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { compare, op } from "../../../client/kv/txn.ts";
import { type Claim, isHeld, isRecordUnchanged } from "./claims.ts";
import { asLastAttempt, itemIdOf, type JobKeys, revisionOf } from "../layout/keys.ts";
import { nested, type NestedResult } from "../../../client/kv/nested_txn.ts";
import { type Session, untilLost } from "../../../client/recipes/sessions/session.ts";

/** A value is copied in parts of this size, or smaller ones if the server rejects those. */
const PART_BYTES_MAX = 524_288;
const PART_BYTES_MIN = 256;

/**
 * Gives the claim its item, and moves the value out of the queue if it is still there.
 * @returns null if the job no longer exists: another consumer has dequeued the item
 */
export async function withItem(
  session: Session,
  keys: JobKeys,
  claim: Claim,
): Promise<Claim & { readonly item: KeyValue } | null> {
  const { client } = session;
  const { id, item, record: { source, ...record } } = claim;
  if (item !== null) return { ...claim, item };
  if (source === undefined) {
    const { kvs } = await client.range(keys.dataOf(id), untilLost(session));
    return kvs.length === 0 ? null : { ...claim, item: keys.itemOf(id, record, kvs) };
  }
  const kv = await client.get(source, untilLost(session));
  if (kv?.modRevision !== revisionOf(id)) return null;
  const moved = { ...claim, record, item: keys.itemOf(id, record, [kv]) };
  for (let partBytes = PART_BYTES_MAX;; partBytes /= 2) {
    try {
      const copied = await move(session, keys, moved, kv, partBytes);
      return copied && { ...copied, item: moved.item };
    } catch (error) {
      if (!isTooLarge(error) || partBytes <= PART_BYTES_MIN) throw error;
    }
  }
}

/**
 * Copies the value part by part. The last request also deletes the original.
 * @returns the claim with its new record, or null if the claim or the original is gone
 */
async function move(
  session: Session,
  keys: JobKeys,
  claim: Claim,
  { key, value, modRevision }: KeyValue,
  partBytes: number,
): Promise<Claim | null> {
  const { id, record } = claim;
  const held = () =>
    session.client.txn().when(
      isHeld(keys, claim),
      compare.modRevision(key, "==", modRevision),
      keys.taken.isUnheld(itemIdOf(id)),
    );
  const deleteFrom = (part: number) =>
    op.delete({ from: keys.partOf(id, part), to: `${keys.dataOf(id).prefix}:` });
  try {
    for (let part = 0;; part++) {
      const end = (part + 1) * partBytes;
      const copy = held().do(op.put(keys.partOf(id, part), value.subarray(end - partBytes, end)));
      if (end < value.length) {
        if (!(await copy.commit(untilLost(session))).succeeded) return null;
        continue;
      }
      const cancelled = asLastAttempt(record);
      const { succeeded, revision, results } = await copy.do(
        // An interrupted copy may have used smaller parts, and so more of them.
        deleteFrom(part + 1),
        op.delete(key),
        nested(
          [isRecordUnchanged(keys, claim)],
          [op.put(keys.active + id, JSON.stringify(record))],
          [op.put(keys.active + id, JSON.stringify(cancelled))],
        ),
      ).commit(untilLost(session));
      if (!succeeded) return null;
      const wasUnchanged = (results.at(-1) as NestedResult).succeeded;
      return { ...claim, record: wasUnchanged ? record : cancelled, rewrittenAt: revision };
    }
  } catch (error) {
    // Unfinished copies could fill the headroom for good. Safety: `held` proves that the original
    // exists.
    if (isRejectedAsFull(error)) await held().do(deleteFrom(0)).commit(untilLost(session));
    throw error;
  }
}
