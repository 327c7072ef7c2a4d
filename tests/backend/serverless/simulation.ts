/**
 * The chaos checks of a Raft cluster, and the linearizability checker, against a shared log.
 *
 * Left out:
 * - Failovers that undo commits. The checkers require that every value read stays in the history,
 *   so `ordered_simulation.ts` has those.
 * - Automatic compaction beside the workloads, whose final checks replay the whole history. The
 *   busy store and `ordered_simulation.ts` compact.
 * - Large stores, and clocks beyond `clockSkewMs`, beside the workloads. The first would multiply a
 *   run's cost, and the second may expire a key early. Both have a variant of their own.
 * - A full database beside the workloads, which expect no refusal. The last variant has one.
 * - Clocks over 30 s apart, which a store takes for a clock that was set: see `lock_clocks.ts`.
 * - The workloads `openKv`, `rules` and `bulk`, and authentication. They add cost but no path
 *   through the log, and the contract suite runs those workloads on real databases.
 * - Faults of the instance that the checkers read from, and of the sleeper, which may serve a stale
 *   serializable read in an outage.
 * - The check for late expiry, on a read of 100 ms or more: its estimate of the database's clock
 *   may lag.
 */
import { assert } from "@std/assert";
import { type Prng, SeededPrng } from "../../../src/base/prng.ts";
import { connect } from "../../../src/client/mod.ts";
import { DatabaseUnavailableError } from "../../../src/backend/serverless/errors.ts";
import { SimulatedLink } from "../../../src/testing/simulated_link.ts";
import { chaos, historyOf } from "../../chaos/chaos.ts";
import { breakWires } from "../../chaos/faults.ts";
import { PROBED, probeFullStore, probeJobs } from "../../chaos/job_probes.ts";
import type { Environment, Findings } from "../../chaos/environment.ts";
import { BASIC_WORKLOADS, type Workload } from "../../chaos/workload_list.ts";
import { SEED } from "../../support/seed.ts";
import { outcomeOf, type Simulator } from "../../sweep/simulator.ts";
import { catchUpWithBusyStore } from "./busy_store.ts";
import { Deployment, type Instance, NEAR, OrderedDeployment } from "./deployment.ts";
import { outlastFullDatabase } from "./full_database.ts";
import { checkLeaseAge } from "./lease_age.ts";
import type { Fate } from "./network.ts";
import { attempt, Registers } from "./registers.ts";

const SKEW_MS = 500;
const SETTINGS = { snapshotBytes: 20 * 2_560, retainedRevisions: Infinity };
/** What the runs must exercise. */
const EXPECTED = [
  "writes",
  "register reads",
  "register writes",
  "watched revisions",
  "locks held",
  "expired leases",
  "lost responses",
  "resent calls",
  "reads after sleep",
  "delayed jobs enqueued",
  "deduplicated jobs enqueued",
  "transactional jobs enqueued",
  "jobs not retried",
  "tryLock acquired",
  "snapshotSaved",
  "snapshotLoaded",
];

/** What one run does. Every run has all kinds of fault. */
interface Plan {
  /** How long the faults last. */
  readonly durationMs: number;
  readonly workloads: readonly Workload[];
  /** Whether it also runs the scripted probes of jobs and of a full store. */
  readonly isProbed: boolean;
}

function faultyFate(prng: Prng, distanceMs: number, count: (what: string) => void): Fate {
  const oneWay = () => prng.chance(0.002) ? prng.next() * 6_000 : distanceMs * (0.5 + prng.next());
  const fate = { requestMs: oneWay(), responseMs: oneWay(), bytesPerMs: 12_500 };
  if (prng.chance(0.02)) {
    const lost = prng.chance(0.3) ? "request" : "response";
    count(`lost ${lost}s`);
    return { ...fate, lost };
  }
  if (!prng.chance(0.03)) return fate;
  count("resent calls");
  return { ...fate, resendMs: prng.next() * 400 };
}

