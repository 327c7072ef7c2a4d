/**
 * Fairness between instances. The instance nearest to the database wins every race for the tip, so
 * a loser posts its batch, and the winner includes it in its next entry.
 *
 * Safety: mail can reappear after it was taken, because a commit may be resent. An instance
 * includes a batch only if it has applied every entry since the batch was made and none held it;
 * its append is conditional on exactly that log, or the `ConflictWindow` checks the rest. Deleting
 * mail is always safe, since the owner keeps trying too.
 *
 * Safety: an instance that has applied entries which a failover undid also loses its race, and
 * posts. Its comparisons name revisions that now mean other writes, so mail is included only in its
 * own history.
 */
import { MalformedBytesError } from "../../../base/byte_reader.ts";
import { UnknownLevelError } from "../../../base/level.ts";
import type { Mail } from "../database.ts";
import { decodeMail, type WaitingBatch } from "../entry.ts";
import type { LogState } from "./log_state.ts";

/** Older mail is deleted unapplied: its callers have timed out. */
const MAIL_AGE_MS_MAX = 10_000;
/** Mail that one entry takes or discards. Keeps a commit within Deno KV's 1,000 mutations. */
const MAIL_PER_ENTRY_MAX = 48;
/** What a batch adds to an entry beyond its commands, at most. */
const BATCH_OVERHEAD_BYTES = 16;

/** The content of the next entry. */
interface Selection {
  readonly batches: WaitingBatch[];
  /** The mail that the entry includes or discards. */
  readonly takenMail: Mail[];
}

/**
 * Mail whose only purpose is its commit. No release can decode it, so the next append deletes it.
 */
export function barrierMail(id: string): Mail {
  return { id, bytes: Uint8Array.of(0), isBarrier: true };
}

/**
 * Selects from this instance's batch and the mailbox, oldest first, as much as fits in `bytesMax`.
 */
export function selectBatches(
  own: WaitingBatch | null,
  mailbox: readonly Mail[],
  state: LogState,
  nowMs: number,
  bytesMax: number,
  ageMsMax: number = MAIL_AGE_MS_MAX,
): Selection {
  const selection: Selection = { batches: [], takenMail: [] };
  const candidates = new Map<bigint, { batch: WaitingBatch; mail?: Mail }>();
  if (own !== null) candidates.set(own.id, { batch: own });
  for (const mail of mailbox.slice(0, MAIL_PER_ENTRY_MAX)) {
    const batch = readable(mail);
    if (batch === null || Math.abs(nowMs - batch.createdMs) > ageMsMax) {
      selection.takenMail.push(mail);
      continue;
    }
    const isApplied = state.contains(batch.id, batch.baseIndex);
    const sharesHistory = batch.baseId === undefined ||
      state.hasApplied(batch.baseIndex, batch.baseId);
    if (isApplied === true) selection.takenMail.push(mail);
    else if (isApplied === false && sharesHistory) {
      // This instance's batch may have got its stamps since it was posted.
      candidates.set(batch.id, { batch: batch.id === own?.id ? own : batch, mail });
    }
  }
  const oldestFirst = [...candidates.values()].sort((a, b) =>
    a.batch.baseIndex - b.batch.baseIndex
  );
  let byteLength = 0;
  for (const { batch, mail } of oldestFirst) {
    byteLength += batch.commands.length + BATCH_OVERHEAD_BYTES;
    if (byteLength > bytesMax && selection.batches.length > 0) break;
    selection.batches.push(batch);
    if (mail !== undefined) selection.takenMail.push(mail);
  }
  return selection;
}

/** Decodes mail, or returns null if this release cannot. Its owner then appends it itself. */
function readable({ bytes }: Mail): WaitingBatch | null {
  try {
    return decodeMail(bytes);
  } catch (error) {
    if (error instanceof MalformedBytesError || error instanceof UnknownLevelError) return null;
    throw error;
  }
}
