import { assert, assertEquals } from "@std/assert";
import { SEED } from "../support/seed.ts";
import { sized } from "../support/size.ts";
import { NO_OVERRIDES, optionsOf, replayCommand } from "./overrides.ts";
import { simulateReconfigurations } from "./reconfigurations.ts";
import { runSeeds } from "./run_seeds.ts";
import { Search } from "./search.ts";
import { simulate } from "./simulation.ts";
import { RAFT } from "./raft_simulators.ts";

/** Number of new seeds to run. */
const SEARCHED = sized(3, 40);

/** Seeds that once exposed a bug. */
function knownSeeds(): number[] {
  const text = Deno.readTextFileSync(new URL("seeds.txt", import.meta.url));
  return text.split("\n").filter((line) => /^\d+$/.test(line)).map(Number);
}

Deno.test("Member passes every check on regression seeds and new seeds", async () => {
  const known = knownSeeds();
  const fresh = Array.from({ length: SEARCHED }, (_, i) => SEED + i);
  const { failures } = await runSeeds([...known, ...fresh], {
    // Warming up a second worker costs as much as five runs.
    workerCount: 1,
    failuresMax: 5,
    overrides: (seed) => known.includes(seed) ? { ...NO_OVERRIDES, isPlain: true } : null,
    search: new Search(SEED),
  });
  const report = failures.map(({ seed, overrides, violation }) =>
    `${replayCommand(seed, overrides)}   # ${violation.rule}: ${violation.text}`
  );
  assertEquals(report, [], "replay with the commands that are given");
});

Deno.test("a feed may exceed its budget by one large record", async () => {
  assertEquals((await simulate(optionsOf(123, { ...NO_OVERRIDES, like: 104 }))).violation, null);
});

Deno.test("a member gives way to a rival in the first turn of its campaign", async () => {
  const options = optionsOf(58_887_023, { ...NO_OVERRIDES, like: 58_887_027 });
  assertEquals((await simulate(options)).violation, null);
});

Deno.test("a member that cannot win without its rival ends a campaign in its first turn", async () => {
  assertEquals((await simulateReconfigurations(982_659_385)).violation, null);
});

Deno.test("simulate() is deterministic per seed and differs between seeds", async () => {
  const [a, b, c] = [await run(6), await run(6), await run(7)];
  assertEquals(a, b);
  assert(a.eventCount !== c.eventCount);
});

async function run(seed: number) {
  const options = optionsOf(seed, { ...NO_OVERRIDES, stormMs: 5_000 });
  const { violation, eventCount, simulatedMs, trace } = await simulate(options, true);
  return { violation, eventCount, simulatedMs, trace };
}

Deno.test("A member restarts after a power loss that tears a rewritten frame", async () => {
  await RAFT.run(823250935);
});

Deno.test("A read through a cut-off replica lasts until the client's own deadline", async () => {
  await RAFT.run(687613259);
});
