import { DistantCluster } from "../regions/distant_cluster.ts";
import { LOCAL } from "../regions/grid_network.ts";
import { ClientPorts } from "./client_ports.ts";
import type { Row } from "./rows.ts";
import { type Suffering, Workload } from "./workload.ts";

/** The results of one row. */
export interface Cells extends Suffering {
  elections: number;
}

/** Longer than a lock's TTL and a call's deadline, and than three timeouts of a dead connection. */
const FAULT_MS = 16_000;
/** The large values of all members together: 4.8 Mbit/s. */
const LARGE_BYTES_PER_SECOND = 600_000;

/**
 * Starts clients on every member, then the row's fault, and measures in virtual time.
 * @throws {Error} if a result is unsafe
 */
export function runRow(row: Row, seed: number): Promise<Cells & { moves: number }> {
  const cluster = new DistantCluster(seed, row.sharing ?? "in turns", row);
  return cluster.runWithFaults(async () => {
    const { nodes, leader, followers: [follower], prng, term } = cluster;
    const faulty = row.of === "follower" ? follower : leader;
    const ports = new ClientPorts(cluster, row.usesFetch);
    const load = new Workload(cluster);
    const stagger = (maxMs: number) => cluster.sleep(prng.next() * maxMs);
    cluster.network.linkOf = () => row.link ?? LOCAL;
    let avoidedFromMs = Infinity;
    if (row.balancerLagMs !== undefined) {
      const unready = row.cutsFollower ? follower : faulty;
      ports.balancesTo = (node) => node !== unready || cluster.world.nowMs < avoidedFromMs;
    }
    if (row.hasLogins) await ports.requireLogins();
    const rival = ports.connect(leader);
    for (const node of nodes) {
      // The first follower may be cut from a faulty leader.
      const sharesFault = row.of !== undefined && (node === faulty || node === follower);
      await load.watch(ports.connect(node), "event");
      await load.watch(ports.connect(node, [node]), sharesFault ? null : "eventOneUrl");
      for (const ttlSeconds of [4, 10, 4, 10] as const) {
        await load.hold(ports.connect(node), ttlSeconds, rival);
        await stagger(700);
      }
    }
    const hasSteadyLoad = !row.burst && !row.uploadCount;
    const largeWriters = { leader: [leader], follower: [follower], all: nodes };
    for (const node of nodes) {
      load.writeSmall(ports.connect(node));
      load.read(ports.connect(node));
      if (hasSteadyLoad && largeWriters[row.onlyLargeWriter ?? "all"].includes(node)) {
        load.writeLarge(ports.connect(node), LARGE_BYTES_PER_SECOND / nodes.length);
      }
      await stagger(500);
    }
    await cluster.sleep(500);
    await stagger(1_000);
    row.fault(faulty, cluster);
    if (row.of !== undefined) avoidedFromMs = cluster.world.nowMs + (row.balancerLagMs ?? 0);
    if (row.uploadCount) load.upload(ports.connect(faulty), row.uploadCount);
    if (row.burst) {
      const { through, writerCount, valueBytes } = row.burst;
      const targets = largeWriters[through];
      for (let i = 0; i < writerCount; i++) {
        load.writeBurst(ports.connect(targets[i % targets.length]), valueBytes);
      }
    }
    await cluster.sleep(FAULT_MS);
    return { ...await load.finish(), elections: cluster.term - term, moves: ports.moveCount };
  });
}
