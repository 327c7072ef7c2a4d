/** Turns journals on and off, and lists them. These calls require the `root` role. */
import {
  JOURNAL,
  JOURNAL_BYTES_MIN,
  JOURNALS_BYTES_MAX,
  type JournalStatus,
} from "../../proto/journal.ts";
import { checkCallOptions, checkClient, invalidArgument, waitOf } from "../calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { type Data, toBytes } from "../data.ts";
import { callKeys } from "../kv/extended_txn.ts";

/** Options of {@linkcode keepChanges}. */
export interface KeepChangesOptions extends WaitOptions {
  /**
   * The journal's budget, at least 4,096; or 0 to erase the journal and turn it off. The oldest
   * changes are evicted first. All journals of a store together may have 4 MiB.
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
  prefix: Data,
  options: KeepChangesOptions = {},
): Promise<{ readonly existed: boolean }> {
  checkClient(client);
  options = checkCallOptions(options, { bytes: "any" });
  const key = toBytes(prefix, "prefix");
  if (key.length === 0) throw new TypeError("Cannot keep changes: the prefix is empty");
  // A `Request` may stand for the options, and has a method of this name.
  const bytes = options.signal && typeof options.bytes === "function" ? undefined : options.bytes;
  if (bytes !== undefined && bytes !== 0 && !isBudget(bytes)) {
    const expected = `0, or an integer from ${JOURNAL_BYTES_MIN} to ${JOURNALS_BYTES_MAX}`;
    throw invalidArgument("bytes", bytes, expected);
  }
  const request = { key, budgetBytes: bytes ?? 0, erase: bytes === 0 };
  const { existed } = await callKeys(client, JOURNAL.Keep, request, waitOf(options));
  return { existed };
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
