/** Turns journals on and off, and lists them. These calls require the `root` role. */
import {
  JOURNAL,
  JOURNAL_BYTES_MIN,
  JOURNALS_BYTES_MAX,
  type JournalStatus,
} from "../../proto/journal.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { checkCallOptions, checkClient, invalidArgument, waitOf } from "../calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { type Data, toBytes } from "../data.ts";
import { callKeys } from "../kv/extended_txn.ts";

/** Options of {@linkcode keepChanges}. */
export interface KeepChangesOptions extends WaitOptions {
  /**
   * The journal's budget, at least 4,096. The oldest changes are evicted first. All journals of a
   * store together may have 4 MiB.
   *
   * @default {the journal's current budget, or 1 MiB for a new one}
   */
  readonly bytes?: number | undefined;
}

/**
 * Turns on the journal of a prefix, or changes its budget. From then on, the store records each
 * change under the prefix with its time, its author and the previous value, however much history
 * it compacts. Calling it again keeps the recorded changes.
 *
 * @param prefix A client of `namespaced` can pass `{ all: true }` for its whole namespace.
 * @returns whether the prefix had a journal before
 * @throws {KvorumError} `PERMISSION_DENIED` without the `root` role, and `FAILED_PRECONDITION` if
 * the prefix overlaps another journal's, or the budgets exceed 4 MiB
 *
 * @example Record the changes of feature flags
 * ```ts
 * import { keepChanges, listChanges } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await keepChanges(cluster.client, "flags/");
 * await cluster.client.put("flags/checkout", "on");
 * const { changes } = await listChanges(cluster.client, { prefix: "flags/" });
 * console.log(changes[0].name, changes[0].at);
 * ```
 */
export async function keepChanges(
  client: KvorumClient,
  prefix: Data | { readonly all: true },
  options: KeepChangesOptions = {},
): Promise<{ readonly existed: boolean }> {
  checkClient(client);
  options = checkCallOptions(options, { bytes: "any" });
  const key = keyOf(client, prefix);
  // A `Request` may stand for the options, and has a method of this name.
  const bytes = options.signal && typeof options.bytes === "function" ? undefined : options.bytes;
  if (bytes !== undefined && !isBudget(bytes)) {
    const expected = `an integer from ${JOURNAL_BYTES_MIN} to ${JOURNALS_BYTES_MAX}` +
      (bytes === 0 ? " (eraseJournal turns a journal off)" : "");
    throw invalidArgument("bytes", bytes, expected);
  }
  const request = { key, budgetBytes: bytes ?? 0, erase: false };
  const { existed } = await callKeys(client, JOURNAL.Keep, request, waitOf(options));
  return { existed };
}

/**
 * Turns off the journal of a prefix, and erases all changes that it has recorded. No key changes.
 *
 * @param prefix As it was passed to {@linkcode keepChanges}.
 * @returns whether the prefix had a journal
 * @throws {KvorumError} `PERMISSION_DENIED` without the `root` role, and `FAILED_PRECONDITION` if
 * the prefix only overlaps a journal's
 *
 * @example Erase the recorded values
 * ```ts
 * import { eraseJournal, keepChanges } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await keepChanges(cluster.client, "flags/");
 * console.log(await eraseJournal(cluster.client, "flags/")); // { existed: true }
 * ```
 */
export async function eraseJournal(
  client: KvorumClient,
  prefix: Data | { readonly all: true },
  options: WaitOptions = {},
): Promise<{ readonly existed: boolean }> {
  checkClient(client);
  options = checkCallOptions(options, {});
  const request = { key: keyOf(client, prefix), budgetBytes: 0, erase: true };
  const { existed } = await callKeys(client, JOURNAL.Keep, request, waitOf(options));
  return { existed };
}

/** An empty prefix may come from an unset variable, so it does not stand for the namespace. */
function keyOf({ keyPrefix }: KvorumClient, prefix: Data | { readonly all: true }): Uint8Array {
  const isAll = Object(prefix).all === true && Object.keys(prefix).length === 1;
  const key = isAll ? EMPTY_BYTES : toBytes(prefix as Data, "prefix");
  if (key.length > 0 || isAll && keyPrefix !== undefined) return key;
  throw new TypeError(
    "A journal's prefix must not be empty. Only a client of namespaced can pass { all: true }",
  );
}

function isBudget(bytes: number): boolean {
  return Number.isInteger(bytes) && bytes >= JOURNAL_BYTES_MIN && bytes <= JOURNALS_BYTES_MAX;
}

/** Lists all journals of the store, for the command and the dashboard. */
export async function listJournals(
  client: KvorumClient,
  wait?: WaitOptions,
): Promise<JournalStatus[]> {
  return (await callKeys(client, JOURNAL.List, {}, wait)).journals;
}
