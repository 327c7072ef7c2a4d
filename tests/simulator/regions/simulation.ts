/**
 * Members on the grid's links, as `deno task sweep` runs them. In every run the leader stays in
 * office, no read is stale, and every follower catches up.
 *
 * Left out: lost messages, partitions and disk faults, which the cluster simulator has.
 */
import { assertEquals, assertLess } from "@std/assert";
import { REQUEST_TIMEOUT_BASE_MS } from "../../../src/base/limits.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { LINK_GRID } from "../../support/link_grid.ts";
import type { Simulator } from "../../sweep/simulator.ts";
import { SHARINGS } from "./grid_network.ts";
import { burst, catchUp } from "./scenarios.ts";

/** The manual promises default locks on this bandwidth per member that takes large writes. */
const WRITER_BYTES_PER_SECOND = 625_000;
/** A returning member dials, proves its identity, is probed, and opens its window. */
const CONNECTING_TRIPS = 15;
/** If it cannot dial, it first waits for the next dial of its leader. */
const REDIAL_MS = 1_500;

/** The seed selects the link and the scenario, so that ten seeds in a row cover all. */
export const REGIONS: Simulator = {
  requiredEvents: LINK_GRID.flatMap(({ name }) => [`burst, ${name}`, `catching up, ${name}`]),
  async run(seed) {
    const prng = new SeededPrng(seed).fork("setting");
    const pick = <T>(choices: readonly T[]) => choices[prng.between(0, choices.length)];
    const link = LINK_GRID[seed % LINK_GRID.length];
    const bytesPerSecond = link.collapsedBytesPerSecond ?? link.bytesPerSecond;
    const totalBytes = prng.between(2, 9) * 1_000_000;
    const valueBytes = pick([50_000, 250_000, 1_000_000]);
    const valueCount = totalBytes / valueBytes;
    const setting = { seed, link, sharing: pick(SHARINGS), valueBytes, valueCount };
    if (seed % 2 === 0) {
      const tookMs = await catchUp({ ...setting, from: pick(["log", "snapshot"] as const) });
      const transferMs = 1_000 * totalBytes / bytesPerSecond;
      assertLess(tookMs, 1.2 * transferMs + CONNECTING_TRIPS * link.roundTripMs + REDIAL_MS);
      return { digest: `${tookMs}`, events: [`catching up, ${link.name}`] };
    }
    const through = pick(["leader", "follower", "all"] as const);
    const writerCount = pick([1, 4, valueCount]);
    const figures = await burst({ ...setting, through, writerCount });
    if (bytesPerSecond >= WRITER_BYTES_PER_SECOND * (through === "all" ? 3 : 1)) {
      assertEquals(figures.lostSessions, 0, "Sessions are lost");
    }
    // A forwarded value crosses the link twice.
    const backlogMs = 2_000 * Math.min(writerCount, valueCount) * valueBytes / bytesPerSecond;
    if (backlogMs < REQUEST_TIMEOUT_BASE_MS) assertEquals(figures.failedPuts, 0, "Puts fail");
    return { digest: JSON.stringify(figures), events: [`burst, ${link.name}`] };
  },
};
