/** The rows of the table of costs. */
import { SeededPrng } from "../../src/base/prng.ts";
import * as kvorum from "../../src/entries/client.ts";
import { listStore, writableListStore } from "../../src/integrations/stores/mod.ts";
import { type Case, type Rig, times, VALUE } from "./rig.ts";

const { Leadership, Lock, op, Queue, ReadLock, Session, WriteLock } = kvorum;
const KEY = "name/key-1";
const BELOW = { prefix: "name/" };
const nothing = () => {};

/** Runs a recipe that lasts until its signal aborts, until it has called back `count` times. */
function forCalls(count: number, start) {
  const stop = new AbortController();
  return start(stop.signal, () => void (--count === 0 && stop.abort()));
}

async function firstOf(values) {
  for await (const value of values) return value;
}

const BYTES = { decode: (bytes) => bytes };

/** Subscribes to a list, and waits until it has `count` entries or more. */
function loadedList(client, count = 1) {
  const { subscribe, getSnapshot } = listStore(client, BELOW, BYTES);
  return new Promise((resolve) =>
    subscribe(() => getSnapshot().value.length >= count && resolve())
  );
}

const inSession = (acquire) => async (client, run) => {
  await using session = await Session.open(client);
  await using _held = await acquire(session);
  await run();
};

/** The recipes that make callers wait in a line. Each runs a function while it is first. */
const LINES = {
  lock: (client, run) => kvorum.lock(client, "name", run),
  "Lock.acquire": inSession((session) => Lock.acquire(session, "name")),
  "WriteLock.acquire": inSession((session) => WriteLock.acquire(session, "name")),
  "ReadLock.acquire": inSession((session) => ReadLock.acquire(session, "name")),
  "Leadership.campaign": inSession((session) => Leadership.campaign(session, "name", "me")),
  semaphore: (client, run) => kvorum.semaphore(client, "name", { permits: 2 }, run),
};

/** Calls that are measured beside data, and with many callers. */
const CALLS = {
  get: (client) => client.get(KEY),
  getWithTtl: (client) => client.getWithTtl(KEY),
  put: (client) => client.put("name", VALUE),
  "put with a TTL": (client) => client.put("name", VALUE, { ttlSeconds: 60 }),
  touch: (client) => client.touch(KEY, { ttlSeconds: 60 }),
  increment: (client) => client.increment("name"),
  delete: (client) => client.delete(KEY),
  txn: (client) => client.txn().do(op.get(KEY), op.put("name", VALUE)).commit(),
  transact: (client) =>
    kvorum.transact(client, async (memory) => memory.put("name", `${await memory.get(KEY)}`)),
  tryLock: (client) => kvorum.tryLock(client, "name", nothing),
  rateLimit: (client) => kvorum.rateLimit(client, "name", { count: 100, perSeconds: 60 }),
  enqueue: (client) => new Queue(client, "name").enqueue(VALUE),
  "schedule, 3 runs each": (client) =>
    forCalls(3, (signal, run) => kvorum.schedule(client, "name", { everySeconds: 1, signal }, run)),
};

/** Calls that are measured only beside data. */
const READS = {
  "range of 10": (client) => client.range(BELOW, { limit: 10 }),
  entries: (client) => Array.fromAsync(client.entries(BELOW)),
  streamRange: (client) => Array.fromAsync(kvorum.streamRange(client, BELOW)),
  deleteAll: (client) => kvorum.deleteAll(client, BELOW),
  compact: (client) => client.compact(2),
  watchState: (client) => firstOf(kvorum.watchState(client, BELOW)),
  "Live.follow": (client) => kvorum.Live.follow(client, BELOW, (keys) => keys.size),
  liveList: (client) => kvorum.liveList(client, BELOW, BYTES),
  listStore: (client) => loadedList(client),
  liveConfiguration: (client) => kvorum.liveConfiguration(client, "name/", {}),
  leaderOf: (client) => kvorum.leaderOf(client, "name"),
  observeLeader: (client) => firstOf(kvorum.observeLeader(client, "name")),
  lead: (client) => forCalls(1, (signal, run) => kvorum.lead(client, "name", { signal }, run)),
  async "leasing, 10 gets"(client) {
    const cached = kvorum.leasing(client, "owners/");
    for (let i = 0; i < 10; i++) await cached.get(KEY);
  },
};

function besideData([name, call]): Case {
  return [name, "keys below its name", 50, async (rig, size) => {
    await rig.fill(size);
    await call(rig.client, nothing);
  }];
}

/** Two rows: all callers use one client, or each has a wrapper of its own. */
function withAndWithoutWrappers(name: string, dimension: string, size: number, run): Case[] {
  return [
    [name, dimension, size, (rig, size) => run(rig, size, () => rig.client)],
    [name, `${dimension}, wrapped`, size, (rig, size) => run(rig, size, () => rig.wrapper())],
  ];
}

/** All callers join the line, and then hold it in turn. */
async function drainLine(rig: Rig, count: number, hold) {
  const joined = rig.sleep(1_000);
  await times(count, (i) => hold(() => joined.then(() => rig.sleep(10 + i % 7))));
}

