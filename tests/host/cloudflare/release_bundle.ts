import { run } from "../../../tools/release/npm_package.ts";
import { checkOut, RELEASES } from "../../upgrade/releases.ts";

/**
 * Bundles a Worker of one file with a release. 0.4.0 is the last whose objects are held in memory.
 */
export async function bundleWithRelease(version: string, worker: URL): Promise<string> {
  const { root } = await checkOut(RELEASES[version]);
  const name = worker.pathname.split("/").at(-1)!;
  await Deno.copyFile(worker, `${root}/${name}`);
  const flags = ["--quiet", "--platform=browser", "--external=cloudflare:workers"];
  return await run(Deno.execPath(), ["bundle", ...flags, name], { cwd: root });
}
