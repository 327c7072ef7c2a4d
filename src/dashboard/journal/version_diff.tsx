import type { VNode } from "preact";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { RevertedKey } from "../../client/mod.ts";
import { Diff } from "../editor/editor.tsx";

/** The differences between two versions of a key. A missing version counts as empty. */
export function VersionDiff({ before, after }: Pick<RevertedKey, "before" | "after">): VNode {
  const [from, to] = [before, after].map((kv) => kv?.value ?? EMPTY_BYTES);
  return <Diff before={from} after={to} label="Differences" />;
}
