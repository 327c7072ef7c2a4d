/**
 * Tells a holder that its entry is gone although its session lasts, as after a delete of every key
 * under the lock's name. The next waiter then holds the lock too.
 */
import { getOrInsert } from "../../../base/maps.ts";
import { KvorumError } from "../../errors.ts";
import { linkSignals } from "../../calls/signals.ts";
import { compare, type Comparison, op } from "../../kv/txn.ts";
import { mayBlameOnePart } from "../server_errors.ts";
import { type Session, SessionLostError } from "../sessions/session.ts";
import { noteRelease } from "./entry_users.ts";
import type { QueueEntry } from "./queue_wait.ts";

/** Entries per request: a server's default limit on the conditions of a transaction. */
const BATCH_MAX = 128;

/** Identifies an entry that is held. */
export type HeldEntry = Pick<QueueEntry, "key" | "token" | "undone">;

/** Follows a held entry. */
export interface EntryCheck {
  /** Aborts when the entry is lost: with its session, by a delete, or by a rollback. */
  readonly lost: AbortSignal;
  /** Call it before deleting the entry. */
  stop(): void;
}

/** An entry that its session reads after each renewal. */
interface Checked extends HeldEntry {
  onDeleted(): void;
}

const checkedEntries = /* @__PURE__ */ new WeakMap<Session, Set<Checked>>();

/** The condition that holds for as long as an entry exists. */
export function fenceOf({ key, token }: HeldEntry): Comparison {
  return compare.createRevision(key, "==", token);
}

/** The error of a holder whose entry another call has deleted. */
export function entryDeletedError(): SessionLostError {
  return new SessionLostError(
    "a key under the lock's name was deleted, which freed the lock; keep data under another prefix",
  );
}

/**
 * Reads an entry after each renewal of its session. A short hold therefore costs no request.
 * @param interrupts Whether a delete also interrupts the recipe that has retained the session.
 */
export function checkEntry(
  session: Session,
  { key, token, undone }: HeldEntry,
  { interrupts = true }: { readonly interrupts?: boolean } = {},
): EntryCheck {
  const lost = linkSignals(session.lost);
  const entries = entriesOf(session);
  const lose = (error: SessionLostError) => {
    noteRelease(session, key, token);
    lost.abort(error);
    stop();
  };
  const onUndone = () =>
    lose(new SessionLostError("the transaction that took the lock was rolled back"));
  const onDeleted = () => {
    // The holder may have released the entry during the read.
    if (!entries.has(checked)) return;
    const error = entryDeletedError();
    lose(error);
    if (interrupts) session.interrupt(error);
  };
  const checked: Checked = { key, token, onDeleted };
  const stop = () => {
    entries.delete(checked);
    undone?.removeEventListener("abort", onUndone);
    lost.release();
  };
  entries.add(checked);
  if (undone?.aborted) onUndone();
  else undone?.addEventListener("abort", onUndone);
  return { lost: lost.signal, stop };
}

/** The entries that a session checks. The first call starts the checks. */
function entriesOf(session: Session): Set<Checked> {
  return getOrInsert(checkedEntries, session, () => {
    const entries = new Set<Checked>();
    session.afterRenewal = (deadlineMs) => checkInBatches(session, [...entries], deadlineMs);
    return entries;
  });
}

async function checkInBatches(
  session: Session,
  entries: readonly Checked[],
  deadlineMs: number,
  batchSize = BATCH_MAX,
): Promise<void> {
  const checks: Promise<void>[] = [];
  for (let at = 0; at < entries.length; at += batchSize) {
    checks.push(checkBatch(session, entries.slice(at, at + batchSize), deadlineMs));
  }
  await Promise.all(checks);
}

/** The response lists the entries only if one of them is gone. */
async function checkBatch(
  session: Session,
  batch: readonly Checked[],
  deadlineMs: number,
): Promise<void> {
  try {
    const outcome = await session.client.txn()
      .when(...batch.map(fenceOf))
      .otherwise(...batch.map(({ key }) => op.range(key, { keysOnly: true })))
      .commit({ signal: session.lost, deadlineMs });
    if (outcome.succeeded) return;
    for (const [at, { token, onDeleted }] of batch.entries()) {
      if (outcome.results[at].kvs[0]?.createRevision !== token) onDeleted();
    }
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error;
    // A read that fails proves nothing, and the next renewal repeats it. But a server's lower
    // limit, or one revoked permission, must not hide every delete.
    if (batch.length === 1 || !mayBlameOnePart(error)) return;
    await checkInBatches(session, batch, deadlineMs, Math.ceil(batch.length / 2));
  }
}
