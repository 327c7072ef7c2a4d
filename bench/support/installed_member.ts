/** Runs an embedded member on the installed package. */
import { fileURLToPath } from "node:url";
import { installedPackage } from "../../tests/support/bundle_program.ts";
import type { Program } from "../../tests/support/local_cluster.ts";
import { run } from "../../tools/release/npm_package.ts";

/** Puts the member's program into a project in which the package is installed. */
export async function installedMember(entry: URL): Promise<Program> {
  const path = `${await installedPackage()}/member.js`;
  const flags = ["--external=@kvorum/kvorum/*", `--output=${path}`];
  await run(Deno.execPath(), ["bundle", ...flags, fileURLToPath(entry)]);
  return [Deno.execPath(), "run", "-A", "--unstable-kv", path];
}