async function simulate(
  deployment: Deployment,
  hasClock: boolean,
  { durationMs, workloads, isProbed }: Plan,
): Promise<Findings> {
  const { clock, world: { prng } } = deployment;
  const counted: string[] = [];
  const running: (Instance | null)[] = [null, null, null, null];
  const started: Instance[] = [];
  let isFaulty = true;
  const start = async (slot: number): Promise<void> => {
    const distanceMs = [1, 4, 4, 40][slot];
    try {
      running[slot] = await deployment.start({
        ...SETTINGS,
        // With a database clock, no instance's clock matters.
        aheadMs: (prng.next() - 0.5) * (hasClock ? 1e10 : SKEW_MS),
        fate: () => isFaulty ? faultyFate(prng, distanceMs, (what) => counted.push(what)) : NEAR,
      });
      started.push(running[slot]);
    } catch (error) {
      if (!(error instanceof DatabaseUnavailableError)) throw error;
      await start(slot);
    }
  };
  const [steady] = await Promise.all([deployment.start(SETTINGS), ...[0, 1, 2, 3].map(start)]);
  const links: SimulatedLink[] = [];
  const ground: Environment = {
    clock,
    prng,
    links,
    connect() {
      const own = running.map((_, slot) =>
        new SimulatedLink(clock, prng, () => running[slot]?.stack.sockets.connect() ?? null)
      );
      links.push(...own);
      return connect(own.map((link) => () => link.dial()), { clock, prng });
    },
  };
  const pick = () => running[prng.between(0, running.length)];

  const disturb = async (signal: AbortSignal) => {
    while (!signal.aborted) {
      await deployment.sleep(prng.next() * 4_000);
      const slot = prng.between(0, running.length);
      if (prng.chance(0.6)) running[slot]?.clock.pause(prng.next() * 6_000);
      else {
        running[slot]?.kill();
        running[slot] = null;
        counted.push("kills");
        await start(slot);
      }
    }
  };
  /** A lease that is not renewed lasts its TTL, and no longer than the skew allows. */
  const probeLeases = async (findings: Findings, signal: AbortSignal) => {
    for (let n = 0; !signal.aborted; n++) {
      await deployment.sleep(50);
      const requestedMs = clock.nowMs();
      const granting = pick()?.putFor(`leased/${n}`, 2).then(() => clock.nowMs());
      const grantedMs = granting && await attempt(ground, granting);
      for (let value: unknown = ""; grantedMs !== undefined && value !== null;) {
        await deployment.sleep(50);
        const readMs = clock.nowMs();
        value = await attempt(ground, (pick() ?? steady).get(`leased/${n}`));
        if (value === null && clock.nowMs() < requestedMs + 2_000) findings.report("expired early");
        if (value === null) findings.count("expired leases");
        const latestMs = grantedMs + 2_000 + (hasClock ? 100 : 2 * SKEW_MS + 5);
        // A slow response makes an instance underestimate the database's clock until its next read.
        const isFast = clock.nowMs() - readMs < 100;
        if (value === "leased" && readMs > latestMs && isFast) findings.report("expired late");
      }
    }
  };

  /** An instance without watchers sleeps between rare requests, and must then be up to date. */
  const probeSleeper = async (findings: Findings, signal: AbortSignal) => {
    const sleeper = await deployment.start(SETTINGS);
    started.push(sleeper);
    const options = { clock, prng, silenceTimeoutMs: Infinity };
    const client = connect(() => sleeper.stack.sockets.connect(), options);
    for (let n = 0; !signal.aborted; n++) {
      const isWritten = await attempt(ground, steady.put("sleeper", `${n}`)) !== undefined;
      await deployment.sleep(5_000 + prng.next() * 6_000);
      const serializable = prng.chance(0.5);
      const read = await attempt(ground, client.get("sleeper", { serializable }));
      if (read === undefined || !isWritten) continue;
      findings.count("reads after sleep");
      if (read?.text() !== `${n}`) findings.report("stale read after sleep");
    }
  };

  const registers = new Registers();
  const truth = connect(() => steady.stack.sockets.connect(), { clock, prng });
  const findings = await chaos(ground, {
    truth,
    workloads,
    async scenario(ground, findings) {
      const end = new AbortController();
      await Promise.all([
        breakWires(durationMs)(ground, findings).then(() => end.abort()),
        disturb(end.signal),
        isProbed && probeJobs(ground, truth, findings),
        probeLeases(findings, end.signal),
        probeSleeper(findings, end.signal),
        ...Array.from({ length: 6 }, () => registers.run(ground, pick, end.signal)),
      ]);
      isFaulty = false;
      await deployment.sleep(12_000);
    },
  });
  if (isProbed) await probeFullStore(ground, truth, findings);
  const written = await historyOf(truth, "register/", Infinity);
  registers.check(written.map(({ value }) => value), findings);
  await deployment.sleep(20_000);
  const all = [steady, ...running as Instance[], await deployment.start(SETTINGS)];
  const differ = (of: (it: Instance) => number) => new Set(all.map(of)).size > 1;
  // A read first expires a due lease, and that entry leaves the instances that read earlier behind.
  for (let reads = 0; reads === 0 || differ(({ log }) => log.status().appliedIndex); reads++) {
    assert(reads < 5, "the instances do not reach one index");
    await Promise.all(all.map(({ log }) => log.linearize()));
  }
  if (differ(({ log }) => log.machine.hash())) findings.report("hashes differ");
  for (const event of [steady, ...started].flatMap(({ events }) => events)) {
    findings.count(event.type);
    if (event.type === "failed") findings.report(`${event.error.stack}`);
  }
  for (const what of counted) findings.count(what);
  return findings;
}

