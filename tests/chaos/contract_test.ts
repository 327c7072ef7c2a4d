/** Every workload on every host, under every fault that applies. See `contract.ts`. */
import { assert } from "@std/assert";
import { fileURLToPath } from "node:url";
import { lacks } from "../support/programs.ts";
import { SEED } from "../support/seed.ts";
import { HOSTS } from "./hosts/mod.ts";

const PROGRAM = fileURLToPath(new URL("run_contract.ts", import.meta.url));
/** A host mostly waits for timeouts and TTLs, so several share the machine. */
const HOSTS_AT_ONCE = 3;
/** The long form repeats each fault this many times. */
const ROUNDS = Number(Deno.env.get("KVORUM_CONTRACT_ROUNDS") ?? 1);

/** Each host has a process of its own, so that one's work does not delay another's clients. */
async function assertKeepsContract(name: string): Promise<void> {
  const flags = [...`--host=${name}`.split(" "), `--seed=${SEED}`, `--rounds=${ROUNDS}`];
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "-A", PROGRAM, ...flags],
  }).output();
  assert(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
}

Deno.test({
  name: "every host keeps the contract",
  timeout: ROUNDS * 40 * 60_000,
  async fn(t) {
    const postgres = HOSTS.find(({ name }) => name === "postgres")!;
    // Below level 6, PostgreSQL has another kind of append.
    const waiting = [...HOSTS, { ...postgres, name: "postgres --level=5" }].values();
    await Promise.all(Array.from({ length: HOSTS_AT_ONCE }, async () => {
      for (const { name, needs = [] } of waiting) {
        await t.step({
          name,
          ignore: lacks(...needs),
          fn: () => assertKeepsContract(name),
          // Steps that run at the same time cannot have sanitizers.
          sanitizeOps: false,
          sanitizeResources: false,
          sanitizeExit: false,
        });
      }
    }));
  },
});
