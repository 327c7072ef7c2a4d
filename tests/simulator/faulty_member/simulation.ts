/** The table's rows as `deno task sweep` runs them: on new seeds, and in other clusters. */
import { SeededPrng } from "../../../src/base/prng.ts";
import { LINKS } from "../../support/link_grid.ts";
import type { Simulator } from "../../sweep/simulator.ts";
import { LOCAL } from "../regions/grid_network.ts";
import { CONTROL_ROWS, FAULT_ROWS, type Row } from "./rows.ts";
import { runRow } from "./run_row.ts";

const SWEPT_ROWS = Object.entries({ ...FAULT_ROWS, ...CONTROL_ROWS });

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
      ...base,
    };
    const cells = await runRow(row, seed);
    return { digest: JSON.stringify(cells), events: [name] };
  },
};
