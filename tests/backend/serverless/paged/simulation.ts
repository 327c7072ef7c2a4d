/**
 * A paged store with a tiny cache, under the faults of its storage, against a store in memory.
 * Every run ends with a crash, after which the store must open.
 *
 * Left out:
 * - Other instances, networks, failovers and differing clocks: a paged store has one owner, and
 *   local storage.
 * - Grants, revocations and expiry while the storage rejects writes. A paged store then hides the
 *   keys of a due lease without a revision, which its twin cannot follow.
 * - Leases with enough keys to be revoked over several revisions, which the twin does in one.
 * - Automatic compaction by count, which needs 15,000 revisions. The workload compacts instead.
 * - Recipes, counters and authentication. Their results hold times or random values, which differ
 *   in the twin. The contract suite runs the recipes on paged stores.
 * - The check that a write succeeds, while the storage rejects writes or after it has undone some,
 *   and the check that history stays, on full storage. The manual allows both.
 */
import { assert, assertEquals } from "@std/assert";
import { defragment, status } from "../../../../src/entries/serverless.ts";
import { PLATFORM_CLOCK } from "../../../../src/platform/clock.ts";
import { Findings } from "../../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../../sweep/simulator.ts";
import { Deployment } from "../deployment.ts";
import { SimHost } from "./sim_host.ts";
import { checkLostPage } from "./sim_lost_page.ts";
import { revisionOf, SimPair } from "./sim_pair.ts";
import { SimStorage } from "./sim_storage.ts";
import { keyOf, SimWorkload } from "./sim_workload.ts";

const CACHE_BYTES = 65_536;

/** One run: a filled store, its twin in memory, and the requests for both. */
interface Run {
  readonly deployment: Deployment;
  readonly storage: SimStorage;
  readonly host: SimHost;
  readonly pair: SimPair;
  readonly workload: SimWorkload;
  readonly prng: Deployment["world"]["prng"];
}

/** The simulation of each scenario, by title. */
export const PAGED_STORES: Record<string, Simulator> = {};

/** Adds a scenario to {@linkcode PAGED_STORES}. */
function addScenario(
  title: string,
  requiredEvents: string[],
  scenario: (run: Run) => Promise<void>,
  isPaged = true,
) {
  const run = async (seed: number) => {
    const findings = new Findings();
    using restore = new DisposableStack();
    restore.adopt(PLATFORM_CLOCK.nowMs, (nowMs) => PLATFORM_CLOCK.nowMs = nowMs);
    await new Deployment(seed).run(async (deployment) => {
      // The adapter retries its reserve by the real clock, which would make a seed unrepeatable.
      PLATFORM_CLOCK.nowMs = () => deployment.world.nowMs;
      const prng = deployment.world.prng.fork("paged");
      using storage = new SimStorage(prng);
      const policy = { isDefault: isPaged, converts: false, cacheBytes: CACHE_BYTES };
      const host = new SimHost(deployment.world, storage, findings, policy, {});
      const { store } = await deployment.open({ retainedRevisions: Infinity });
      const pair = new SimPair(host, store.client);
      const workload = new SimWorkload(pair, prng, (ms) => deployment.sleep(ms));
      await workload.fill();
      await scenario({ deployment, storage, host, pair, workload, prng });
      await recover(pair);
      assert(await workload.put(), "The store must accept writes again");
      host.kill();
    });
    return outcomeOf(findings);
  };
  PAGED_STORES[title] = { requiredEvents, run };
}

/** Crashes the store, which must then open with every write that it has acknowledged. */
async function recover(pair: SimPair): Promise<void> {
  pair.host.kill();
  await pair.compare();
}

/** Sends requests, and crashes the store at random statements, also while it opens. */
async function runWithCrashes({ storage, workload, prng }: Run, stepCount: number): Promise<void> {
  for (let step = 0; step < stepCount; step++) {
    if (prng.chance(0.2)) storage.statementsLeft = Math.floor(2 ** (9 * prng.next())) - 1;
    await workload.step();
  }
  storage.statementsLeft = Infinity;
}

addScenario(
  "across crashes",
  ["interrupted writes", "writes applied without a response", "snapshotSaved"],
  async (run) => {
    await runWithCrashes(run, 250);
    // Few random crashes fall between a commit and its response, so this one is placed there.
    await run.pair.retry((client) => defragment(client));
    run.storage.crashesAfterAppend = true;
    assertEquals(await run.workload.put(), false);
    assertEquals(run.host.failures, []);
  },
);

