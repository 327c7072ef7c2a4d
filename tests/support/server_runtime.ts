/**
 * Chooses the program that tests spawn as `kvorum`: the command as the npm package bundles it, on
 * Deno. `KVORUM_TEST_RUNTIME=node` or `bun` selects another runtime, and the quick run uses the
 * source on Deno, as JSR does. `Deno.test` always drives the tests.
 */
import { DENO_HEAP_FLAG } from "../../src/server/installation.ts";
import type { RuntimeName } from "../../src/server/runtime/runtime.ts";
import { bun, node } from "../runtimes/runtimes.ts";
import { builtOnce, ROOT } from "./built_once.ts";
import { RUN } from "./size.ts";
import "./no_aws.ts";

/** The runtime that `KVORUM_TEST_RUNTIME` names. */
export const SERVER_RUNTIME = (Deno.env.get("KVORUM_TEST_RUNTIME") || "deno") as RuntimeName;

const DENO = [Deno.execPath(), "run", "--quiet", "-A", "--unstable-kv", DENO_HEAP_FLAG] as const;

/** Runs `kvorum` from the source, for a test that patches one of its modules. */
export const SOURCE_COMMAND: readonly [string, ...string[]] = [
  ...DENO,
  `${ROOT}/src/server/main.ts`,
];

/** The program and arguments that run `kvorum` on a runtime, without Deno's sandbox. */
export async function kvorumCommand(runtime: RuntimeName): Promise<[string, ...string[]]> {
  if (runtime === "deno") {
    if (RUN === "quick") return [...SOURCE_COMMAND];
    return [...DENO, "--no-config", "--no-lock", await bundledCommand()];
  }
  const program = { node, bun }[runtime];
  if (program === undefined) throw new Error(`Unknown runtime "${runtime}": use deno, node or bun`);
  const flags = runtime === "node" ? ["--initial-old-space-size=256"] : [];
  return [await program(), ...flags, await bundledCommand()];
}

async function bundledCommand(): Promise<string> {
  // The build links to this checkout's pages, so another checkout cannot use it.
  const directory = await builtOnce(`command${ROOT.replaceAll(/\W/g, "_")}`, async (directory) => {
    const { bundleCommand } = await import("../../tools/release/command.ts");
    await bundleCommand(ROOT, directory);
    await Deno.writeTextFile(`${directory}/package.json`, '{ "type": "module" }');
    await Deno.symlink(`${ROOT}/dist`, `${directory}/dist`);
  });
  return `${directory}/src/server/main.js`;
}
