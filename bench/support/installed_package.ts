/** Runs the installed npm package as a user does: from Node.js, with no unusual variable. */
import { dirname } from "node:path";
import { installedTarball } from "../../tests/package/installed.ts";
import { node } from "../../tests/runtimes/runtimes.ts";
import type { Program } from "../../tests/support/local_cluster.ts";
import { flag } from "../../tools/program.ts";

/** The project of `--project`, or else one in which the checkout is packed and installed. */
export const PROJECT: string = flag("project", "") || (await installedTarball()).project;

export const NODE: string = await node();

/** The `kvorum` command. */
export const COMMAND: Program = [NODE, `${PROJECT}/node_modules/.bin/kvorum`];

/**
 * Gives a program only `PATH`, a home directory for its caches, and `variables`. Others would
 * change the result: with `NODE_EXTRA_CA_CERTS`, for example, every command starts Deno.
 */
export function atHome(home: string, program: Program, ...variables: string[]): Program {
  const path = `${dirname(Deno.execPath())}:${Deno.env.get("PATH")}`;
  return ["env", "-i", `PATH=${path}`, `HOME=${home}`, ...variables, ...program];
}
