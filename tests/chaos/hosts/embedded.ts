/** Clusters of three programs that each embed a member. */
import { fileURLToPath } from "node:url";
import { node } from "../../runtimes/runtimes.ts";
import { installedPackage } from "../../support/bundle_program.ts";
import type { Program } from "../../support/local_cluster.ts";
import { cachedRelease, PREVIOUS, RELEASES, ROOT } from "../../upgrade/releases.ts";
import type { Host } from "../host.ts";
import { Cluster, CLUSTER_FAULTS } from "./raft.ts";

const PROGRAM = fileURLToPath(new URL("embedded_program.mjs", import.meta.url));

/** Runs the program on the source at `root`, as JSR serves it. */
function onDeno(root: string): Program {
  return [Deno.execPath(), "run", "--quiet", "-A", `--config=${root}/deno.json`, PROGRAM];
}

async function onNode(): Promise<Program> {
  const path = `${await installedPackage()}/member.mjs`;
  await Deno.copyFile(PROGRAM, path);
  return [await node(), path];
}

function embeddedHost(
  storage: string,
  title: string,
  program: () => Program | Promise<Program>,
): Host<Cluster> {
  return {
    name: `embedded-${storage}`,
    title,
    async start(options) {
      const current = await program();
      const commandOf = async (isPrevious: boolean) =>
        isPrevious ? onDeno((await cachedRelease(RELEASES[PREVIOUS])).root) : current;
      return await Cluster.start(3, ["--storage", storage], options, commandOf);
    },
    faults: CLUSTER_FAULTS,
    survivesErasure: true,
  };
}

/** The hosts of this file. */
export const EMBEDDED_HOSTS: readonly Host[] = [
  embeddedHost("deno-kv", "Embedded members on Deno KV", () => onDeno(ROOT)),
  embeddedHost("file", "Embedded members on Node.js and files", onNode),
];
