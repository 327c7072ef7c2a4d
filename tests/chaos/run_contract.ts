/**
 * Runs the contract suite on one host: `deno task contract --host sqlite`. Without a host, it lists
 * them. `--faults A,B` and `--workloads A,B` select some, `--rounds N` repeats each fault, and
 * `--seed N` repeats the random choices of a run.
 *
 * It tests the source. With `KVORUM_RUN=full` it tests the packed package, as CI does.
 */
import { checkArguments, flag } from "../../tools/program.ts";
import { say } from "../../tools/say.ts";
import { SEED } from "../support/seed.ts";
import { runContract } from "./contract.ts";
import { FAULTS } from "./host.ts";
import { HOSTS } from "./hosts/mod.ts";
import { WORKLOADS } from "./workload_list.ts";

checkArguments(import.meta.url);

/** The names that a flag lists. Exits if one is unknown. */
function namesOf(name: string, known: readonly string[], value = known.join()): string[] {
  const names = flag(name, value).split(",");
  if (names.every((it) => known.includes(it))) return names;
  say(`--${name} takes: ${known.join(", ")}`);
  Deno.exit(2);
}

const [name] = namesOf("host", HOSTS.map(({ name }) => name), "");
const options = {
  seed: Number(flag("seed", `${SEED}`)),
  rounds: Number(flag("rounds", "1")),
  faults: namesOf("faults", Object.keys(FAULTS)),
  workloads: namesOf("workloads", [...WORKLOADS.map(({ name }) => name), "tenants"]),
  log: say,
};

// Helpers that delete their files when a test ends rely on this instead. PostgreSQL has its own.
const directory = Deno.makeTempDirSync({ prefix: "kvorum-contract-" });
Deno.env.set("TMPDIR", directory);
const rejections: string[] = [];
// The default would exit at once, and leave the host's processes running.
globalThis.addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  rejections.push(`unhandled rejection: ${event.reason?.stack ?? event.reason}`);
});

let violations: string[];
try {
  const findings = await runContract(HOSTS.find((host) => host.name === name)!, options);
  say(`${findings}`);
  violations = [...findings.violations, ...rejections];
} catch (error) {
  violations = [Deno.inspect(error)];
}
for (const violation of [...new Set(violations)].slice(0, 10)) say(`  ${violation}`);
say(
  `${
    violations.length === 0 ? "ok" : "FAILED"
  }: deno task contract --host ${name} --seed ${options.seed}`,
);
globalThis.addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
// After a failure, workloads may still be running.
Deno.exit(violations.length === 0 ? 0 : 1);