/** One seed in this many is probed, starting with the first of the test suite. */
const PROBE_INTERVAL = 10;

/**
 * Six instances apply every write, so the workloads decide a run's cost. A "full" run has all of
 * them. A "sample" is shorter and has a random third, which lets a sweep try more sequences of
 * faults.
 */
type Form = "full" | "sample";

function planOf(form: Form, seed: number): Plan {
  const isProbed = (seed - SEED) % PROBE_INTERVAL === 0;
  if (form === "full") return { durationMs: 40_000, workloads: BASIC_WORKLOADS, isProbed };
  const prng = new SeededPrng(seed).fork("plan");
  // The mirror follows the keys of the first workload.
  const [keys, mirror, ...recipes] = BASIC_WORKLOADS;
  const workloads = [[keys, mirror], ...recipes].filter(() => prng.chance(1 / 3)).flat();
  // `chaos` ends with its workloads, so without any the final checks would run during the faults.
  if (workloads.length === 0) workloads.push(recipes[prng.between(0, recipes.length)]);
  return { durationMs: 25_000, workloads, isProbed };
}

/**
 * Instances whose clocks differ by more than `clockSkewMs`, a store that is slow to load, a full
 * database.
 */
const UNEQUAL_INSTANCES: Simulator = {
  requiredEvents: [],
  run: (seed) =>
    new Deployment(seed).run(async (it) => {
      const { prng } = it.world;
      const open = async (options) => (await it.open(options)).store;
      const differenceMs = prng.between(1_000, 30_000);
      await checkLeaseAge(it, differenceMs, () => open({ aheadMs: -prng.next() * differenceMs }));
      await catchUpWithBusyStore(
        it,
        (bytesPerMs) => open({ fate: () => ({ ...NEAR, bytesPerMs }) }),
      );
      await outlastFullDatabase(it, () => open({}));
      return { digest: `${it.world.eventCount} ${it.database.tip.entryId}`, events: [] };
    }),
};

/** The simulation on each kind of database. */
export function sharedLogs(form: Form): Record<string, Simulator> {
  const simulatorOf = (Kind: typeof Deployment, hasClock: boolean): Simulator => ({
    requiredEvents: [...EXPECTED, ...PROBED],
    async run(seed) {
      const plan = planOf(form, seed);
      const deployment = new Kind(seed, hasClock);
      deployment.database.announcesEntries = seed % 2 === 1;
      return outcomeOf(await deployment.run((it) => simulate(it, hasClock, plan)));
    },
  });
  return {
    "skewed instance clocks": simulatorOf(Deployment, false),
    "a database clock": simulatorOf(Deployment, true),
    "ordered appends": simulatorOf(OrderedDeployment, true),
    "slow links and wrong clocks": UNEQUAL_INSTANCES,
  };
}
