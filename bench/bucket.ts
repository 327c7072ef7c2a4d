/**
 * Requests, cost and speed of a store in a bucket, on a model of S3 in virtual time. A GET takes 20
 * ms, and a PUT or LIST 40 ms, each within 30 %. The peer is one plain PUT for each write. CPU time
 * is not part of the model, so the results do not depend on the machine.
 *
 * deno task bench bucket [--seed N]
 *
 * The model charges $5 per million PUTs or LISTs, and $0.40 per million GETs. With several writers,
 * the instance that appends for the others makes most of the puts.
 */
import { lock, type Store } from "../src/entries/serverless.ts";
import { type Counts, ModelBucket } from "../tests/extras/bucket/model_bucket.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";

/** Dollars per request in S3 Standard, us-east-1. */
const PRICES: Counts = { GET: 0.4e-6, PUT: 5e-6, LIST: 5e-6, DELETE: 0 };
const MONTH_SECONDS = 30 * 86_400;
const LOAD_SECONDS = 20;

const model = new ModelBucket(Number(flag("seed", "1")));

function report(title: string, counts: Counts, per: number, more: string): void {
  const requests = Object.entries(counts).map(([kind, n]) => `${(n / per).toFixed(2)} ${kind}`);
  say(`${title.padEnd(34)} ${requests.join(", ")}; ${more}`);
}

function dollarsOf(counts: Counts): number {
  return Object.entries(counts).reduce((sum, [kind, n]) => sum + n * PRICES[kind as "GET"], 0);
}

async function openAll(count: number, options = {}): Promise<Store[]> {
  const stores: Store[] = [];
  while (stores.length < count) stores.push(await model.openInstance(options));
  return stores;
}

async function measureLoad(instances: number, callers: number): Promise<void> {
  const stores = await openAll(instances);
  let result = { counts: [0], total: 0, slowestMs: 0 };
  const counts = await model.count(async () => {
    result = await model.load(stores, callers, LOAD_SECONDS * 1_000);
  });
  const { total, slowestMs } = result;
  report(
    `${instances} × ${callers} callers, per put`,
    counts,
    total,
    `${Math.round(total / LOAD_SECONDS)} a second, slowest ${Math.round(slowestMs)} ms, ` +
      `shares ${Math.min(...result.counts)} to ${Math.max(...result.counts)}, ` +
      `$${(1e6 * dollarsOf(counts) / total).toFixed(2)} per million`,
  );
  await Promise.all(stores.map((store) => store.close()));
}

/**
 * Samples a whole snapshot interval, because a start replays the entries since the last snapshot.
 */
async function measureStarts(keys: number): Promise<void> {
  await using writer = await model.openInstance();
  const value = "x".repeat(256);
  for (let at = 0; at < keys; at += 1_000) {
    await Promise.all(
      Array.from({ length: 1_000 }, (_, i) => writer.client.put(`k/${at + i}`, value)),
    );
  }
  const times: number[] = [];
  while (times.length < 21) {
    for (let i = 0; i < 20; i++) await writer.client.put("k", value);
    const startMs = model.clock.nowMs();
    await using store = await model.openInstance();
    await store.client.get("k");
    times.push(Math.round(model.clock.nowMs() - startMs));
  }
  times.sort((a, b) => a - b);
  say(`cold start and get, ${keys} keys`.padEnd(35) + `${times[10]} ms (${times[0]}–${times[20]})`);
}

async function measureStandbys(ttlSeconds: number, pollIntervalMs: number): Promise<void> {
  // They start together, so their renewals collide. That is the costliest case.
  const stores = await openAll(3, { pollIntervalMs });
  const stop = new AbortController();
  const options = { ttlSeconds, signal: stop.signal };
  const hold = () => new Promise((resolve) => stop.signal.addEventListener("abort", resolve));
  const holding = Promise.allSettled(stores.map(({ client }) => lock(client, "l", options, hold)));
  await model.sleep(10_000);
  const counts = await model.count(() => model.sleep(600_000));
  const monthly = `$${(dollarsOf(counts) / 600 * MONTH_SECONDS).toFixed(2)} a month`;
  report(`TTL ${ttlSeconds} s, poll ${pollIntervalMs} ms, per second`, counts, 600, monthly);
  stop.abort();
  await holding;
  await Promise.all(stores.map((store) => store.close()));
}

await model.run(async () => {
  say("a plain PUT: 25 a second for each caller, $5.00 per million");
  const creation = await model.count(async () => await (await model.openInstance()).close());
  report("creation", creation, 1, `${Math.round(model.clock.nowMs())} ms`);
  await measureStarts(10_000);
  for (const [instances, callers] of [[1, 1], [1, 64], [4, 1], [4, 64], [16, 1]]) {
    await measureLoad(instances, callers);
  }
  say("a leader and two standbys:");
  for (const [ttl, pollMs] of [[10, 1_000], [60, 1_000], [60, 3_000]]) {
    await measureStandbys(ttl, pollMs);
  }
});
