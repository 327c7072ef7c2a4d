import { existsSync } from "node:fs";
import { run } from "../../../tools/release/npm_package.ts";
import { CACHE, exclusively } from "../../runtimes/npm_program.ts";
import type { Program } from "../../support/local_cluster.ts";
import { checkOut, PREVIOUS, RELEASES } from "../../upgrade/releases.ts";

/** The previous release's source. It stays in the cache, so that Deno compiles it only once. */
async function previousRoot(): Promise<string> {
  const root = `${CACHE}/release-${RELEASES[PREVIOUS]}`;
  await exclusively(`${root}.lock`, async () => {
    if (existsSync(`${root}/complete`)) return;
    await run("cp", ["-rT", (await checkOut(RELEASES[PREVIOUS])).root, root]);
    await Deno.writeTextFile(`${root}/complete`, "");
  });
  return root;
}

/** The previous release's `kvorum`. */
export async function previousCommand(): Promise<Program> {
  const root = await previousRoot();
  const flags = ["--quiet", "-A", "--unstable-kv", `--config=${root}/deno.json`];
  return [Deno.execPath(), "run", ...flags, `${root}/src/server/main.ts`];
}

/** Bundles a program in this folder with the previous release. It may import only from `src/`. */
export async function bundleWithPrevious(entry: URL): Promise<string> {
  const root = await previousRoot();
  const folder = `${root}/tests/chaos/hosts`;
  await Deno.mkdir(folder, { recursive: true });
  const path = await Deno.makeTempFile({ dir: folder, suffix: ".ts" });
  try {
    await Deno.copyFile(entry, path);
    const external = "--external=cloudflare:workers";
    const args = ["bundle", "--quiet", "--platform=browser", external, path];
    return await run(Deno.execPath(), args, { cwd: root });
  } finally {
    await Deno.remove(path);
  }
}
