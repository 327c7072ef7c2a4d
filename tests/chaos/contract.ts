/**
 * The contract suite. It starts a host once, runs every workload on it at the same time, and
 * injects one fault after another. After each fault the store must accept writes, reopen, restore
 * from its backup, and let every workload continue.
 */
import { pathToFileURL } from "node:url";
import { SeededPrng } from "../../src/base/prng.ts";
import type { ChangeListing, HashKv, KvorumClient } from "../../src/client/mod.ts";
import { PLATFORM_CLOCK as clock } from "../../src/platform/clock.ts";
import { LEVEL_BEFORE } from "../../src/base/level.ts";
import { bundleProgram } from "../support/bundle_program.ts";
import { canMount } from "../support/own_mounts.ts";
import { sleep } from "../support/sleep.ts";
import { IS_PACKED } from "../support/size.ts";
import { hasHistory } from "../upgrade/releases.ts";
import { Findings } from "./environment.ts";
import { ERASURES, type Fault, type FaultName, FAULTS, type Host, type Route } from "./host.ts";
import type { RunningHost, Stage } from "./host.ts";
import { JOURNALED } from "./journaled_range.ts";
import { checkTenants } from "./tenants.ts";

type Load = typeof import("./load.ts");

/** Long enough for a heavily loaded machine. */
const WAIT_MS_MAX = 60_000;
/** Only a hang makes a step last this long. */
const STEP_MS_MAX = 240_000;
/** The faults that may lose acknowledged writes, and so follow the workloads. */
const LOSSES: readonly FaultName[] = ["twoDisksLost", "promotedStandby"];
const COMPACTION_INTERVAL_MS = 1_500;
/** How long a release that is cut off waits for the store. */
const RELEASE_MS = 3_000;

/** Options of {@linkcode runContract}. */
export interface ContractOptions {
  readonly seed: number;
  /** How often each fault is injected. */
  readonly rounds: number;
  /** The faults to inject, if not all. */
  readonly faults?: readonly string[];
  /** The workloads to run besides `keys`, if not all. `tenants` follows the others. */
  readonly workloads?: readonly string[];
  /** Receives a line for each step. */
  readonly log: (line: string) => void;
}

/** Runs the suite on one host. An error or a hang counts as a violation. */
export async function runContract(host: Host, options: ContractOptions): Promise<Findings> {
  const load = await (IS_PACKED ? importPackedLoad() : import("./load.ts"));
  const faults = faultsOf(host, options);
  await using running = await host.start({
    withPreviousRelease: faults.includes("previousRelease"),
  });
  const run = new ContractRun(host, running, load, options);
  const { findings } = run;
  try {
    await Promise.race([run.perform(faults), run.hung]);
  } catch (error) {
    findings.report(error instanceof Error ? `${error.stack}` : `${error}`);
  }
  // A crash usually explains the rest, so it comes first.
  findings.violations.unshift(...running.takeProblems());
  return findings;
}

async function importPackedLoad(): Promise<Load> {
  const path = await Deno.makeTempFile({ suffix: ".js" });
  await Deno.writeTextFile(path, await bundleProgram(new URL("load.ts", import.meta.url)));
  return await import(pathToFileURL(path).href);
}

function faultsOf(host: Host, { faults, log }: ContractOptions): FaultName[] {
  const lacking: Partial<Record<FaultName, string>> = {
    ...!hasHistory && { previousRelease: "the repository's history" },
    ...!canMount && { storageFull: "mount namespaces" },
  };
  return (Object.keys(FAULTS) as FaultName[]).filter((name) => {
    if (typeof host.faults[name] !== "function" || faults?.includes(name) === false) return false;
    if (lacking[name] === undefined) return true;
    if (Deno.env.has("CI")) throw new Error(`The fault ${name} needs ${lacking[name]}`);
    log(`skipping ${name}, which needs ${lacking[name]}`);
    return false;
  });
}

class ContractRun {
  readonly findings = new Findings();
  readonly #hang = Promise.withResolvers<never>();
  /** Rejects if a step takes too long. */
  readonly hung = this.#hang.promise;
  readonly #host: Host;
  readonly #running: RunningHost;
  readonly #load: Load;
  readonly #options: ContractOptions;
  /** Counters that must grow after every fault. */
  readonly #laterProgress: string[] = [];
  readonly #stage: Stage;
  readonly #workloads: Load["WORKLOADS"];
  #startMs = clock.nowMs();
  #stepTimer: number | undefined;

