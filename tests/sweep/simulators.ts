/**
 * Every simulator of `deno task sweep`. Each loads on demand, so that a narrow sweep starts
 * quickly.
 */
import type { Simulator } from "./simulator.ts";

const raft = () => import("../simulator/raft_simulators.ts");

/** The simulators, by the name that `--only` takes. */
export const SIMULATORS: Readonly<Record<string, () => Promise<Simulator>>> = {
  "raft": async () => (await raft()).RAFT,
  "reconfigurations": async () =>
    (await import("../simulator/reconfigurations.ts")).RECONFIGURATIONS,
  "regions": async () => (await import("../simulator/regions/simulation.ts")).REGIONS,
  "faulty-member": async () =>
    (await import("../simulator/faulty_member/simulation.ts")).FAULTY_MEMBER,
  "read-replicas": async () => (await raft()).READ_REPLICAS,
  "endurance": async () => (await import("../simulator/endurance/simulation.ts")).ENDURANCE,
  "client-links": async () => (await import("../simulator/endurance/client_links.ts")).CLIENT_LINKS,
  "counters": async () => (await import("../simulator/counters.ts")).COUNTERS,
  "peers": async () => (await import("../host/embedded/simulation/peers_simulation.ts")).PEERS,
  "restore": async () =>
    (await import("../host/embedded/simulation/restore_simulation.ts")).RESTORE,
  "clients": async () => (await import("../chaos/simulated_environment.ts")).CLIENTS,
  "late-requests": async () => (await import("../chaos/simulated_environment.ts")).LATE_REQUESTS,
  "partitions": async () => (await import("../chaos/partition_simulation.ts")).PARTITION_OWNERS,
  "tabs": async () => (await import("../host/browser/simulation/simulation.ts")).TABS,
  "pages": async () => (await import("../simulator/pages/simulation.ts")).PAGES,
  "jobs": async () => {
    const jobs = await import("../extras/jobs/simulation/simulate.ts");
    return { run: jobs.simulateJobs, requiredEvents: jobs.REQUIRED_EVENTS };
  },
  "shared-log": async () =>
    oneOf((await import("../backend/serverless/simulation.ts")).sharedLogs("sample")),
  "lock-clocks": async () =>
    oneOf((await import("../backend/serverless/lock_clocks.ts")).LOCK_CLOCKS),
  "ordered-appends": async () =>
    (await import("../backend/serverless/ordered_simulation.ts")).ORDERED_APPENDS,
  "failovers": async () =>
    (await import("../backend/serverless/failovers/simulation.ts")).FAILOVERS,
  "paged": async () =>
    oneOf((await import("../backend/serverless/paged/simulation.ts")).PAGED_STORES),
  "bucket": async () => (await import("../extras/bucket/simulation.ts")).BUCKET,
  "properties": async () => (await import("./properties.ts")).PROPERTIES,
};

/** A simulator whose seed also selects one of several variants. */
function oneOf(byTitle: Readonly<Record<string, Simulator>>): Simulator {
  const variants = Object.values(byTitle);
  return {
    run: (seed) => variants[seed % variants.length].run(seed),
    requiredEvents: variants.flatMap(({ requiredEvents }) => requiredEvents),
  };
}