addScenario("at a row limit", ["rejected writes"], async (run) => {
  const { storage, pair, workload } = run;
  for (let round = 0; round < 4; round++) {
    await runWithCrashes(run, 15);
    // The next start has to replay a write that changes more pages than the cache holds.
    if (round % 2 === 0) await workload.deleteRange(1_000);
    storage.isAtRowLimit = pair.isImpaired = true;
    await runWithCrashes(run, 10);
    await recover(pair);
    storage.isAtRowLimit = pair.isImpaired = false;
    await workload.fill();
  }
});

addScenario("on full storage, and can shrink", ["rejected writes"], async (run) => {
  const { deployment, storage, pair, workload, prng } = run;
  await runWithCrashes(run, 20);
  storage.limitSpace(prng.next() * 500_000);
  pair.isImpaired = pair.mayDropHistory = true;
  for (let first = 2_000; await workload.putMany(first, 40); first += 40) {
    assert(first < 9_000, "The storage must fill up");
  }
  await runWithCrashes(run, 20);
  await recover(pair);
  // The store may reject a delete for its size, but some smaller one must succeed.
  for (let limit = 4_096;;) {
    const { kvs } = await pair.memory.range({ prefix: "key/" }, { limit, keysOnly: true });
    if (kvs.length === 0) break;
    const range = { from: "key/", to: `${new TextDecoder().decode(kvs.at(-1).key)}\0` };
    if (!await pair.write((client) => client.delete(range))) limit /= 4;
    assert(limit >= 1, "A full store rejects the delete of one key");
    await recover(pair);
    await pair.compact(await revisionOf(pair.memory));
    await pair.attempt((client) => defragment(client));
  }
  await deployment.sleep(5_000);
});

addScenario("after its host has undone writes", ["undone page writes"], async (run) => {
  const { deployment, storage, host, pair, workload } = run;
  for (let round = 0; round < 6; round++) {
    await runWithCrashes(run, 8);
    await workload.put();
    await deployment.sleep(1_000);
    await storage.undoing(async () => {
      const before = storage.writeCount;
      // A read writes the changed pages that it evicts from the cache.
      if (round % 2 === 0) await pair.read((client) => client.range({ prefix: "key/0" }));
      else await host.call((client) => client.put(keyOf(1), "undone"));
      if (round % 2 === 0 && storage.writeCount > before) host.findings.count("undone page writes");
    });
    // The store may stop now, but must not make the loss permanent.
    pair.isImpaired = true;
    await pair.attempt((client) => defragment(client));
    pair.isImpaired = false;
    await recover(pair);
  }
});

addScenario("apart from a lost page, and can be salvaged", ["lost keys"], async (run) => {
  const { deployment, storage, host, pair, workload, prng } = run;
  await runWithCrashes(run, 40);
  for (let round = 0; round < 6; round++) {
    // Most of the time, leave history to compact and no log to replay.
    await workload.putMany(prng.between(0, 1_400), 100);
    await pair.retry((client) => defragment(client));
    if (prng.chance(0.3)) await workload.putMany(prng.between(0, 1_400), 100);
    host.kill();
    const ids = storage.pageIds();
    await checkLostPage(deployment, pair, ids[prng.between(0, ids.length)]);
  }
});

addScenario("after a conversion that crashes", ["interrupted conversions"], async (run) => {
  const { storage, host, pair, prng } = run;
  await runWithCrashes(run, 40);
  const inMemory = host.policy;
  // A store that opens in memory deletes the pages of an unfinished conversion.
  const isConverted = () =>
    pair.retry((client) => status(client)).then(() => storage.pageIds().length > 0);
  for (let count = 1; !await isConverted(); count += prng.between(1, count + 2)) {
    host.kill();
    host.policy = { ...inMemory, converts: true };
    storage.statementsLeft = count;
    const { isAcknowledged } = await pair.attempt((client) => status(client));
    if (!isAcknowledged) host.findings.count("interrupted conversions");
    storage.statementsLeft = Infinity;
    host.policy = inMemory;
    if (prng.chance(0.3)) await recover(pair);
  }
  await pair.compare();
  await runWithCrashes(run, 40);
  assertEquals(host.failures, []);
}, false);
