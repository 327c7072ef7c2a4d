/**
 * The faults that change a cluster's members. Each first makes an operator's mistake, then follows
 * the manual.
 */
import type { Stage } from "../host.ts";
import type { Cluster } from "./raft.ts";
import type { Server } from "./servers.ts";

/** Erases the leader's data, and replaces that member. */
export async function loseOneDisk(cluster: Cluster, stage: Stage): Promise<void> {
  const leader = await cluster.leader();
  await startAsNew(cluster, [leader], stage);
  await stage.untilWrites();
  await remove(leader, stage);
  await join(cluster, [leader], stage);
}

/**
 * Erases both followers' data, and rebuilds the cluster from the leader's, which has every write.
 */
export async function loseTwoDisks(cluster: Cluster, stage: Stage): Promise<void> {
  const leader = await cluster.leader();
  const followers = cluster.stores.filter((server) => server !== leader);
  await startAsNew(cluster, followers, stage);
  leader.flags = ["--force-new-cluster"];
  await leader.restart();
  leader.flags = [];
  await join(cluster, followers, stage);
}

/** Shrinks the cluster to one member, and grows it to three again. */
export async function growth(cluster: Cluster, stage: Stage): Promise<void> {
  const others = cluster.stores.slice(1);
  for (const server of others) {
    await remove(server, stage);
    await server.kill();
  }
  await startAsNew(cluster, others, stage);
  await join(cluster, others, stage);
}

/** Starts members on empty disks with the initial member list. They must not serve. */
async function startAsNew(
  cluster: Cluster,
  servers: readonly Server[],
  stage: Stage,
): Promise<void> {
  await Promise.all(servers.map((server) => server.kill()));
  await Promise.all(servers.map(async (server) => {
    const { name, lines } = server.process;
    const erase = () => cluster.disk!.shell(`rm -rf ${name}`);
    const from = lines.length;
    const hasLogged = (text: RegExp) => lines.slice(from).some((line) => text.test(line));
    await erase();
    server.flags = [];
    await server.spawn();
    await stage.until(`${name} to stop`, () => hasLogged(/kvorum member add|^stopped: .* join/));
    // A server that finds another cluster waits instead of exiting, so it must be killed.
    await server.kill();
    if (hasLogged(/serving client traffic/)) stage.findings.report(`${name} served an empty store`);
    await erase();
    // The member was right to stop.
    server.takeProblems();
  }));
}

/**
 * Repeats a change until the list shows it. A cluster rejects one just after a member has
 * connected.
 */
function untilListed({ kvorum, truth, until }: Stage, what: string, isDone, change): Promise<void> {
  return until(what, async () => {
    const members = await kvorum.memberList(truth);
    if (isDone(members)) return true;
    await change(members).catch((error) => {
      if (!(error instanceof kvorum.KvorumError)) throw error;
    });
    return false;
  });
}

/** Removes a member from its cluster. */
export function remove({ process: { name } }: Server, stage: Stage): Promise<void> {
  const find = (members) => members.find((member) => member.name === name);
  const change = (members) => stage.kvorum.memberRemove(stage.truth, find(members).id);
  return untilListed(stage, `the removal of ${name}`, (members) => !find(members), change);
}

async function join(cluster: Cluster, servers: readonly Server[], stage: Stage): Promise<void> {
  const { kvorum, truth } = stage;
  for (const server of servers) server.flags = ["--initial-cluster-state", "existing"];
  if (cluster.isEmbedded) return void await Promise.all(servers.map((server) => server.restart()));
  for (const server of servers) {
    const url = cluster.peerUrlOf(server);
    const find = (members) => members.find(({ peerUrls }) => peerUrls.includes(url));
    const add = () => kvorum.memberAdd(truth, [url], { learner: true });
    await untilListed(stage, "the addition of a member", find, add);
    await server.restart();
    const promote = (members) => kvorum.memberPromote(truth, find(members).id);
    await untilListed(stage, "a promotion", (members) => !find(members).isLearner, promote);
  }
}
