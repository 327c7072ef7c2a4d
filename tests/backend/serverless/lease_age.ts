/** A scenario of the simulations: leases age at the right rate among clocks that differ. */
import { assert } from "@std/assert";
import type { Store } from "../../../src/host/serverless/mod.ts";
import type { Deployment } from "./deployment.ts";

const TTL_SECONDS = 100_000;
/** TTLs and HTTP dates are rounded to seconds, and calls take time. */
const ROUNDING_MS = 3_000;

/**
 * Writes through instances that come and go, and checks that a lease's age is never wrong by more
 * than `differenceMs`, the largest difference between two clocks.
 */
export async function checkLeaseAge(
  it: Deployment,
  differenceMs: number,
  open: () => Promise<Store>,
): Promise<void> {
  const { clock, world: { prng } } = it;
  const stores = [await open(), await open()];
  await stores[0].client.put("meter", "", { ttlSeconds: TTL_SECONDS });
  const grantedMs = clock.nowMs();
  for (let i = 0; i < 30; i++) {
    const slot = prng.between(0, stores.length);
    if (prng.chance(0.3)) {
      await stores[slot].close();
      stores[slot] = await open();
    }
    await stores[slot].client.put("any", "");
    const { remainingSeconds } = await stores[slot].client.getWithTtl("meter");
    const errorMs = 1_000 * (TTL_SECONDS - remainingSeconds) - (clock.nowMs() - grantedMs);
    assert(
      Math.abs(errorMs) <= differenceMs + ROUNDING_MS,
      `Clocks ${differenceMs} ms apart have changed a lease's age by ${Math.round(errorMs)} ms`,
    );
    await it.sleep(prng.next() * 500);
  }
  for (const store of stores) await store.close();
}
