import type { VNode } from "preact";
import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import type { KeyValue } from "../../client/mod.ts";
import { Diff } from "../editor/editor.tsx";

/** Two versions of a key. Null stands for a key that does not exist. */
export interface Versions {
  readonly before: Pick<KeyValue, "value" | "lease"> | null;
  readonly after: Pick<KeyValue, "value" | "lease"> | null;
}

/** How a change affects the expiry of a key that exists afterwards, or null if it does not. */
export function expiryChangeOf({ before, after }: Versions): string | null {
  if (after === null || !before?.lease === !after.lease) return null;
  return after.lease === 0n ? "no longer expires" : "now expires";
}

/** The differences between two versions of a key: in its existence, its expiry and its value. */
export function VersionDiff(versions: Versions): VNode {
  const [from, to] = [versions.before, versions.after].map((kv) => kv?.value ?? EMPTY_BYTES);
  const effect = effectOf(versions);
  return (
    <>
      {effect !== null && <p class="hint">{effect}</p>}
      {(effect === null || !equalBytes(from, to)) && (
        <Diff before={from} after={to} label="Differences" />
      )}
    </>
  );
}

/** Describes what a diff of the values cannot show. */
function effectOf({ before, after }: Versions): string | null {
  const expiry = expiryChangeOf({ before, after });
  if (after === null) {
    return `The key is deleted.${before?.value.length === 0 ? " Its value was empty." : ""}`;
  }
  if (before === null) {
    const value = after.value.length === 0 ? " with an empty value" : "";
    return `The key is created${value}${expiry === null ? "" : ", and expires"}.`;
  }
  if (expiry === null) return null;
  return `The key ${expiry}${
    equalBytes(before.value, after.value) ? ", and keeps its value" : ""
  }.`;
}
