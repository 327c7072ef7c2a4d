/**
 * The dashboard's writes. A write of one key applies only if it is still at the revision that the
 * user saw.
 */
import { keyToText } from "../../base/key_text.ts";
import { TXN_OPERATIONS_MAX } from "../../base/limits.ts";
import { withGrantAdvice } from "../../client/calls/grant_advice.ts";
import { failedWith } from "../../client/errors.ts";
import { compare, type KeyValue, type KvorumClient, op } from "../../client/mod.ts";
import { keyAfter } from "../../extras/jobs/layout/queue_items.ts";
import { clip, type Span } from "../session/permitted_ranges.ts";
import { readKeys } from "./key_listing.ts";

/** The most keys in one step of a deletion that is too large for one request. */
const DELETE_STEP_KEYS_MAX = 5_000;

/** What a save does to the key's lease: keep it, detach it, or attach a new one with this TTL. */
export type Expiry = "keep" | "never" | number;

/** The result of a write, with the key as it is afterwards. */
export interface WriteResult {
  /** False if another client changed the key first, in which case nothing was written. */
  readonly succeeded: boolean;
  readonly current: KeyValue | null;
}

/**
 * Writes a value.
 * @param base The version that it replaces, or null to create the key.
 */
export async function saveKey(
  client: KvorumClient,
  key: Uint8Array,
  base: KeyValue | null,
  value: Uint8Array,
  expiry: Expiry,
): Promise<WriteResult> {
  const granted = typeof expiry === "number" ? (await client.leases.grant(expiry)).id : null;
  const lease = granted ?? (expiry === "keep" ? base?.lease ?? 0n : 0n);
  const result = await client.txn()
    .when(compare.modRevision(key, "==", base?.modRevision ?? 0))
    .do(op.put(key, value, { lease }), op.get(key))
    .otherwise(op.get(key))
    .commit()
    .catch(namingKey(key));
  if (result.succeeded) return { succeeded: true, current: result.results[1] };
  try {
    if (granted !== null) await client.leases.revoke(granted);
  } catch {
    // An unused lease expires anyway, so a failure to revoke it must not hide the conflict.
  }
  return { succeeded: false, current: result.results[0] };
}

/** The page offers only permitted writes, but a role may have changed since the sign-in. */
function namingKey(key: Uint8Array): (error: unknown) => never {
  return (error) => {
    throw withGrantAdvice(error, `your roles do not allow this write of ${keyToText(key)}`);
  };
}

/** Deletes the version `base` of a key. */
export async function deleteKey(client: KvorumClient, base: KeyValue): Promise<WriteResult> {
  const result = await client.txn()
    .when(compare.modRevision(base.key, "==", base.modRevision))
    .do(op.delete(base.key))
    .otherwise(op.get(base.key))
    .commit()
    .catch(namingKey(base.key));
  return { succeeded: result.succeeded, current: result.succeeded ? null : result.results[0] };
}

/**
 * Deletes the keys of some spans, in one transaction if the store accepts that, and otherwise in
 * steps. Yields the number of keys that each request has deleted.
 */
export async function* deleteSpans(
  client: KvorumClient,
  spans: readonly Span[],
): AsyncGenerator<number> {
  for (let at = 0; at < spans.length; at += TXN_OPERATIONS_MAX) {
    let rest = spans.slice(at, at + TXN_OPERATIONS_MAX);
    for (let limit = Infinity; rest.length > 0;) {
      const { from } = rest[0];
      const kvs = limit === Infinity ? [] : await readKeys(client, rest, from, limit);
      const to = kvs.length < limit ? undefined : keyAfter(kvs[limit - 1]);
      const deletes = clip(rest, { from, to }).map((span) => op.delete(span));
      try {
        const { results } = await client.txn().do(...deletes).commit();
        yield results.reduce((sum, { deleted }) => sum + deleted, 0);
        rest = to === undefined ? [] : clip(rest, { from: to });
        limit = Math.min(DELETE_STEP_KEYS_MAX, 2 * limit);
      } catch (error) {
        if (limit === 1 || !deletesTooMuch(error)) throw error;
        limit = Math.min(DELETE_STEP_KEYS_MAX, Math.ceil(limit / 4));
      }
    }
  }
}

function deletesTooMuch(error: unknown): boolean {
  return failedWith(error, "delete too large");
}
