/** The workloads. One that is listed here runs on every host, under every fault. */
import { CompactedError, HistoryChangedError, type KvorumClient } from "@kvorum/kvorum";
import { reportsFailovers } from "../../src/client/watch/watch_history.ts";
import { GUARANTEES } from "../../src/server/verify/guarantees.ts";
import { Verification } from "../../src/server/verify/verification.ts";
import { Bulk } from "./bulk.ts";
import { Callers, NAMES } from "./callers.ts";
import type { Environment, Findings, Seen } from "./environment.ts";
import { Jobs } from "./jobs.ts";
import { Journaled } from "./journaled.ts";
import { KvAccounts } from "./kv_accounts.ts";
import { Mirror } from "./mirror.ts";
import { Partitions } from "./partitions.ts";
import { Reminders } from "./reminders.ts";
import { RuleChanges } from "./rule_changes.ts";
import { Workloads } from "./workloads.ts";
import { WriteOrder } from "./write_order.ts";

/** What a workload runs with. */
export interface Setting {
  readonly env: Environment;
  /** A client whose links never fail. */
  readonly truth: KvorumClient;
  readonly findings: Findings;
}

/** One run of a workload. */
export interface WorkloadRun {
  /** Works until the signal aborts. Calls may fail with any `KvorumError` until then. */
  readonly run: (signal: AbortSignal) => Promise<unknown>;
  /** Checks the final state, after all workloads have stopped and all faults have ended. */
  readonly check?: () => Promise<void>;
}

/** The definition of a workload. */
export interface Workload {
  readonly name: string;
  /** What it checks, for the manual. */
  readonly guarantees: readonly string[];
  /** Counters of `Findings` that must grow again after every fault. */
  readonly progress: readonly string[];
  prepare(setting: Setting): WorkloadRun | Promise<WorkloadRun>;
}

/** A workload whose processes share one object, which keeps what they did. */
interface Shared {
  prepare?(truth: KvorumClient): Promise<void>;
  run(name: string, env: Environment, findings: Findings, signal: AbortSignal): Promise<void>;
  check(truth: KvorumClient, env: Environment, findings: Findings): Promise<void>;
}

const VERIFIED = "verified/";
const CATCH_UP_MS = 60_000;

/** The workloads that simulations run too. */
export const BASIC_WORKLOADS: readonly Workload[] = [
  {
    name: "keys",
    guarantees: Object.values(GUARANTEES).map(({ title }) => title),
    progress: ["writes", "watched revisions", "locks held", "elections won", "expired keys"],
    prepare: prepareVerification,
  },
  {
    name: "mirror",
    guarantees: ["`watchState` converges to the store's contents, even after compaction"],
    progress: ["mirror updates"],
    prepare: ({ env, truth, findings }) => new Mirror(`${VERIFIED}register/`, env, truth, findings),
  },
  {
    name: "schedules",
    guarantees: [
      "A semaphore admits no more holders than it has permits",
      "A schedule skips no run, and completes none twice",
    ],
    progress: ["calls inside a permit", "scheduled runs"],
    prepare: prepareCallers,
  },
  {
    name: "priorities",
    guarantees: ["A rate limit is not exceeded", "`transact` loses no update"],
    progress: ["priority jobs done", "permits", "transactions"],
    prepare: inProcesses(2, "workload", () => new Workloads()),
  },
  {
    name: "jobs",
    guarantees: ["No job is lost, runs early, or runs in two workers at once"],
    progress: [],
    prepare: inProcesses(2, "jobs", () => new Jobs()),
  },
  {
    name: "reminders",
    guarantees: ["A cancelled job does not run, and a rescheduled one waits for its new time"],
    progress: [],
    prepare: inProcesses(2, "reminders", () => new Reminders()),
  },
];

/**
 * Only simulations run it. On some real hosts, the workloads' clients share the client of a tab or
 * an object, so the fault `silence` checks these guarantees with clients of its own.
 */
export const WRITE_ORDER: Workload = {
  name: "order",
  guarantees: [],
  progress: [],
  prepare: inProcesses(2, "order", () => new WriteOrder()),
};

