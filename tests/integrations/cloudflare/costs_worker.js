/**
 * Counts what Cloudflare bills for each use of a store. Every use has a new client, as a request
 * has.
 */
import {
  compare,
  defragment,
  keepChanges,
  lock,
  namespaced,
  op,
  Queue,
  rateLimit,
} from "@kvorum/kvorum";
import { connectObject, KvorumObject } from "@kvorum/kvorum/cloudflare";

/** By object ID. Reading them wakes nothing. */
const meters = new Map();

export class Store extends KvorumObject {
  constructor(state, env) {
    const meter = meters.get(`${state.id}`) ??
      { requests: 0, alarms: 0, rows: 0, read: 0, commits: 0, runs: 0 };
    meters.set(`${state.id}`, meter);
    const { storage, storage: { sql } } = state;
    const exec = sql.exec.bind(sql);
    sql.exec = (query, ...values) => {
      const cursor = exec(query, ...values);
      const rows = cursor.toArray();
      meter.rows += cursor.rowsWritten;
      meter.read += cursor.rowsRead;
      if (/^INSERT INTO \S+:log"/.test(query)) meter.commits++;
      return { toArray: () => rows };
    };
    for (const name of ["setAlarm", "deleteAlarm"]) {
      const method = storage[name].bind(storage);
      storage[name] = (...args) => (meter.rows++, method(...args));
    }
    super(state, env);
    this.meter = meter;
    this.exec = exec;
    // Unlike a method, this also receives the client's WebSocket.
    const { fetch } = this;
    const countedFetch = (request) => (meter.requests++, fetch(request));
    Object.defineProperty(this, "fetch", { get: () => countedFetch });
    const countRun = () => void meter.runs++;
    this.workOnAlarm("jobs", {}, countRun);
    if (state.id.name === "scheduled") {
      this.scheduleOnAlarm("tick", { everySeconds: 0.25 }, countRun);
    }
  }
  async kvorumCall(...args) {
    this.meter.requests++;
    const results = await super.kvorumCall(...args);
    if (this.losesResponse) this.ctx.abort("aborted by the test");
    return results;
  }
  kvorumTicket() {
    this.meter.requests++;
    return super.kvorumTicket();
  }
  alarm(info) {
    this.meter.alarms++;
    return super.alarm(info);
  }
  leaveCursorOpen() {
    this.cursor = this.exec("SELECT 1 FROM sqlite_master");
    this.cursor.next();
  }
  logLength() {
    return this.exec('SELECT count(*) AS count FROM "kvorum:default:log"').one().count;
  }
  putInTransaction(key) {
    this.meter.requests++;
    return this.ctx.storage.transaction(async () =>
      void await this.localClient().put(key, "value")
    );
  }
  loseResponse() {
    this.losesResponse = true;
  }
}

const USES = {
  "get": (client) => client.get("key"),
  "put": (client, n) => client.put(`key/${n}`, "value"),
  "put in a transaction": (_client, n, _ttlSeconds, stub) => stub.putInTransaction(`key/${n}`),
  "put with ttlSeconds": (client, n, ttlSeconds) => client.put(`key/${n}`, "value", { ttlSeconds }),
  "put with ttlSeconds, same key": (client) => client.put("key", "value", { ttlSeconds: 600 }),
  "set if absent, with ttlSeconds": (client, n, ttlSeconds) =>
    client.txn().when(compare.missing(`key/${n}`))
      .do(op.put(`key/${n}`, "value", { ttlSeconds })).commit(),
  "increment, with ttlSeconds": (client, n, ttlSeconds) =>
    client.increment(`key/${n}`, { ttlSeconds }),
  "touch": async (client, n, ttlSeconds) => {
    if (n === 0) await client.increment("key", { ttlSeconds });
    await client.touch("key", { ttlSeconds });
  },
  "lock, uncontended": (client) => lock(client, "lock", () => {}),
  "rateLimit, new visitor": (client, n, perSeconds) =>
    rateLimit(client, `ip/${n}`, { count: 10, perSeconds }),
  "rateLimit, allowed": (client) => rateLimit(client, "ip", { count: 1e6, perSeconds: 600 }),
  "rateLimit, refused": (client) => rateLimit(client, "ip", { count: 1, perSeconds: 600 }),
  "job, enqueued and run from the alarm": (client) => new Queue(client, "jobs").enqueue("value"),
};

const ACTIONS = {
  uses: () => Object.keys(USES),
  meter: (stub) => meters.get(`${stub.id}`),
  use: async (stub, { use, n, ttlSeconds }) =>
    void await USES[use](connectObject(stub), n, ttlSeconds, stub),
  loseResponse: (stub) => stub.loseResponse(),
  /** Commits 200 puts and a checkpoint, and returns the length of the log after it. */
  async checkpoint(stub, leavesCursorOpen) {
    const client = connectObject(stub);
    for (let n = 0; n < 200; n++) await client.put("key", `${n}`);
    if (leavesCursorOpen) await stub.leaveCursorOpen();
    await defragment(client);
    return await stub.logLength();
  },
  /** Overwrites keys until their journal of `bytes` is full. */
  async fillJournal(stub, { bytes }) {
    const client = connectObject(stub);
    await keepChanges(client, "key/", { bytes });
    for (let n = 0; n * 100 * 100 < bytes; n++) {
      const puts = Array.from({ length: 100 }, (_, i) => op.put(`key/f${i}`, `${n}`.padEnd(100)));
      await client.txn().do(...puts).commit();
    }
  },
  leaseCount: async (stub) => (await connectObject(stub).leases.list()).length,
  keys: async (stub) =>
    (await connectObject(stub).range({ all: true })).kvs.map(({ name }) => name),
  put: async (stub, [key, value, options]) =>
    (await namespaced(connectObject(stub), "app/").put(key, value, options)).previous?.text(),
  /** Replaces a key on the caller's lease, and a key whose lease the caller has shared. */
  async replaceLeased(stub) {
    const client = connectObject(stub);
    const { id } = await client.leases.grant(600);
    await client.put("own", "", { lease: id });
    await client.put("shared", "", { ttlSeconds: 600 });
    await client.put("other", "", { lease: (await client.get("shared")).lease });
    for (const key of ["own", "shared"]) await client.put(key, "", { ttlSeconds: 600 });
  },
  rateLimits: (stub, calls) =>
    Promise.all(
      calls.map((options) =>
        rateLimit(namespaced(connectObject(stub), "app/"), "limit", options).catch(({ code }) =>
          code
        )
      ),
    ),
};

export default {
  async fetch(request, env) {
    const [, , className, name, action] = new URL(request.url).pathname.split("/");
    const stub = env[className].getByName(name);
    return Response.json(await ACTIONS[action](stub, await request.json()) ?? null);
  },
};
