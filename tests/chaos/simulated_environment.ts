/**
 * The contract's workloads in simulated time, with faults on the clients' connections.
 *
 * Left out:
 * - Partitions between members, disk faults, membership changes, and, except for a burst, two
 *   members down at once: the subject is the client. The Raft simulator has them.
 * - Clock drift: the workloads compare the times of leases and schedules on one clock.
 * - Compaction and a quota: the final checks read the whole history. `probeFullStore` runs after
 *   them.
 * - A tiny identity table: it forgets writes, which are then applied twice when a client resends
 *   them.
 * - Reordered peer messages that carry one entry each: members then replicate fewer entries than
 *   the workloads write, and every write times out. Real links keep their order. The Raft simulator
 *   has both.
 * - Users, HTTP and the search for the leader: the Raft simulator's programs have them.
 * - The workloads outside `BASIC_WORKLOADS`: they are too heavy for many seeds, and run on every
 *   real host. `partition_simulation.ts` adds its own workload.
 */
import { MultiplexServer } from "../support/multiplex_server.ts";
import { KvorumClient } from "../../src/client/client.ts";
import { ConnectionStatus } from "../../src/client/transport/connection_status.ts";
import { Endpoints } from "../../src/client/transport/endpoints.ts";
import { MultiplexTransport } from "../../src/client/transport/multiplex_transport.ts";
import type { Channel } from "../../src/net/channel/channel.ts";
import { NO_OVERRIDES, optionsOf } from "../simulator/overrides.ts";
import { SimClock } from "../../src/testing/simulator/sim_clock.ts";
import { CheckedCluster } from "../simulator/cluster/checked_cluster.ts";
import type { CheckedNode } from "../simulator/cluster/checked_node.ts";
import { Verdict } from "../simulator/verdict.ts";
import { World } from "../../src/testing/simulator/world.ts";
import { SimulatedLink } from "../../src/testing/simulated_link.ts";
import { outcomeOf, type Simulator } from "../sweep/simulator.ts";
import { burst } from "./burst.ts";
import { type Environment, Findings } from "./environment.ts";
import { chaos } from "./chaos.ts";
import { breakWires } from "./faults.ts";
import { PROBED, probeFullStore, probeJobs } from "./job_probes.ts";
import { stallConnections, StallingChannel } from "./late_requests.ts";
import { BASIC_WORKLOADS, type Workload, WRITE_ORDER } from "./workload_list.ts";
import { ORDER_EVENTS } from "./write_order.ts";

const TIMEOUTS = { connectTimeoutMs: 3_000, silenceTimeoutMs: 3_000 };
const MEMBERS = 3;
/** The mean time between member crashes, and the mean downtime. */
const UP_MS = 12_000;
const DOWN_MS = 3_000;
/**
 * In one of this many runs, the first crash takes a majority down while a burst of writes waits at
 * the last member. The outage outlasts a member's timeout, so that the client has to retry them.
 */
const BURST_EVERY = 4;
const OUTAGE_MS = 9_000;

/** The workloads of a run, and whether it also probes job queues and a full store. */
interface Mix {
  readonly workloads: readonly Workload[];
  readonly hasProbes?: boolean;
  readonly hasBursts?: boolean;
}

const EVERYTHING: Mix = { workloads: [...BASIC_WORKLOADS, WRITE_ORDER], hasProbes: true };

/** Each workload alone, except that `mirror` follows what `keys` writes. */
const SHORT_MIXES: readonly Mix[] = EVERYTHING.workloads.map((workload) => ({
  workloads: workload.name === "mirror" ? [BASIC_WORKLOADS[0], workload] : [workload],
}));

/** One seed in this many runs everything for a minute, which costs as much as all the others. */
const LONG_RUN_EVERY = 25;

/** Clients and their recipes. Most seeds run one workload, with 15 s of faults. */
export const CLIENTS: Simulator = {
  requiredEvents: PROBED,
  async run(seed) {
    if (seed % LONG_RUN_EVERY === 0) return outcomeOf(await simulateChaos(seed, 60_000));
    return outcomeOf(await simulateChaos(seed, 15_000, SHORT_MIXES[seed % SHORT_MIXES.length]));
  },
};

/** The order of writes, and bursts. The few connections stall often, and a seed is short. */
export const LATE_REQUESTS: Simulator = {
  requiredEvents: [...ORDER_EVENTS, "connections that delivered after their end", "bursts"],
  run: async (seed) =>
    outcomeOf(await simulateChaos(seed, 30_000, { workloads: [WRITE_ORDER], hasBursts: true })),
};

