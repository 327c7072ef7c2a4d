/**
 * Loads of watches and locks on a JavaScript client. One process serves all rounds, so it is warm.
 *
 * It reads a `Load` as a line of JSON, and prints three lines: "ready" after the set-up, the rate
 * per second, and "closed". After each of the first two it waits for a line of input. The load
 * `tabs` has further steps.
 *
 * coordination_load.ts kvorum|etcd3 SOURCE LEADER_URL FOLLOWER_URL…
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectOptions } from "../../src/client/mod.ts";
import { type Client, etcd3Client, kvorumClient } from "./coordination_clients.ts";
import { median } from "./median.ts";
import { SHARED_TIMERS } from "./shared_timers.ts";

/** One measurement. */
export interface Load {
  readonly kind: keyof typeof LOADS;
  readonly key: string;
  /** The number of connections, which are spread over the members, starting with the leader. */
  readonly connections: number;
  /** The watchers or contenders, which are spread over the connections. */
  readonly callers: number;
  /** The puts in flight, on a further connection to the leader. */
  readonly writers: number;
  /** The puts, past events or acquisitions. */
  readonly count: number;
  readonly revision: number;
  /** Whether the clients of `tabs` send no pings, like etcd's Go client. */
  readonly omitsPings?: boolean;
  /** Whether the Go clients of `tabs` ping every 10 s, as Kvorum's do on a crowded server. */
  readonly addsPings?: boolean;
}

const VALUE = "v".repeat(256);
const [library, source, ...urls] = process.argv.slice(2);
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const LOADS = {
  "fan-out": fanOut,
  "catch-up": catchUp,
  delay,
  locks,
  "lock-calls": lockCalls,
  puts,
  gets,
  tabs,
};
/** The connections or watches that a set-up opens together. */
const BATCH_SIZE = 50;

function times<T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => run(i)));
}

async function inBatches<T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let from = 0; from < count; from += BATCH_SIZE) {
    results.push(...await times(Math.min(BATCH_SIZE, count - from), (i) => run(from + i)));
  }
  return results;
}

/** Thousands of clients share this event loop, and would take its delays for a dead server. */
function optionsOf({ kind, omitsPings }: Load): ConnectOptions {
  if (kind !== "tabs") return {};
  return {
    clock: SHARED_TIMERS,
    connectTimeoutMs: 60_000,
    ...omitsPings && { silenceTimeoutMs: Infinity },
  };
}

async function connect(url: string, options: ConnectOptions = {}): Promise<Client> {
  const client = await (library === "kvorum" ? kvorumClient : etcd3Client)(source, url, options);
  await client.count("connected");
  return client;
}

async function report(line: unknown): Promise<void> {
  process.stdout.write(`${line}\n`);
  await input.next();
}

async function perSecond(count: number, work: () => Promise<unknown>): Promise<number> {
  await report("ready");
  const startMs = performance.now();
  await work();
  return 1_000 * count / (performance.now() - startMs);
}

/** A function that counts events, and a promise that resolves once it has counted `total`. */
function countdown(total: number): [(count: number) => void, Promise<void>] {
  const { promise, resolve } = Promise.withResolvers<void>();
  const add = (count: number) => {
    total -= count;
    if (total === 0) resolve();
  };
  return [add, promise];
}

/** Events a second, from the first put until every watcher has the last. */
async function fanOut(pool: Client[], { key, callers, writers, count }: Load): Promise<number> {
  const [add, received] = countdown(callers * count);
  await times(callers, (i) => pool[i % pool.length].watch(key, 0, add));
  let sent = 0;
  return await perSecond(callers * count, async () => {
    await times(writers, async () => {
      while (sent++ < count) await writer.put(key, VALUE);
    });
    await received;
  });
}

function catchUp([client]: Client[], { key, count, revision }: Load): Promise<number> {
  const [add, received] = countdown(count);
  return perSecond(count, () => client.watch(key, revision, add).then(() => received));
}

/** The inverse of the median time from a put to its event. */
async function delay([client]: Client[], { key, count }: Load): Promise<number> {
  let onEvent = () => {};
  await client.watch(key, 0, () => onEvent());
  await report("ready");
  const delaysMs: number[] = [];
  while (delaysMs.length < count) {
    const startMs = performance.now();
    const putting = writer.put(key, VALUE);
    await new Promise<void>((resolve) => onEvent = resolve);
    delaysMs.push(performance.now() - startMs);
    await putting;
  }
  return 1_000 / median(delaysMs);
}

/** Each contender releases the lock at once and waits again. The time starts with a full line. */
async function locks(pool: Client[], { key, callers, count }: Load): Promise<number> {
  const openGate = await (await writer.contender(key))();
  const done = Promise.withResolvers<void>();
  let taken = 0;
  times(callers, async (i) => {
    const acquire = await pool[i % pool.length].contender(key);
    while (true) {
      const release = await acquire();
      if (++taken >= count) return done.resolve();
      await release();
    }
  }).catch(done.reject);
  while (await writer.count(`${key}/`) <= callers) await sleep(50);
  return await perSecond(count, () => openGate().then(() => done.promise));
}

/** One caller runs an empty function under the lock, as often as it can. */
function lockCalls([client]: Client[], { key, count }: Load): Promise<number> {
  return perSecond(count, async () => {
    for (let i = 0; i < count; i++) await client.lockOnce!(key);
  });
}

/** Each caller puts a new key as soon as its last put is acknowledged. */
function puts(pool: Client[], { key, callers, count }: Load): Promise<number> {
  let sent = 0;
  return perSecond(count, () =>
    times(callers, async (i) => {
      while (sent < count) await pool[i % pool.length].put(`${key}${sent++}`, VALUE);
    }));
}

/** Each caller repeats a linearizable get of one key. */
async function gets(pool: Client[], { key, callers, count }: Load): Promise<number> {
  await writer.put(key, VALUE);
  let sent = 0;
  return await perSecond(count, () =>
    times(callers, async (i) => {
      while (sent++ < count) await pool[i % pool.length].get(key);
    }));
}

/**
 * Gives each connection one watch, and prints "connected". It then reports the rate of puts that
 * each wait until all watchers have the event. Last, it drops all connections, and returns the time
 * (ms) until all watchers have the next event.
 */
async function tabs(pool: Client[], { key, count }: Load): Promise<number> {
  let onEvents = (_count: number) => {};
  await inBatches(pool.length, (i) => pool[i].watch(key, 0, (count) => onEvents(count)));
  const broadcast = async (putCount: number) => {
    for (let i = 0; i < putCount; i++) {
      const [add, received] = countdown(pool.length);
      onEvents = add;
      await Promise.all([writer.put(key, VALUE), received]);
    }
  };
  await report("connected");
  await broadcast(Math.floor(count / 2));
  await report(await perSecond(count, () => broadcast(count)));
  const startMs = performance.now();
  for (const client of pool) client.drop!();
  await broadcast(1);
  return performance.now() - startMs;
}

const writer = await connect(urls[0]);
for await (const line of input) {
  const load: Load = JSON.parse(line);
  const urlOf = (i: number) => urls[load.kind === "delay" ? 1 : i % urls.length];
  const pool = await inBatches(load.connections, (i) => connect(urlOf(i), optionsOf(load)));
  await report(await LOADS[load.kind](pool, load));
  await Promise.all(pool.map((client) => client.close()));
  process.stdout.write("closed\n");
}
process.exit(0);
