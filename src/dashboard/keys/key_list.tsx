import type { VNode } from "preact";
import { latin1 } from "../../base/bytes.ts";
import { formatExact } from "../ui/units.ts";
import { keyLabel } from "../databases/key_text.ts";

const NAMED_KEYS_MAX = 200;

interface KeyListProps {
  readonly label: string;
  readonly keys: readonly Uint8Array[];
  /** Makes each key a link. */
  readonly hrefOf?: (key: Uint8Array) => string;
}

/** Names the keys that an action affects, or nothing if there are none. */
export function KeyList({ label, keys, hrefOf }: KeyListProps): VNode | null {
  if (keys.length === 0) return null;
  const unnamed = keys.length - NAMED_KEYS_MAX;
  return (
    <>
      <p class="hint">{label}:</p>
      <ul class="named-keys" aria-label={label} tabIndex={0}>
        {keys.slice(0, NAMED_KEYS_MAX).map((key) => (
          <li key={latin1(key)} class="key-name">
            {hrefOf ? <a href={hrefOf(key)}>{keyLabel(key)}</a> : keyLabel(key)}
          </li>
        ))}
        {unnamed > 0 && <li class="hint">and {formatExact(unnamed)} more</li>}
      </ul>
    </>
  );
}