  constructor(host: Host, running: RunningHost, load: Load, options: ContractOptions) {
    this.#host = host;
    this.#running = running;
    this.#load = load;
    this.#options = options;
    this.#workloads = load.WORKLOADS.filter(({ name }) =>
      host.omittedWorkloads?.[name] === undefined &&
      (name === "keys" || options.workloads?.includes(name) !== false)
    );
    const { kvorum } = load;
    const open = ({ endpoints, ...rest }: Route, deadlineMs: number) =>
      kvorum.connect(endpoints, { ...rest, deadlineMs });
    const prng = new SeededPrng(options.seed);
    const connect = () => open(running.route(), 10_000);
    this.#stage = {
      env: { clock, prng, links: running.links, connect },
      prng: prng.fork("faults"),
      findings: this.findings,
      kvorum,
      truth: open(running.directRoute(), WAIT_MS_MAX),
      until,
      untilWrites: () => this.#untilCounted(["writes"], 20),
    };
  }

  async perform(faults: readonly FaultName[]): Promise<void> {
    const { env, truth, findings } = this.#stage;
    const lastFaults = faults.filter((it) => ERASURES.includes(it) && !this.#host.survivesErasure);
    const scenario = async () => {
      this.#startMs = clock.nowMs();
      await this.#stage.untilWrites();
      await this.#awaitCounters();
      if (faults.includes("previousRelease")) await this.#survive("previousRelease");
      await this.#awaitJournal();
      for (let round = 0; round < this.#options.rounds; round++) {
        for (const name of faults) {
          if (name === "previousRelease") continue;
          if (!lastFaults.includes(name) && !LOSSES.includes(name)) await this.#survive(name);
        }
      }
      this.#step("final checks");
      const { level } = await this.#stage.kvorum.status(truth);
      if (level < LEVEL_BEFORE) findings.report(`the run ended at level ${level}`);
    };
    this.#step("starting the workloads");
    try {
      await this.#load.chaos(env, {
        truth,
        findings,
        workloads: this.#workloads,
        // The workloads' own checks usually say more than the error, so they still run.
        scenario: () => scenario().catch((error) => findings.report(error.stack)),
      });
      await this.#checkServersAgree();
      await this.#checkRevocation();
      if (faults.includes("twoDisksLost")) await this.#checkLostMajority();
      await this.#checkTenants();
      if (faults.includes("promotedStandby")) await this.#inject("promotedStandby");
      for (const name of lastFaults) {
        if (findings.violations.length === 0) await this.#checkErasure(name);
      }
    } finally {
      clearTimeout(this.#stepTimer);
    }
  }

  async #awaitCounters(): Promise<void> {
    if (!this.#workloads.some(({ name }) => name === "keys")) return;
    this.#step("starting the counters");
    this.#laterProgress.push("increments");
    await this.#untilCounted(this.#laterProgress, 1);
  }

  async #awaitJournal(): Promise<void> {
    if (!this.#workloads.some(({ name }) => name === "journal")) return;
    this.#step("turning on the journal");
    this.#laterProgress.push("journaled writes", "reverts");
    await this.#untilCounted(this.#laterProgress, 1);
  }

  /** The journal up to a revision, or null if the workload has not turned it on. */
  async #journalOf(client: KvorumClient, revision: number): Promise<ChangeListing | null> {
    if (!this.#laterProgress.includes("reverts")) return null;
    return await this.#stage.kvorum.listChanges(client, JOURNALED, { revision, limit: 0 });
  }

  /** Each journal evicts as it grows, so this compares the part that both still have. */
  #compareJournals(a: ChangeListing | null, b: ChangeListing | null, where: string): void {
    if (a === null || b === null) return;
    const since = Math.max(a.since, b.since);
    const [left, right] = [a, b].map(({ changes }) =>
      JSON.stringify(changes.filter(({ revision }) => revision > since))
    );
    if (left !== right) this.findings.report(`the journal differs ${where}: ${left} and ${right}`);
  }

  async #survive(name: FaultName): Promise<void> {
    const progress = [
      ...this.#workloads.flatMap(({ progress }) => progress),
      ...this.#laterProgress,
    ];
    this.#step(name);
    const healed = new AbortController();
    const compacting = this.#compactUntil(healed.signal);
    await (this.#host.faults[name] as Fault)(this.#running, this.#stage)
      .finally(() => healed.abort());
    await compacting;
    await this.#stage.untilWrites();
    this.#step("  reopening");
    await this.#running.reopen();
    await Promise.all([this.#checkBackup(), this.#untilCounted(progress, 1)]);
    const problems = this.#running.takeProblems();
    if (problems.length > 0) throw new Error(problems.join("\n"));
  }

  /**
   * Compacts during a fault, so that the clients, instances and replicas that it delays fall
   * behind.
   */
  async #compactUntil(healed: AbortSignal): Promise<void> {
    const { truth, kvorum, findings } = this.#stage;
    do {
      await sleep(COMPACTION_INTERVAL_MS / 2);
      await truth.compact(findings.recordedRevision()).then(
        () => findings.count("compactions"),
        (error) => {
          if (!(error instanceof kvorum.KvorumError)) throw error;
        },
      );
      if (!healed.aborted) await sleep(COMPACTION_INTERVAL_MS / 2);
    } while (!healed.aborted);
  }

  /**
   * Checks that a backup restores to the same HashKV, and that no restore repeats a revision
   * or frees a lock.
   */
  async #checkBackup(): Promise<void> {
    const { truth, kvorum, findings } = this.#stage;
    await until("a backup", async () => {
      using kv = await Deno.openKv(":memory:");
      try {
        const { revision } = await truth.put("backup", "");
        const original = await kvorum.hashKv(truth, revision);
        const backup = await new Response(kvorum.snapshot(truth)).bytes();
        const lost = await truth.put("backup", "");
        await kvorum.restoreStore(backup, { kv });
        await using copy = await kvorum.openStore({ kv, retainedRevisions: Infinity });
        const restored = await kvorum.hashKv(copy.client, revision);
        // The hash depends on compaction, which the store may have run in between.
        if (restored.compactRevision !== original.compactRevision) return false;
        if (restored.hash !== original.hash) {
          findings.report(`a backup has HashKV ${restored.hash}, and the store ${original.hash}`);
        }
        const journal = await this.#journalOf(truth, revision);
        this.#compareJournals(journal, await this.#journalOf(copy.client, revision), "in a backup");
        const first = await copy.client.put("backup", "");
        const held = await kvorum.tryLock(copy.client, "restored", { ttlSeconds: 600 }, () => {});
        if (held.isAcquired) findings.report("a restore has freed a lock whose holder may run");
        await kvorum.restoreStore(backup, { kv, name: "second" });
        await using secondCopy = await kvorum.openStore({ kv, name: "second" });
        const second = await secondCopy.client.put("backup", "");
        if (first.revision <= lost.revision || second.revision <= first.revision) {
          const revisions = [lost, first, second].map(({ revision }) => revision);
          findings.report(`two restores of a backup have issued the revisions ${revisions}`);
        }
      } catch (error) {
        // A client that has changed servers may find one that lacks the revision.
        if (error.retryable || error.code === "OUT_OF_RANGE") return false;
        throw error;
      }
      findings.count("backups restored");
      return true;
    });
  }

  /** Checks that all members or instances have the same HashKV. */
  async #checkServersAgree(): Promise<void> {
    const { truth, kvorum, findings } = this.#stage;
    const { revision } = await truth.put("end", "");
    const journal = await this.#journalOf(truth, revision);
    const results = await Promise.all(
      this.#running.directRoute().endpoints.map(async (url) => {
        await using client = kvorum.connect(url, { deadlineMs: WAIT_MS_MAX });
        await client.get("end");
        this.#compareJournals(journal, await this.#journalOf(client, revision), "on two servers");
        return await kvorum.hashKv(client, revision);
      }),
    );
    // The hash depends on compaction, which a store may run at any time.
    const differs = (a: HashKv, b: HashKv) =>
      a.compactRevision === b.compactRevision && a.hash !== b.hash;
    if (results.some((result) => differs(result, results[0]))) {
      findings.report(`the servers differ: ${JSON.stringify(results)}`);
    }
  }

  /** A holder that is revoked during an outage must not report that it held its lock. */
  async #checkRevocation(): Promise<void> {
    const { truth, kvorum, findings } = this.#stage;
    const { links } = this.#running;
    this.#step("a revocation during an outage");
    const { endpoints, ...rest } = this.#running.route();
    await using client = kvorum.connect(endpoints, { ...rest, deadlineMs: RELEASE_MS });
    let isRevoked = false;
    const runRevoked = async ({ key }) => {
      await truth.leases.revoke((await truth.get(key)).lease);
      isRevoked = true;
      for (const link of links) link.trouble = "refuse", link.cut();
    };
    await until("a revoked lock", async () => {
      await kvorum.lock(client, "revoked", runRevoked).then(
        () => findings.report("a lock resolved although it was revoked"),
        (error) => {
          if (!(error instanceof kvorum.KvorumError)) throw error;
        },
      );
      return isRevoked;
    });
    for (const link of links) link.trouble = null;
  }

  /** The pages of a browser host cannot log in, so it is left out. */
  async #checkTenants(): Promise<void> {
    const isBrowser = "backAndForward" in this.#host.faults;
    if (isBrowser || this.#options.workloads?.includes("tenants") === false) return;
    this.#step("tenants");
    await checkTenants(this.#stage, this.#running.directRoute().endpoints);
    const problems = this.#running.takeProblems().filter((it) => !it.includes("root/runaway"));
    for (const problem of problems) this.findings.report(problem);
  }

  /** The recovery starts a new cluster, which ends every watch, so it follows the workloads. */
  async #checkLostMajority(): Promise<void> {
    const { truth, kvorum, findings } = this.#stage;
    this.#step("twoDisksLost");
    const { revision } = await truth.put("before the loss", "");
    const before = await kvorum.hashKv(truth, revision);
    await (this.#host.faults.twoDisksLost as Fault)(this.#running, this.#stage);
    await this.#checkServersAgree();
    const after = await kvorum.hashKv(truth, revision);
    if (after.hash !== before.hash) findings.report("the recovered cluster has other data");
    // The lost members may have acknowledged later writes, whose fencing tokens must not return.
    const next = await truth.range("before the loss");
    if (next.revision < revision + 1e9) findings.report("the recovered cluster reuses revisions");
    const held = await kvorum.tryLock(truth, "forced", { ttlSeconds: 600 }, () => {});
    if (held.isAcquired) findings.report("the recovery has freed a lock whose holder may run");
  }

  /**
   * Erases the only copy under running instances. They must not acknowledge a write that is lost.
   */
  async #checkErasure(name: FaultName): Promise<void> {
    const { env, kvorum, findings } = this.#stage;
    this.#step(name);
    const clients = Array.from({ length: 4 }, () => env.connect());
    await Promise.all(
      clients.map((client) => client.put("before", "", { deadlineMs: WAIT_MS_MAX })),
    );
    await (this.#host.faults[name] as Fault)(this.#running, this.#stage);
    const acknowledged: string[] = [];
    await Promise.all(clients.map(async (client, i) => {
      try {
        await client.put(`after/${i}`, "", { deadlineMs: 2_000 });
        acknowledged.push(`after/${i}`);
      } catch (error) {
        if (!(error instanceof kvorum.KvorumError)) throw error;
      }
      await client.close();
    }));
    await this.#running.reopen();
    // The instances were right to stop.
    this.#running.takeProblems();
    await using client = env.connect();
    const { kvs } = await client.range({ prefix: "after/" }, { deadlineMs: WAIT_MS_MAX });
    const lost = acknowledged.filter((key) => !kvs.some(({ name }) => name === key));
    if (lost.length > 0) findings.report(`acknowledged after the erasure, and lost: ${lost}`);
  }

  async #inject(name: FaultName): Promise<void> {
    this.#step(name);
    await (this.#host.faults[name] as Fault)(this.#running, this.#stage);
  }

  async #untilCounted(counters: readonly string[], more: number): Promise<void> {
    const countOf = (what: string) => this.findings.counts.get(what) ?? 0;
    const targets = counters.map((what) => [what, countOf(what) + more] as const);
    for (const [what, target] of targets) {
      await until(`more ${what}`, () => countOf(what) >= target);
    }
  }

  /** Logs a step with the time that counterexamples use too. */
  #step(name: string): void {
    this.#options.log(`${((clock.nowMs() - this.#startMs) / 1_000).toFixed(1)} s: ${name}`);
    clearTimeout(this.#stepTimer);
    const hang = () => this.#hang.reject(new Error(`The step "${name.trim()}" hangs`));
    this.#stepTimer = setTimeout(hang, STEP_MS_MAX);
  }
}

async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = clock.nowMs() + WAIT_MS_MAX;
  while (!await condition()) {
    if (clock.nowMs() > endMs) throw new Error(`Timed out waiting for ${what}`);
    await sleep(50);
  }
}
