/**
 * `deno task torture --storage file|deno-kv --rounds N [--seed N] [--power | --corrupt]` kills a
 * member under write load N times and checks every acknowledged write after each restart. `--power`
 * cuts the power of its disk instead, which requires permission to mount one. `--corrupt` also
 * corrupts, truncates or deletes each file after the kill: the store must then have every write or
 * refuse to open.
 */
import { CuttableDisk } from "../tests/e2e/cuttable_disk.ts";
import { corrupt } from "../tests/torture/corruption.ts";
import { torture } from "../tests/torture/torture.ts";
import { checkArguments, flag } from "./program.ts";
import { say } from "./say.ts";

checkArguments(import.meta.url);

const storage = flag("storage", "file");
const rounds = Number(flag("rounds", "200"));
const seed = Number(flag("seed", String(Date.now() % 1_000_000)));
if (Deno.args.includes("--corrupt")) {
  for (let round = 0; round < rounds; round++) {
    const { intact, refused } = await corrupt(storage, seed + round);
    say(`seed ${seed + round}: ${intact} faults left the data intact, ${refused} were refused`);
  }
  Deno.exit(0);
}
const disk = Deno.args.includes("--power") ? await CuttableDisk.make() : null;
const kills = disk === null ? "kills" : "power losses";
say(`${rounds} ${kills} of a member on ${storage}, seed ${seed}`);
const startMs = performance.now();
const result = await torture(storage, rounds, seed, (round, acknowledged) => {
  if (round % 20 === 0) say(`  ${round} ${kills} survived, ${acknowledged} acknowledged writes`);
}, disk);
await disk?.[Symbol.asyncDispose]();
const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
say(`${result.rounds} ${kills} in ${seconds} s, ${result.lost.length} acknowledged writes lost`);
for (const key of result.lost) say(`  lost: ${key}`);
Deno.exit(result.lost.length === 0 ? 0 : 1);
