/**
 * Clusters of three programs that each embed a member.
 *
 * They get the same faults as clusters of `kvorum serve`, but their members join without an
 * operator's commands. `embedded-deno-kv` runs the source on Deno, as JSR serves it, and
 * `embedded-file` runs the npm package on Node.js.
 */
import { fileURLToPath } from "node:url";
import { node } from "../../runtimes/runtimes.ts";
import { installedPackage } from "../../support/bundle_program.ts";
import type { Program } from "../../support/local_cluster.ts";
import { cachedRelease, PREVIOUS, RELEASES, ROOT } from "../../upgrade/releases.ts";
import type { Host } from "../host.ts";
import { remove } from "./membership.ts";
import { Cluster, CLUSTER_FAULTS } from "./raft.ts";
import { type Server, started } from "./servers.ts";

const PROGRAM = fileURLToPath(new URL("embedded_program.mjs", import.meta.url));
const SERVING = "serving client traffic";

/** Runs the program on the source at `root`, as JSR serves it. */
function onDeno(root: string): Program {
  return [Deno.execPath(), "run", "--quiet", "-A", `--config=${root}/deno.json`, PROGRAM];
}

async function onNode(): Promise<Program> {
  const path = `${await installedPackage()}/member.mjs`;
  await Deno.copyFile(PROGRAM, path);
  return [await node(), path];
}

async function erase({ disk }: Cluster, servers: readonly Server[]): Promise<void> {
  await Promise.all(servers.map((server) => server.kill()));
  await disk!.shell(`rm -rf ${servers.map(({ process }) => process.name).join(" ")}`);
}

/** The faults that change the members. Only a lost majority needs an operator. */
const PEERS_FAULTS: Partial<Host<Cluster>["faults"]> = {
  async storageErased(cluster) {
    const leader = await cluster.leader();
    await erase(cluster, [leader]);
    await leader.restart();
  },
  async growth(cluster, stage) {
    const others = cluster.stores.slice(1);
    for (const server of others) {
      await remove(server, stage);
      await erase(cluster, [server]);
      // A removed member is expected to exit, so its exit is not a problem.
      server.takeProblems();
    }
    await Promise.all(others.map((server) => server.restart()));
  },
  async twoDisksLost(cluster, { findings }) {
    const leader = await cluster.leader();
    const followers = cluster.stores.filter((server) => server !== leader);
    await erase(cluster, followers);
    const starts = followers.map(({ process }) => process.lines.length);
    const untilLogged = (text: string) =>
      Promise.all(followers.map(({ process }, i) => process.line(text, starts[i])));
    await Promise.all(followers.map((server) => server.spawn()));
    await untilLogged("call forceNewCluster");
    if (followers.some(({ process }, i) => process.lines.includes(SERVING, starts[i]))) {
      findings.report("an emptied member served without a majority");
    }
    leader.flags = ["--force-new-cluster"];
    await leader.restart();
    leader.flags = [];
    await untilLogged(SERVING);
  },
};

/** The previous release takes over one member of a cluster that has formed, as in a rollback. */
function embeddedHost(
  storage: string,
  title: string,
  program: () => Program | Promise<Program>,
): Host<Cluster> {
  let current: Program;
  const commandOf: Server["commandOf"] = async (isPrevious) =>
    isPrevious ? onDeno((await cachedRelease(RELEASES[PREVIOUS])).root) : current;

  return {
    name: `embedded-${storage}`,
    title,
    async start({ withPreviousRelease }) {
      current = await program();
      const options = { withPreviousRelease: false };
      const cluster = await Cluster.start(3, ["--storage", storage], options, commandOf);
      if (!withPreviousRelease) return cluster;
      cluster.stores[0].isPrevious = true;
      return await started(cluster, async () => {
        for (const server of cluster.stores) await server.restart();
      });
    },
    faults: { ...CLUSTER_FAULTS, ...PEERS_FAULTS },
    survivesErasure: true,
  };
}

/** The hosts of this file. */
export const EMBEDDED_HOSTS: readonly Host[] = [
  embeddedHost("deno-kv", "Embedded members on Deno KV", () => onDeno(ROOT)),
  embeddedHost("file", "Embedded members on Node.js and files", onNode),
];
