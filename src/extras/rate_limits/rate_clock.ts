/**
 * Times a rate limit's window by its lease. The lease's TTL shows which length of limit began it.
 */
import { dropOldest } from "../../base/maps.ts";
import type { KvorumClient, WaitOptions } from "../../client/client.ts";
import type { Window } from "./rate_window.ts";
import { leaseAgeMs } from "../../client/recipes/server_clock.ts";

/** How many windows a client remembers. Forgetting one costs a round trip. */
const KNOWN_WINDOWS_MAX = 4_096;
/** A store with default settings raises a shorter TTL to this. */
const USUAL_TTL_SECONDS_MIN = 2;

/** The part of a limit that times its windows. */
interface TimedLimit {
  readonly key: string;
  readonly perSeconds: number;
}

/** A window, as one limit sees it. */
interface Timing {
  /** The time left for this limit, or 0 if the window is over for it. */
  readonly leftMs: number;
  /** Whether the lease would expire before that time. */
  readonly isTooShort?: boolean;
  /** Whether the window is over for this limit, but still open for a longer one. */
  readonly isOutlasting?: boolean;
}

/** A lasting window that a client has seen. */
interface KnownWindow {
  readonly lease: bigint;
  readonly ttlSeconds: number;
  readonly isOutlasting: boolean;
}

/** Each client's windows by `idOf` their limit, oldest first. */
const knownWindows = /* @__PURE__ */ new WeakMap<KvorumClient, Map<string, KnownWindow>>();
/** The smallest TTL (s) that each client's store grants. */
const smallestTtls = /* @__PURE__ */ new WeakMap<KvorumClient, number>();

/** Whether a longer limit's window held the key at this client's last call. */
export function wasOutlasted(client: KvorumClient, limit: TimedLimit): boolean {
  return knownWindows.get(client)?.get(idOf(limit))?.isOutlasting ?? false;
}

/**
 * Returns a function that times a window. The age of the window that the client saw last is
 * requested at once, so that it shares the caller's next round trip.
 */
export function windowClock(
  client: KvorumClient,
  limit: TimedLimit,
  wait: WaitOptions,
): (window: Window | null) => Promise<Timing> {
  const { perSeconds } = limit;
  const windowMs = 1_000 * perSeconds;
  const id = idOf(limit);
  const windows = knownWindows.get(client) ?? new Map<string, KnownWindow>();
  knownWindows.set(client, windows);
  const known = windows.get(id);
  const knownAge = known === undefined ? null : leaseAgeMs(client, known.lease, wait);
  // A failure matters only if the age is awaited below.
  knownAge?.catch(() => {});
  return async (window) => {
    if (window?.kv.lease !== known?.lease) windows.delete(id);
    if (window === null) return { leftMs: 0 };
    // A window that is not lasting has only just begun.
    if (!window.isLasting) return { leftMs: Math.ceil(windowMs) };
    const { lease } = window.kv;
    const [ageMs, { ttlSeconds }] = lease === known?.lease
      ? [await knownAge, known]
      : await Promise.all([leaseAgeMs(client, lease, wait), client.leases.state(lease, wait)]);
    if (ageMs === null) return { leftMs: 0 };
    const leftMs = Math.max(0, Math.ceil(windowMs - ageMs));
    const isOutlasting = leftMs === 0 && ageMs < 1_000 * ttlSeconds &&
      await isTtlOfLongerLimit(client, ttlSeconds, perSeconds, wait);
    windows.delete(id);
    if (leftMs > 0 || isOutlasting) windows.set(id, { lease, ttlSeconds, isOutlasting });
    dropOldest(windows, KNOWN_WINDOWS_MAX);
    return { leftMs, isTooShort: ttlSeconds < perSeconds, isOutlasting };
  };
}

/** Whether a TTL is longer than the store would grant for a window of `perSeconds`. */
async function isTtlOfLongerLimit(
  client: KvorumClient,
  ttlSeconds: number,
  perSeconds: number,
  wait: WaitOptions,
): Promise<boolean> {
  if (ttlSeconds <= Math.max(Math.ceil(perSeconds), USUAL_TTL_SECONDS_MIN)) return false;
  // The minimum grows with the election timeout, and only a grant shows it. That lease expires
  // unused.
  const smallest = smallestTtls.get(client) ?? (await client.leases.grant(1, wait)).ttlSeconds;
  smallestTtls.set(client, smallest);
  return ttlSeconds > smallest;
}

function idOf({ key, perSeconds }: TimedLimit): string {
  return `${perSeconds} ${key}`;
}
