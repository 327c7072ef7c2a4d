import { fileURLToPath } from "node:url";
import { bundleWith, cachedRelease, RELEASES } from "../../upgrade/releases.ts";

/**
 * Bundles a Worker of one file with a release. 0.4.0 is the last whose objects are held in memory.
 */
export async function bundleWithRelease(version: string, worker: URL): Promise<string> {
  return await bundleWith((await cachedRelease(RELEASES[version])).root, fileURLToPath(worker));
}
