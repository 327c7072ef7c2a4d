/** The server's clocks, for recipes that must not depend on a client's. */
import { CLOCK, type NowResponse } from "../../proto/clock.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { KvorumError } from "../errors.ts";

/** A server without the Clock service is not asked again for this long. It may be upgraded. */
const UNSUPPORTED_MS = 60_000;

const unsupportedSinceMs = /* @__PURE__ */ new WeakMap<KvorumClient, number>();

/** The server's wall clock (ms since 1970), or null if it does not tell, like etcd. */
export async function serverWallMs(
  client: KvorumClient,
  wait: WaitOptions,
): Promise<number | null> {
  return (await now(client, 0n, wait))?.wallMs ?? null;
}

/**
 * How long ago a lease was last renewed, by the cluster's clock; null if the lease has ended.
 * Without the Clock service it is rounded down to whole seconds.
 */
export async function leaseAgeMs(
  client: KvorumClient,
  lease: bigint,
  wait: WaitOptions,
): Promise<number | null> {
  const exact = await now(client, lease, wait);
  if (exact !== null) return exact.leaseAgeMs < 0 ? null : exact.leaseAgeMs;
  const { remainingSeconds, ttlSeconds } = await client.leases.state(lease, wait);
  return remainingSeconds < 0 ? null : 1_000 * Math.max(0, ttlSeconds - remainingSeconds - 1);
}

async function now(
  client: KvorumClient,
  lease: bigint,
  wait: WaitOptions,
): Promise<NowResponse | null> {
  const nowMs = client.clock.nowMs();
  if (nowMs - (unsupportedSinceMs.get(client) ?? -Infinity) < UNSUPPORTED_MS) return null;
  try {
    return await client.call(CLOCK.Now, () => ({ lease }), (response) => response, wait);
  } catch (error) {
    const isUnsupported = error instanceof KvorumError &&
      (error.code === "UNIMPLEMENTED" || error.code === "NOT_FOUND");
    if (!isUnsupported) throw error;
    unsupportedSinceMs.set(client, nowMs);
    return null;
  }
}
