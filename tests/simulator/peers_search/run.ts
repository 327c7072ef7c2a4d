/**
 * Runs the exhaustive search of the option `peers` with its large bounds. The exit code is 1 if it
 * finds a counterexample.
 *
 *     deno run -A tests/simulator/peers_search/run.ts [WORD]   only scenarios whose name has WORD
 *     --small                                                  use the bounds of the test
 */
import { say } from "../../../tools/say.ts";
import { SCENARIOS } from "./scenarios.ts";
import { search } from "./search.ts";

const word = Deno.args.find((arg) => !arg.startsWith("--")) ?? "";
for (const [name, scenario] of Object.entries(SCENARIOS)) {
  if (!name.includes(word)) continue;
  const budget = Deno.args.includes("--small") ? scenario.small : scenario.large;
  const startMs = performance.now();
  const { stateCount, counterexample } = search(scenario, budget);
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
  say(`${name} ${JSON.stringify(budget)}: ${stateCount} states in ${seconds} s`);
  if (counterexample === null) continue;
  say(counterexample);
  Deno.exitCode = 1;
}