/** It has a simulator of its own, in `partition_simulation.ts`. */
export const PARTITIONS: Workload = {
  name: "partitions",
  guarantees: ["A partition has one owner, tokens rise, and the load evens out when faults end"],
  progress: ["checkpoints"],
  prepare: ({ env, truth, findings }) => new Partitions(env, truth, findings),
};

/** Every workload of the contract. */
export const WORKLOADS: readonly Workload[] = [
  ...BASIC_WORKLOADS,
  PARTITIONS,
  {
    name: "openKv",
    guarantees: ["An atomic operation of `openKv` is applied whole and once"],
    progress: ["transfers"],
    prepare: inProcesses(2, "accounts", () => new KvAccounts()),
  },
  {
    name: "rules",
    guarantees: ["A changed schedule does not apply its new rule to times before the change"],
    progress: ["rules changed"],
    prepare: inProcesses(1, "rules", () => new RuleChanges()),
  },
  {
    name: "journal",
    guarantees: [
      "A journal has every change since the revision that it names, on every server and in a backup",
      "`revert` restores a whole earlier state, in one revision",
    ],
    progress: [],
    prepare: inProcesses(2, "journal", () => new Journaled()),
  },
  {
    name: "bulk",
    guarantees: ["Large values stay intact; when many keys are deleted or expire, none remains"],
    progress: ["bulk rounds"],
    prepare: inProcesses(1, "bulk", () => new Bulk()),
  },
];

function inProcesses(count: number, name: string, create: () => Shared): Workload["prepare"] {
  return async ({ env, truth, findings }) => {
    const shared = create();
    await shared.prepare?.(truth);
    const names = Array.from({ length: count }, (_, i) => `${name} ${i + 1}`);
    return {
      run: (signal) => Promise.all(names.map((it) => shared.run(it, env, findings, signal))),
      check: () => shared.check(truth, env, findings),
    };
  };
}

/** The workloads and the checker of `kvorum verify`. The model comes from `truth`. */
async function prepareVerification({ env, truth, findings }: Setting): Promise<WorkloadRun> {
  const clients = Array.from({ length: 4 }, () => env.connect());
  const verification = new Verification({
    clients: [truth, ...clients],
    prefix: VERIFIED,
    requestsPerSecond: 100,
    prng: env.prng.fork("verification"),
    onProgress: (what) => findings.count(what),
    onFailure: (error) => findings.countFailure(error),
  });
  await verification.prepare();
  findings.recordedRevision = () => verification.modelRevision;
  return {
    async run(signal) {
      const results = await verification.run(signal, CATCH_UP_MS)
        .finally(() => Promise.all(clients.map((client) => client.close())));
      for (const { counterexample } of results) {
        if (counterexample === null) continue;
        findings.report([counterexample.summary, ...counterexample.evidence].join("\n    "));
      }
      const isCutShort = results.some(({ name, verdict, checked }) =>
        verdict === "inconclusive" && checked >= GUARANTEES[name].checksMin
      );
      if (isCutShort) {
        findings.report("a watch lags or a key has not expired, a minute after the last fault");
      }
    },
  };
}

function prepareCallers({ env, truth, findings }: Setting): WorkloadRun {
  const callers = new Callers();
  const ended: Seen[] = [];
  const recordEndedRuns = async (signal: AbortSignal) => {
    while (!signal.aborted) {
      const watch = truth.watch(NAMES.job, { signal });
      try {
        for await (const { revision, events } of watch) {
          ended.push({ key: NAMES.job, value: events[0].kv.text(), revision });
        }
      } catch (error) {
        const mayFailOver = reportsFailovers(watch.source?.members ?? []);
        const mustRestart = error instanceof CompactedError ||
          mayFailOver && error instanceof HistoryChangedError;
        if (!signal.aborted && !mustRestart) throw error;
      }
    }
  };
  return {
    run: (signal) =>
      Promise.all([
        recordEndedRuns(signal),
        ...[1, 2].map((i) => callers.run(`caller ${i}`, env, findings, signal)),
      ]),
    check: () => callers.check(truth, ended, findings),
  };
}
