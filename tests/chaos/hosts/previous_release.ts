import { fileURLToPath } from "node:url";
import { run } from "../../../tools/release/npm_package.ts";
import { bundledOnce } from "../../support/built_once.ts";
import type { Program } from "../../support/local_cluster.ts";
import { cachedRelease, checkOut, PREVIOUS, RELEASES } from "../../upgrade/releases.ts";

/** The previous release's `kvorum`. */
export async function previousCommand(): Promise<Program> {
  return (await cachedRelease(RELEASES[PREVIOUS])).command;
}

/** Bundles a program in this folder with the previous release. It may import only from `src/`. */
export function bundleWithPrevious(entry: URL): Promise<string> {
  return bundledOnce(`${PREVIOUS} ${fileURLToPath(entry)}`, () => bundleInCopy(entry));
}

async function bundleInCopy(entry: URL): Promise<string> {
  const { root } = await checkOut(RELEASES[PREVIOUS]);
  const folder = `${root}/tests/chaos/hosts`;
  await Deno.mkdir(folder, { recursive: true });
  const path = `${folder}/program.ts`;
  await Deno.copyFile(entry, path);
  const external = "--external=cloudflare:workers";
  const args = ["bundle", "--quiet", "--platform=browser", external, path];
  return await run(Deno.execPath(), args, { cwd: root });
}
