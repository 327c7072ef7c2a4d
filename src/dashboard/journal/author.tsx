import type { VNode } from "preact";
import { escapeMisleading } from "../../base/key_text.ts";
import type { RecordedChange } from "../../client/mod.ts";

/** A time in the reader's zone. Its tooltip has the exact one. */
export function Time({ at }: { readonly at: Date }): VNode {
  return <time dateTime={at.toISOString()} title={at.toISOString()}>{at.toLocaleString()}</time>;
}

/** When and by whom a change was made, as far as a journal knows. */
export function Author({ at, by }: Pick<RecordedChange, "at" | "by">): VNode | null {
  if (at === null) return null;
  return (
    <span class="author">
      <Time at={at} /> {by !== "" && (
        <>
          by <bdi>{escapeMisleading(by)}</bdi>
        </>
      )}
    </span>
  );
}
