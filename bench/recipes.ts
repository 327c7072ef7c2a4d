/**
 * Throughput and cost of the recipes at a usual size and ten times that, on one durable member. Needs
 * Linux. Job workers have their own benchmark, `jobs`.
 *
 * deno task bench recipes [--calls N] [--rounds N]
 */
import * as kvorum from "../mod.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { type Cost, formatCost, inParallel, medianCost, stopwatch } from "./support/cost.ts";
import { MeteredCluster } from "./support/metered_cluster.ts";

const calls = Number(flag("calls", "1000"));
const rounds = Number(flag("rounds", "3"));

/** One call of each recipe. All callers compete for the same name. */
const CALLS: Record<string, (client: kvorum.KvorumClient, name: string) => Promise<unknown>> = {
  "Queue.enqueue": (client, name) => new kvorum.Queue(client, name).enqueue("job"),
  "PriorityQueue.enqueue": (client, name) =>
    new kvorum.PriorityQueue(client, name).enqueue("job", 1),
  "transact": (client, name) =>
    kvorum.transact(client, async (memory) => {
      memory.put(name, `${Number((await memory.get(name))?.text() ?? 0) + 1}`);
    }),
  "lock": (client, name) => kvorum.lock(client, name, () => {}),
  "semaphore": (client, name) => kvorum.semaphore(client, name, { permits: 5 }, () => {}),
  "rateLimit": (client, name) =>
    kvorum.rateLimit(client, name, { count: calls / 2, perSeconds: 60 }),
  "put with ttlSeconds": (client, name) => client.put(name, "value", { ttlSeconds: 3_600 }),
};

/** The cost of each call, then of a schedule's run and a cached read, from this many clients. */
async function kvorumCalls(callers: number): Promise<Cost[]> {
  await using server = await new MeteredCluster(1).start();
  const clients = await Promise.all(Array.from({ length: callers }, () => server.connect()));
  const costs: Cost[] = [];
  for (const [name, call] of Object.entries(CALLS)) {
    const end = stopwatch(server.meter);
    await inParallel(calls, callers, (caller) => call(clients[caller], name));
    costs.push(end(calls));
  }
  let runs = 0;
  const scheduled = stopwatch(server.meter);
  const options = { everySeconds: 0.1, signal: AbortSignal.timeout(3_000) };
  await Promise.all(
    clients.map((client, i) => kvorum.schedule(client, `s${i}`, options, () => void runs++)),
  );
  costs.push(scheduled(runs));
  const caches = clients.map((client) => kvorum.leasing(client, "leasing/"));
  const read = stopwatch(server.meter);
  await Promise.all(
    caches.map((cache) => inParallel(10 * calls / callers, 1, () => cache.get("setting"))),
  );
  costs.push(read(10 * calls));
  await Promise.all(caches.map((cache) => cache.close()));
  return costs;
}

const [usual, tenfold]: Cost[][][] = [[], []];
for (let round = 0; round < rounds; round++) {
  usual.push(await kvorumCalls(10));
  tenfold.push(await kvorumCalls(100));
}
say(`Calls, medians of ${rounds} rounds: 10 clients | 100 clients`);
[...Object.keys(CALLS), "schedule, 10 runs/s each", "leasing get"].forEach((title, row) => {
  const cells = [usual, tenfold].map((all) => formatCost(medianCost(all.map((it) => it[row]))));
  say(`  ${title.padEnd(26)}${cells.join(" | ")}`);
});
