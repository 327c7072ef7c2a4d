/**
 * The workload `partitions` in simulated time. Even seeds run it on a cluster whose members crash.
 * Odd seeds run it on serverless instances with skewed clocks, whose store is restored halfway.
 */
import { concatBytes } from "../../src/base/bytes.ts";
import { connect, snapshot } from "../../src/client/mod.ts";
import { restoreBackup } from "../../src/host/serverless/backup.ts";
import { SimulatedLink } from "../../src/testing/simulated_link.ts";
import { Deployment } from "../backend/serverless/deployment.ts";
import { MemoryDatabase } from "../backend/serverless/memory_database.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";
import { outcomeOf, type Simulator } from "../sweep/simulator.ts";
import { chaos } from "./chaos.ts";
import { Findings, sleep } from "./environment.ts";
import { breakWires } from "./faults.ts";
import { PARTITION_EVENTS, Partitions } from "./partitions.ts";
import { simulateChaos } from "./simulated_environment.ts";
import { PARTITIONS } from "./workload_list.ts";

const FAULTS_MS = 60_000;
/** How far each instance's wall clock is ahead. The differences exceed every TTL. */
const SKEWS_MS = [0, 90_000, -40_000];

/** Workers that share partitions. */
export const PARTITION_OWNERS: Simulator = {
  requiredEvents: [...PARTITION_EVENTS, "restores"],
  async run(seed) {
    if (seed % 2 === 1) return outcomeOf(await new Deployment(seed).run(onServerless));
    return outcomeOf(await simulateChaos(seed, FAULTS_MS, { workloads: [PARTITIONS] }));
  },
};

async function onServerless(deployment: Deployment): Promise<Findings> {
  const { clock } = deployment;
  const prng = deployment.world.prng.fork("partitions");
  const startInstances = () =>
    Promise.all(SKEWS_MS.map(async (aheadMs) => {
      const instance = await deployment.start({ aheadMs });
      return { instance, server: new MultiplexServer({ backend: instance.log }) };
    }));
  let instances = await startInstances();
  const killInstances = () => {
    for (const { instance, server } of instances.splice(0)) server.close(), instance.kill();
  };
  const links: SimulatedLink[] = [];
  const open = (faultyLinks: SimulatedLink[]) => {
    const own = SKEWS_MS.map((_, at) =>
      new SimulatedLink(clock, prng.fork("link"), () => instances[at]?.server.connect() ?? null)
    );
    faultyLinks.push(...own);
    return connect(own.map((link) => () => link.dial()), { clock, prng });
  };
  const env = { clock, prng, links, connect: () => open(links) };
  await using truth = open([]);
  const findings = new Findings();
  const partitions = new Partitions(env, truth, findings);

  const restore = async () => {
    await sleep(env, FAULTS_MS / 4);
    const backup = concatBytes(await Array.fromAsync(snapshot(truth)));
    await sleep(env, prng.next() * FAULTS_MS / 3);
    const database = new MemoryDatabase();
    partitions.restoredRevision = await restoreBackup(backup, { database, clock, prng });
    killInstances();
    Object.assign(deployment, { database });
    instances = await startInstances();
    findings.count("restores");
  };
  await chaos(env, {
    truth,
    findings,
    workloads: [{ ...PARTITIONS, prepare: () => partitions }],
    scenario: async () => void await Promise.all([breakWires(FAULTS_MS)(env, findings), restore()]),
  });
  return findings;
}
