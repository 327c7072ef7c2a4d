import { GuardedDatabase } from "../../backend/serverless/log/guarded_database.ts";
import { settingsOf, type StoreOptions } from "../../backend/serverless/options.ts";
import { retryWhileUnavailable } from "../../backend/serverless/log/open_retry.ts";
import { openStore, type Store } from "./store.ts";

/**
 * Opens a store for a short administrative task. The settings of its instances are unknown, so this
 * one neither compacts nor enforces a quota.
 *
 * @returns null if the store does not exist
 */
export async function openExistingStore(options: StoreOptions): Promise<Store | null> {
  const settings = settingsOf(options);
  // Failures reach the caller as errors.
  const { onEvent = () => {} } = options;
  const guarded = new GuardedDatabase(settings.database, settings.clock, onEvent);
  const pointer = await retryWhileUnavailable(guarded, settings, () => guarded.readSnapshot());
  if (pointer === null) return null;
  const limits = { retainedRevisions: Infinity, quotaBytes: Number.MAX_SAFE_INTEGER };
  return await openStore({ ...options, ...limits, onEvent });
}
