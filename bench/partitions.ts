/**
 * The time and the requests until every partition has an owner again after a join, a drain and a
 * kill, beside a baseline with one lock for each partition (`support/partition_baseline.ts`).
 *
 * deno task bench partitions [--sizes 256x3,2560x30] [--rounds N]
 *
 * A size is partitions by workers. The cluster has three durable members. All workers run in this
 * process, each with its own connection, a TTL of 10 s, and a function that ends as soon as its
 * signal aborts. A kill closes a worker's connection and leaves its lease. Both sides use the
 * installed package, and take turns in each round.
 *
 * A change is measured up to the last start of a function, once all partitions are owned and none
 * has started for two seconds. Requests are the calls and watches of all workers in that time,
 * including renewals.
 */
import { once } from "node:events";
import type * as kvorum from "../mod.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag, integerFlag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { importInstalled } from "./support/installed_library.ts";
import { median } from "./support/median.ts";
import { MeteredCluster } from "./support/metered_cluster.ts";
import { type OwnPartitions, ownWithLocks } from "./support/partition_baseline.ts";
import { compared } from "./support/ratios.ts";

const { ownPartitions } = await importInstalled<typeof kvorum>("@kvorum/kvorum");
const TTL_SECONDS = 10;
const QUIET_MS = 2_000;
const CHANGES = ["join", "drain", "kill"] as const;

interface Worker {
  readonly client: kvorum.KvorumClient;
  readonly stop: AbortController;
  readonly done: Promise<void>;
}

interface Cost {
  readonly ms: number;
  readonly requests: number;
  readonly moves: number;
}

type Result = Record<typeof CHANGES[number], Cost> & { idleRequests: number; shares: string };

await using cluster = await new MeteredCluster(3).start();
let groupCount = 0;

async function measure(own: OwnPartitions, count: number, workerCount: number): Promise<Result> {
  const name = `group-${++groupCount}`;
  const clients = await Array.fromAsync({ length: workerCount + 1 }, () => cluster.connect());
  const workers: Worker[] = [];
  const owners = new Map<number, Worker>();
  const totals = (moves: number): Cost => ({
    ms: performance.now(),
    requests: cluster.requestCount,
    moves,
  });
  let lastStart = totals(0);

  const join = () => {
    const [client, stop] = [clients.pop()!, new AbortController()];
    const value = `worker-${clients.length}`;
    const options = { count, value, ttlSeconds: TTL_SECONDS, signal: stop.signal };
    const done = own(client, name, options, async ({ partition, signal }) => {
      owners.set(partition, worker);
      lastStart = totals(lastStart.moves + 1);
      if (!signal.aborted) await once(signal, "abort");
      owners.delete(partition);
    });
    const worker: Worker = { client, stop, done };
    workers.push(worker);
  };
  const drain = ({ client, stop, done }: Worker) => (stop.abort(), done.then(() => client.close()));
  const kill = ({ client, done }: Worker) => Promise.all([client.transport.close(), done]);
  const costOf = async (change: () => unknown): Promise<Cost> => {
    const before = totals(lastStart.moves);
    await change();
    const isSettled = () =>
      lastStart.moves > before.moves && owners.size === count &&
      performance.now() - lastStart.ms > QUIET_MS;
    while (!isSettled()) await sleep(100);
    const { ms, requests, moves } = lastStart;
    return {
      ms: ms - before.ms,
      requests: requests - before.requests,
      moves: moves - before.moves,
    };
  };

  await costOf(() => Array.from({ length: workerCount }, join));
  const shares = [...Map.groupBy(owners.values(), (it) => it).values()].map(({ length }) => length);
  const idleFrom = cluster.requestCount;
  await sleep(1_000 * TTL_SECONDS);
  const result = {
    idleRequests: cluster.requestCount - idleFrom,
    shares: `${Math.min(...shares)} to ${Math.max(...shares)}`,
    join: await costOf(join),
    drain: await costOf(() => drain(workers.shift()!)),
    kill: await costOf(() => kill(workers.shift()!)),
  };
  await Promise.all(workers.map(drain));
  return result;
}

for (const size of flag("sizes", "256x3,2560x30").split(",")) {
  const [count, workerCount] = size.split("x").map(Number);
  const sides: Result[][] = [[], []];
  for (let round = 0; round < integerFlag("rounds", 3); round++) {
    sides[0].push(await measure(ownPartitions, count, workerCount));
    sides[1].push(await measure(ownWithLocks, count, workerCount));
  }
  const medians = (figure: (result: Result) => number) =>
    sides.map((results) => median(results.map(figure))).join(" / ");
  say(`${count} partitions and ${workerCount} workers, ownPartitions / baseline`);
  say(`  shares: ${sides.map(([{ shares }]) => shares).join(" / ")}`);
  say(`  idle for ${TTL_SECONDS} s: ${medians((it) => it.idleRequests)} requests`);
  for (const change of CHANGES) {
    const [ours, baseline] = sides.map((results) => results.map((it) => it[change].ms));
    say(
      `  ${change}: ${medians((it) => it[change].requests)} requests, ` +
        `${medians((it) => it[change].moves)} moves, ms ${compared(ours, baseline)}`,
    );
  }
}
