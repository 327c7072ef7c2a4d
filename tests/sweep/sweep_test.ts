import { assertEquals, assertStringIncludes } from "@std/assert";
import { Sweep } from "./sweep.ts";

const PASSED = { digest: "", events: [], requiredEvents: [] };

async function sweepOf(runCount, resultOf) {
  const sweep = new Sweep("model", 1);
  let report = "";
  while (sweep.runCount < runCount) {
    report += await sweep.runNext((seed) => Promise.resolve(resultOf(seed))) ?? "";
  }
  return { sweep, report };
}

Deno.test("Sweep continues after a failure, and reports how to replay it", async () => {
  const { sweep, report } = await sweepOf(7, (seed) => seed % 3 ? PASSED : { failure: "lost" });
  assertEquals(sweep.failedSeeds, [3, 6]);
  assertStringIncludes(report, "deno task sweep --only model --seed 6 --runs 1\nlost");
});

Deno.test("Sweep fails the repeated runs of a simulator that is not deterministic", async () => {
  let count = 0;
  const { sweep } = await sweepOf(60, () => ({ ...PASSED, digest: `${count++}` }));
  assertEquals(sweep.failedSeeds, [20, 40, 60]);
});

Deno.test("Sweep judges the required events over all runs", async () => {
  const requiredEvents = ["5", "never"];
  const resultOf = (seed) => ({ digest: "", events: [`${seed}`], requiredEvents });
  assertEquals((await sweepOf(10, resultOf)).sweep.lacksCoverage, false);
  const { sweep } = await sweepOf(200, resultOf);
  assertEquals([sweep.lacksCoverage, sweep.missingEvents], [true, ["never"]]);
});
