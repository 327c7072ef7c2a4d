/**
 * The property tests as a simulator: a seed selects one test file, and runs it with that seed.
 *
 * Left out:
 * - Files that are not unit tests: they need outside programs, or take too long for one run.
 * - The simulators' own tests: the sweep runs those directly.
 * - A comparison of the inputs of two runs: only their tallies are compared, since tests print no
 *   more.
 */
import { runDeno } from "../../tools/run_deno.ts";
import { failuresIn, tallyLine, tallyOf } from "../../tools/tally.ts";
import { isUnitTest, testFiles, withHelpers } from "../../tools/test_files.ts";
import type { Simulator } from "./simulator.ts";

/** Whether a unit test draws random input, and is not the test of a simulator. */
function isPropertyTest(file: string): boolean {
  const modules = withHelpers(file);
  if (!isUnitTest(file) || modules.includes("tests/sweep/simulator.ts")) return false;
  return /\/(?:fast_check|seed)\.ts"/.test(Deno.readTextFileSync(file));
}

const FILES = testFiles("tests").filter(isPropertyTest);

/** The property tests. A run's event is its file. */
export const PROPERTIES: Simulator = {
  requiredEvents: FILES,
  async run(seed) {
    const file = FILES[seed % FILES.length];
    const options = { env: { KVORUM_RUN: "full", KVORUM_SEED: `${seed}` } };
    const { ok, output } = await runDeno(".", ["task", "test", file], options);
    if (!ok) throw new Error(`${file}: ${failuresIn(output)}`);
    return { digest: tallyLine(tallyOf(output, ok)), events: [file] };
  },
};
