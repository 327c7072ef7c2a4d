/** Every workload on every host, under every fault that applies. See `contract.ts`. */
import { assert } from "@std/assert";
import { fileURLToPath } from "node:url";
import { CONTRACT_RUNS } from "../../tools/contract_runs.ts";
import { IS_FULL } from "../support/size.ts";
import { lacks } from "../support/programs.ts";
import { SEED } from "../support/seed.ts";
import { HOSTS } from "./hosts/mod.ts";

const PROGRAM = fileURLToPath(new URL("run_contract.ts", import.meta.url));

/** Each host has a process of its own, so that one's work does not delay another's clients. */
async function assertKeepsContract(name: string): Promise<void> {
  const flags = [...`--host=${name}`.split(" "), `--seed=${SEED}`];
  if (!IS_FULL) flags.push("--faults=kill", "--workloads=keys");
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "-A", PROGRAM, ...flags],
  }).output();
  assert(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
}

for (const run of CONTRACT_RUNS) {
  const { needs = [] } = HOSTS.find(({ name }) => name === run.split(" ")[0])!;
  Deno.test({
    name: `${run} keeps the contract`,
    ignore: lacks(...needs),
    timeout: 20 * 60_000,
    fn: () => assertKeepsContract(run),
  });
}
