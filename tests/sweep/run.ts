/**
 * Runs the simulators and property tests on new seeds, each for an equal share of the time. It
 * continues after a failure, and repeats one run in 20 to check that it is deterministic.
 *
 *     --minutes N     how long to start runs; 10 by default, and unlimited with --runs N
 *     --runs N        the most runs of each simulator
 *     --only NAME,…   these simulators; an unknown name lists them
 *     --skip NAME,…   all but these
 *     --seed N        the first seed; random by default
 *     --jobs N        runs at a time; one per core by default
 */
import { checkArguments, flag } from "../../tools/program.ts";
import { say } from "../../tools/say.ts";
import { tallyLine } from "../../tools/tally.ts";
import { Runner } from "./runner.ts";
import { SIMULATORS } from "./simulators.ts";
import { Sweep } from "./sweep.ts";

function refuse(message: string): never {
  say(message);
  Deno.exit(2);
}

function wholeNumber(name: string, min: number, byDefault: number): number {
  const text = flag(name, "");
  if (text === "") return byDefault;
  if (Number.isSafeInteger(Number(text)) && Number(text) >= min) return Number(text);
  refuse(`--${name} must be a whole number of at least ${min}: it is "${text}"`);
}

checkArguments(import.meta.url);
const known = Object.keys(SIMULATORS);
const skipped = flag("skip", "").split(",").filter((name) => name !== "");
const names = flag("only", known.join()).split(",").filter((name) => !skipped.includes(name));
const unknown = [...names, ...skipped].find((name) => !known.includes(name));
if (unknown !== undefined) {
  refuse(`Unknown simulator "${unknown}". Simulators: ${known.join(", ")}.`);
}
const runsMax = wholeNumber("runs", 1, Infinity);
const minutes = wholeNumber("minutes", 1, runsMax === Infinity ? 10 : Infinity);
const firstSeed = wholeNumber("seed", 0, Math.floor(Math.random() * 2 ** 30));
const jobCount = wholeNumber("jobs", 1, navigator.hardwareConcurrency);
const sweeps = names.map((name) => new Sweep(name, firstSeed));

async function work(): Promise<void> {
  using runner = new Runner();
  while (performance.now() < minutes * 60_000) {
    const [sweep] = sweeps.filter(({ runCount }) => runCount < runsMax)
      .sort((a, b) => a.spentMs - b.spentMs || a.runCount - b.runCount);
    if (sweep === undefined) return;
    const report = await sweep.runNext((seed, isRepeat) => runner.run(sweep.name, seed, isRepeat));
    if (report !== null) say(`${report}\n`);
  }
}

say(`Sweeping from seed ${firstSeed}`);
await Promise.all(Array.from({ length: jobCount }, work));
const total = { passed: 0, failed: 0, skipped: 0 };
for (const sweep of sweeps) {
  const { name, runCount, failedSeeds, spentMs, missingEvents, lacksCoverage } = sweep;
  const seconds = Math.round(spentMs / 1_000);
  say(`${name.padEnd(16)} ${runCount} runs, ${failedSeeds.length} failed, ${seconds} s`);
  for (const seed of failedSeeds) say(`  ${sweep.replayCommand(seed)}`);
  if (lacksCoverage) say(`  FAILED: no run had these events: ${missingEvents.join("; ")}`);
  else if (missingEvents.length > 0) say(`  required events not seen yet: ${missingEvents.length}`);
  total.passed += runCount - failedSeeds.length;
  total.failed += failedSeeds.length + (lacksCoverage ? 1 : 0);
}
say(tallyLine(total));
Deno.exit(total.failed === 0 ? 0 : 1);
