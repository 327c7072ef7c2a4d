import fs from "node:fs";
import { directoryBackups } from "../../../src/server/serve/backups/mod.ts";

/** Keeps only the newest cluster's backups, as the manual advises after a recovery. */
export async function deleteEarlierClusters(dir: string): Promise<void> {
  const listed = await directoryBackups(dir).list();
  for (const { name, cluster } of listed) {
    if (cluster !== listed.at(-1)!.cluster) fs.rmSync(`${dir}/${name}`);
  }
}
