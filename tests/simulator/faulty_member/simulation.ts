/** The table's rows as `deno task sweep` runs them: on new seeds, and in other clusters. */
import { assertEquals } from "@std/assert";
import { SeededPrng } from "../../../src/base/prng.ts";
import { LINKS } from "../../support/link_grid.ts";
import type { Simulator } from "../../sweep/simulator.ts";
import { LOCAL } from "../regions/grid_network.ts";
import { excessesOf } from "./bounds.ts";
import { CONTROL_ROWS, FAULT_ROWS, type Row } from "./rows.ts";
import { type Cells, runRow } from "./run_row.ts";
import { CALL_INTERVAL_MS } from "./workload.ts";

const SWEPT_ROWS = Object.entries({ ...FAULT_ROWS, ...CONTROL_ROWS });

/** What docs/operate/guarantees.md promises for a row. */
function promiseFor(name: string, row: Row): Partial<Cells> {
  const { burst, usesFetch } = row;
  // A leader whose own disk stalls hands over its office, even if the others are no faster.
  if (name in CONTROL_ROWS) return burst ? { elections: 0 } : {};
  const bounds = { failed: 0, lost10: 0, ...name.startsWith("follower") && { elections: 0 } };
  // A client needs 4.1 s to notice a silent member. Its login and its write then each need a
  // quorum, which takes up to three round trips of 150 ms.
  const isFarLogin = row.memberCount === 5 && row.link === LINKS.ocean && row.hasLogins &&
    /machine dead|frozen/.test(name);
  const response = isFarLogin ? 5_500 : 5_000;
  // The reader waits for nothing in two pauses: after its last success, and before the next one,
  // when its client may already have moved.
  const read = 2 * CALL_INTERVAL_MS + response;
  return usesFetch ? bounds : { ...bounds, response, read, event: 5_000 };
}

/** Consecutive seeds cover all rows. */
export const FAULTY_MEMBER: Simulator = {
  requiredEvents: SWEPT_ROWS.map(([name]) => name),
  coverageRuns: 800,
  async run(seed) {
    const prng = new SeededPrng(seed).fork("setting");
    const [name, base] = SWEPT_ROWS[seed % SWEPT_ROWS.length];
    const row: Row = {
      memberCount: prng.chance(0.25) ? 5 : 3,
      link: [LOCAL, LINKS.regions, LINKS.ocean][prng.between(0, 3)],
      hasLogins: prng.chance(0.3),
      usesFetch: prng.chance(0.2),
      onlyLargeWriter: ([undefined, undefined, "leader", "follower"] as const)[prng.between(0, 4)],
      balancerLagMs: prng.chance(0.3) ? 0 : undefined,
      ...base,
    };
    // A known issue, whose row in the table has its own bounds.
    const isKnown = name === "leader: drops large packets" && row.onlyLargeWriter === "follower";
    const cells = await runRow(row, seed);
    const excesses = excessesOf(cells, isKnown ? {} : promiseFor(name, row));
    assertEquals(excesses, [], `${name} with ${JSON.stringify(row)}`);
    return { digest: JSON.stringify(cells), events: [name] };
  },
};
