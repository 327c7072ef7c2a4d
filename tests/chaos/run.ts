/**
 * Runs chaos for longer than the tests do. `deno task chaos --minutes 30` uses simulated time and
 * one seed per minute, from `--seed` on. `deno task contract` runs real hosts.
 */
import { parseFlags } from "../../src/server/flags/flags.ts";
import { checkArguments } from "../../tools/program.ts";
import { say } from "../../tools/say.ts";
import { simulateChaos } from "./simulated_environment.ts";

checkArguments(import.meta.url);

const MINUTE_MS = 60_000;

const flags = parseFlags([
  { name: "minutes", kind: "number", default: "3", help: "how long, in all" },
  { name: "seed", kind: "number", default: "1", help: "the first seed" },
], Deno.args);
const minutes = flags.number("minutes");
const first = flags.number("seed");
for (let i = 0; i < minutes; i++) {
  const findings = await simulateChaos(first + i, MINUTE_MS);
  say(`seed ${first + i}: ${findings}`);
  for (const violation of findings.violations) say(`  ${violation}`);
  if (findings.violations.length > 0) Deno.exitCode = 1;
}
