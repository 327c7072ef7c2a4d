import type { VNode } from "preact";
import type { KeyValue } from "../../client/mod.ts";
import type { Expiry } from "./key_writes.ts";

/** The state of an {@linkcode ExpiryField}. */
export interface ExpiryChoice {
  readonly kind: "keep" | "never" | "ttl";
  /** As the user has typed it. */
  readonly ttlSeconds: string;
}

/** The choice until the user makes one. */
export const KEEP_EXPIRY: ExpiryChoice = { kind: "keep", ttlSeconds: "3600" };

/** What a save does to the key's lease. */
export function expiryOf({ kind, ttlSeconds }: ExpiryChoice): Expiry {
  return kind === "ttl" ? Number(ttlSeconds) : kind;
}

/** Whether a version exists and has a lease. */
export function expires(kv: KeyValue | null): boolean {
  return kv !== null && kv.lease !== 0n;
}

interface ExpiryFieldProps {
  readonly choice: ExpiryChoice;
  /** The version that the value comes from. */
  readonly source: KeyValue | null;
  /** The version that the write replaces. */
  readonly replaced: KeyValue | null;
  readonly onChange: (choice: ExpiryChoice) => void;
}

/**
 * Chooses the expiry of a write. If the value had a lease that the key no longer has, the form
 * cannot be submitted without a choice.
 */
export function ExpiryField({ choice, source, replaced, onChange }: ExpiryFieldProps): VNode {
  const isLost = expires(source) && !expires(replaced);
  const hasNever = isLost || expires(replaced) || choice.kind === "never";
  const unchosen = expires(replaced)
    ? "Keep the lease"
    : isLost
    ? "Choose an expiry…"
    : "Never expires";
  return (
    <>
      {isLost && <p class="hint">This value had a lease, which the key no longer has.</p>}
      <select
        aria-label="Expiry"
        required={isLost}
        value={choice.kind === "keep" ? "" : choice.kind}
        onChange={({ currentTarget }) =>
          onChange({ ...choice, kind: (currentTarget.value || "keep") as ExpiryChoice["kind"] })}
      >
        {(isLost || expires(replaced) || !hasNever) && <option value="">{unchosen}</option>}
        {hasNever && <option value="never">Never expires</option>}
        <option value="ttl">Expires after…</option>
      </select>
      {choice.kind === "ttl" && (
        <label class="inline">
          <input
            type="number"
            min={1}
            max={9_000_000_000}
            required
            value={choice.ttlSeconds}
            onInput={({ currentTarget }) =>
              onChange({ ...choice, ttlSeconds: currentTarget.value })}
          />
          seconds
        </label>
      )}
    </>
  );
}
