/** Raft clusters of three members, reached directly or through a read replica. */
import { dirname } from "node:path";
import { LocalCluster } from "../../support/local_cluster.ts";
import type { Host, StartOptions } from "../host.ts";
import { Disk } from "./disk.ts";
import { lostReplies, silence } from "./links.ts";
import { growth, loseOneDisk, loseTwoDisks } from "./membership.ts";
import { fillDisk, FREEZE_MS, Server, Servers, started, upgrade } from "./servers.ts";

/** Low enough that a member that was away needs a snapshot. */
const FLAGS = ["--snapshot-count", "300"];

/** The members of a cluster on one disk. */
export class Cluster extends Servers {
  /** Whether the members are embedded, and so join without an operator. */
  isEmbedded = false;
  readonly #local: LocalCluster;

  private constructor(local: LocalCluster, disk: Disk) {
    super(local.members.map((member) => new Server(member, disk)), disk);
    this.#local = local;
  }

  static async start(
    size: number,
    flags: readonly string[],
    options: StartOptions,
    embedded?: Server["commandOf"],
  ): Promise<Cluster> {
    const local = new LocalCluster(size, [...FLAGS, ...flags]);
    const cluster = new Cluster(local, await Disk.mount(dirname(local.dataDir(local.members[0]))));
    cluster.isEmbedded = embedded !== undefined;
    for (const server of cluster.stores) server.commandOf = embedded ?? server.commandOf;
    cluster.stores[0].isPrevious = options.withPreviousRelease;
    return await started(cluster, () => cluster.reopen());
  }

  async leader(): Promise<Server> {
    const leader = await this.#local.leader();
    return this.stores.find(({ process }) => process === leader)!;
  }

  peerUrlOf(server: Server): string {
    return this.#local.peerUrls[this.stores.indexOf(server)];
  }
}

const MEMBER_FAULTS: Host<Cluster>["faults"] = {
  previousRelease: upgrade,
  async kill(cluster, stage) {
    const leader = await cluster.leader();
    await leader.kill();
    await stage.untilWrites();
    await leader.restart();
  },
  freeze: async (cluster) => (await cluster.leader()).freeze(FREEZE_MS),
  lostReplies,
  silence,
  storageFull: fillDisk,
  undoneWrite: { omitted: "Only a Durable Object lets other code roll back the store's writes." },
  storageErased: loseOneDisk,
};

/** The faults of a cluster that clients reach directly. */
export const CLUSTER_FAULTS: Host<Cluster>["faults"] = {
  ...MEMBER_FAULTS,
  growth,
  twoDisksLost: loseTwoDisks,
};

function raftHost(storage: string, title: string): Host<Cluster> {
  return {
    name: `raft-${storage}`,
    title,
    start: (options) => Cluster.start(3, ["--storage", storage], options),
    faults: CLUSTER_FAULTS,
    survivesErasure: true,
  };
}

const READ_REPLICA: Host<Cluster> = {
  name: "read-replica",
  title: "Read replica of a cluster",
  async start(options) {
    const cluster = await Cluster.start(3, [], options);
    return await started(cluster, () => cluster.addReplica());
  },
  faults: {
    ...MEMBER_FAULTS,
    async kill(cluster, stage) {
      await (await cluster.leader()).restart();
      await stage.untilWrites();
      await cluster.replicas[0].restart();
    },
    freeze: ({ replicas: [replica] }) => replica.freeze(FREEZE_MS),
    async storageErased({ disk, replicas: [replica] }, stage) {
      await disk!.shell("until rm -rf replica; do :; done");
      await stage.untilWrites();
      await replica.restart();
    },
  },
  survivesErasure: true,
};

/** The hosts of this file. */
export const RAFT_HOSTS: readonly Host[] = [
  raftHost("file", "Raft cluster on files"),
  raftHost("deno-kv", "Raft cluster on Deno KV"),
  READ_REPLICA,
];