async function runJobs(rig: Rig, workers: number, jobs: number, clientOf) {
  await forCalls(jobs, async (signal, run) => {
    const working = times(
      workers,
      () => kvorum.work(new Queue(clientOf(), "name"), { signal }, run),
    );
    await rig.start();
    for (let i = 0; i < jobs; i++) await new Queue(clientOf(), "name").enqueue(VALUE);
    await working;
  });
}

export const CASES: Case[] = [
  ...Object.entries({ ...CALLS, ...READS, ...LINES }).map(besideData),
  ...Object.entries(CALLS).flatMap(([name, call]) =>
    withAndWithoutWrappers(
      name,
      "callers",
      3,
      (_rig, size, clientOf) => times(size, () => call(clientOf())),
    )
  ),
  ...Object.entries(LINES).flatMap(([name, hold]) =>
    withAndWithoutWrappers(
      name,
      "waiters",
      8,
      (rig, size, clientOf) => drainLine(rig, size, (run) => hold(clientOf(), run)),
    )
  ),
  ...withAndWithoutWrappers(
    "semaphore, 20 waiters",
    "permits",
    10,
    (rig, permits, clientOf) =>
      drainLine(rig, permits + 20, (run) => kvorum.semaphore(clientOf(), "name", { permits }, run)),
  ),
  ...withAndWithoutWrappers("watch, 1 event", "watchers", 10, async (_rig, size, clientOf) => {
    const watches = await times(size, () => clientOf().watch(BELOW));
    await times(size, (i) => watches[i].opened());
    await clientOf().put(KEY, VALUE);
    await Promise.all(watches.map(firstOf));
  }),
  ["listStore, 20 new keys", "components", 3, async (rig, size) => {
    const loading = times(size, () => loadedList(rig.client, 20));
    await rig.sleep(1_000);
    await times(20, (i) => rig.client.put(`name/${i}`, VALUE));
    await loading;
  }],
  ["writableListStore.put", "values of one key", 10, async (rig, size) => {
    const list = writableListStore(rig.client, BELOW);
    await times(size, (i) => list.put(KEY, i));
  }],
  ...withAndWithoutWrappers(
    "work, 10 jobs",
    "workers",
    2,
    (rig, size, clientOf) => runJobs(rig, size, 10, clientOf),
  ),
  ["work, 2 workers", "jobs", 5, (rig, size) => runJobs(rig, 2, size, () => rig.client)],
  ["dequeue", "waiting jobs", 20, async (rig, size) => {
    await times(size, () => new Queue(rig.other, "name").enqueue(VALUE));
    await rig.start();
    await new Queue(rig.client, "name").dequeue();
  }],
  ["leases: grant, renew, state, revoke", "other leases", 20, async (rig, size) => {
    await times(size, () => rig.other.leases.grant(60));
    await rig.start();
    const { id } = await rig.client.leases.grant(60);
    for (const method of ["renew", "state", "revoke"]) await rig.client.leases[method](id);
  }],
  ["Session, 1 minute", "sessions", 3, async (rig, size) => {
    await times(size, () => Session.open(rig.client));
    await rig.sleep(60_000);
  }],
  ["passBarrier", "waiters", 5, async (rig, size) => {
    const barrier = await kvorum.Barrier.hold(rig.client, "name");
    const passing = times(size, () => kvorum.passBarrier(rig.client, "name"));
    await rig.sleep(500);
    await barrier.release();
    await passing;
  }],
  ["DoubleBarrier", "participants", 3, ({ client }, size) =>
    times(size, async () => {
      const barrier = await kvorum.DoubleBarrier.enter(await Session.open(client), "name", size);
      await barrier.leave();
    })],
  ["Presence.join", "others present", 3, async (rig, size) => {
    await times(size, () => kvorum.Presence.join(rig.other, "name"));
    await rig.start();
    await kvorum.Presence.join(rig.client, "name");
  }],
  ["Registration, endpointsOf", "endpoints", 3, async ({ client }, size) => {
    const session = await Session.open(client);
    await times(size, (i) => kvorum.Registration.register(session, "name", `host-${i}:80`));
    await kvorum.endpointsOf(client, "name");
  }],
  ["mirror", "keys below its name", 50, async (rig, size) => {
    await rig.fill(size);
    await firstOf(kvorum.mirror(rig.client, rig.wrapper(), BELOW));
  }],
  ["get on an idle instance, 10 MB store", "missed MB", 6, async (rig, size) => {
    const { store: { client: busy } } = await rig.deployment.open();
    const prng = new SeededPrng(1);
    const value = Uint8Array.from({ length: 100_000 }, () => 256 * prng.next());
    for (let i = 0; i < 20; i++) await times(5, (j) => busy.put(`data/${i}/${j}`, value));
    await rig.client.get(KEY);
    await rig.sleep(60_000);
    for (let i = 0; i < 2 * size; i++) await times(5, (j) => busy.put(`hot/${j % 2}`, value));
    await rig.start();
    await rig.client.get(KEY);
  }],
];