/** Runs chaos in simulated time against three members, which crash at random. */
export async function simulateChaos(
  seed: number,
  durationMs: number,
  { workloads, hasProbes = false, hasBursts = false }: Mix = EVERYTHING,
): Promise<Findings> {
  const world = new World(seed);
  const verdict = new Verdict(world, false);
  const drawn = optionsOf(seed, NO_OVERRIDES);
  const { identityBounds: _tiny, ...bounds } = drawn.bounds;
  const isOrdered = drawn.network.isOrdered || drawn.timing.appendBytesMax === 1;
  const isBurstRun = hasBursts && seed % BURST_EVERY === 0;
  // After a majority has restarted, the lease clock may lag. Its check looks for crashes here.
  const crash = { gapMs: UP_MS, durationMs: OUTAGE_MS };
  const options = {
    ...drawn,
    faults: { ...drawn.faults, ...isBurstRun && { crash } },
    network: { ...drawn.network, isOrdered },
    bounds,
    memberCount: MEMBERS,
    clockDrift: 0,
    hasMaintenance: false,
    quotaBytes: 0,
  };
  const cluster = new CheckedCluster(world, options, verdict);
  const clock = new SimClock(world, 1);
  clock.release();
  const prng = world.prng.fork("chaos");
  const servers = new Map<CheckedNode, { server: MultiplexServer; generation: number }>();
  const links: SimulatedLink[] = [];
  const connections = new Set<StallingChannel>();

  /** Connects to the node's current process. */
  const reach = (node: CheckedNode): Channel | null => {
    const { member, generation } = node;
    if (member === null || !node.isUp) return null;
    let entry = servers.get(node);
    if (entry?.generation !== generation) {
      const server = new MultiplexServer({ backend: member });
      entry = { server, generation };
      servers.set(node, entry);
      node.onEnd.add(() => server.close());
    }
    return entry.server.connect();
  };
  const connect = (isReliable: boolean, nodes = cluster.nodes): KvorumClient => {
    const mine = nodes.map((node) =>
      new SimulatedLink(clock, prng.fork("link"), () => {
        const server = reach(node);
        return server === null || isReliable ? server : new StallingChannel(server, connections);
      })
    );
    if (!isReliable) links.push(...mine);
    const transport = new MultiplexTransport({
      endpoints: new Endpoints(
        mine.map((link) => () => link.dial()),
        prng,
        new ConnectionStatus(clock),
      ),
      clock,
      ...TIMEOUTS,
      leaderSearch: null,
      client: BigInt(prng.between(1, 2 ** 50)),
      login: null,
    });
    return new KvorumClient(transport, { clock, prng, deadlineMs: 10_000 });
  };

  const env: Environment = { clock, prng, links, connect: () => connect(false) };
  const truth = connect(true);
  const crashes = prng.fork("crashes");
  const findings = new Findings();
  let burstEnded: Promise<void> | null = null;
  let isOver = false;
  const crashNext = (): void => {
    clock.after(crashes.next() * 2 * UP_MS, () => {
      const up = cluster.upNodes();
      if (isOver || up.length < MEMBERS) return isOver ? undefined : crashNext();
      const chosen = up[crashes.between(0, up.length)];
      const hasBurst = isBurstRun && burstEnded === null;
      const down = hasBurst ? up.filter((node) => node !== chosen) : [chosen];
      if (hasBurst) burstEnded = burst(connect(true, [chosen]), findings);
      for (const node of down) node.crash(crashes.chance(0.5) ? "power" : "process");
      clock.after(hasBurst ? OUTAGE_MS : crashes.next() * 2 * DOWN_MS, () => {
        for (const node of down) node.start();
        crashNext();
      });
    });
  };
  crashNext();

  let isFinished = false;
  let failure: unknown = null;
  const run = async (): Promise<void> => {
    await chaos(env, {
      truth,
      findings,
      workloads,
      async scenario(env, findings) {
        await Promise.all([
          breakWires(durationMs)(env, findings),
          stallConnections(connections, durationMs)(env, findings),
          hasProbes && probeJobs(env, truth, findings),
        ]);
      },
    });
    await burstEnded;
    if (hasProbes) await probeFullStore(env, truth, findings);
    // A workload's check may leave a session, whose release would hang once the clock has stopped.
    await truth.close();
  };
  run().then(() => isFinished = true, (error) => failure = error);
  const isDone = () => isFinished || failure !== null || verdict.violation !== null;
  await world.runUntil(durationMs, isDone);
  isOver = true;
  await world.runUntil(durationMs + 180_000, isDone);
  if (failure !== null) throw failure;
  if (verdict.violation !== null) {
    throw new Error(`${verdict.violation.rule}: ${verdict.violation.text}`);
  }
  if (!isFinished) throw new Error("The run did not come to its end within three minutes");
  for (const node of cluster.nodes) node.crash("process");
  return findings;
}
