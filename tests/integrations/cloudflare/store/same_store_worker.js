/** Subclasses that use their store only inside transactions, or in their constructor. */
import * as kvorum from "@kvorum/kvorum";
import {
  connectObject,
  deleteObject,
  KvorumObject,
  restoreObject,
} from "@kvorum/kvorum/cloudflare/slim";
import { openKv } from "@kvorum/kvorum/kv";

const { deleteAll, lock, PriorityQueue, Queue, rateLimit, snapshot, transact, Users } = kvorum;

// deno-lint-ignore no-console -- the test reads the log
const report = (text) => console.error(`report: ${text};`);
const codeOf = (promise) => promise.then(() => "done", ({ code, message }) => code ?? message);

/** Operations that take several requests, or send their first one later. */
const OPERATIONS = {
  expiringPut: (client) => client.put("key", "", { ttlSeconds: 600 }),
  priorityJob: (client) => new PriorityQueue(client, "jobs").enqueue("", 1),
  manyJobs: (client) =>
    Promise.all(Array.from({ length: 150 }, () => new Queue(client, "jobs").enqueue(""))),
  transact: (client) => transact(client, async (tx) => tx.put("key", `${await tx.get("key")}`)),
  rateLimit: (client) => rateLimit(client, "limit", { count: 9, perSeconds: 600, cost: 2 }),
  deleteAll: (client) => deleteAll(client, { prefix: "old/" }),
  purge: (client) => new Queue(client, "old").purge(),
};

export class Plain extends KvorumObject {
  constructor(state, env, options) {
    const { storage } = state;
    const platformAlarm = storage.getAlarm.bind(storage);
    const sync = storage.sync.bind(storage);
    storage.sync = () => sync().then(() => this.isDoomed && state.abort("reset by the test"));
    // Only an alarm that is set inside the section counts.
    const setAlarm = storage.setAlarm.bind(storage);
    storage.setAlarm = (atMs) => this.isDoomed ? Promise.resolve() : setAlarm(atMs);
    super(state, env, options);
    Object.assign(this, { storage, platformAlarm, client: this.localClient() });
  }

  /**
   * Starts each operation, and ends its transaction some turns later. Lists those that changed the
   * store.
   */
  async abandon(ending, turnCounts) {
    const { client, storage } = this;
    const revision = async () => (await client.range("key")).revision;
    const changed = [];
    for (const [name, operation] of Object.entries(OPERATIONS)) {
      for (const turnCount of turnCounts) {
        await new Queue(client, "old").enqueue("");
        const before = await revision();
        let outcome;
        await codeOf(storage.transaction(async (transaction) => {
          await client.get("key");
          outcome = codeOf(operation(client));
          for (let turn = 0; turn < turnCount; turn++) await null;
          if (ending === "throw") throw new Error("refused");
          if (ending === "rollback") transaction.rollback();
        }));
        const atEnd = await revision();
        await outcome;
        if (await revision() > atEnd) changed.push(`${name}, after the end`);
        else if (atEnd > before) changed.push(`${name} ${await outcome}`);
      }
    }
    return changed;
  }

  /** Starts a `transact` and a lock whose functions continue after the transaction. */
  async outlast(ending) {
    const { client, storage } = this;
    const ended = Promise.withResolvers();
    const outcomes = [];
    const start = () => {
      outcomes.push(
        transact(client, (tx) => ended.promise.then(() => tx.put("late", ""))),
        lock(client, "lock", ({ signal }) => ended.promise.then(() => signal.throwIfAborted())),
      );
      Promise.allSettled(outcomes);
    };
    await codeOf(storage.transaction(async () => {
      if (ending === "nested") await storage.transaction(start);
      else start();
      if (ending !== "commit") throw new Error("refused");
    }));
    ended.resolve();
    const names = outcomes.map((it) => it.then(() => "done", ({ name }) => name));
    return [...await Promise.all(names), await client.get("late")];
  }

  async acquireInside(ending) {
    const session = await kvorum.Session.open(this.client);
    const held = [];
    await codeOf(this.storage.transaction(async () => {
      held.push(await kvorum.Lock.acquire(session, "lock"));
      held.push(await kvorum.Leadership.campaign(session, "election", ""));
      if (ending !== "commit") throw new Error("refused");
    }));
    const reasons = [...held, session].map(({ lost }) => lost.reason?.name ?? null);
    await session.close();
    return [...reasons, held.every(({ signal }) => signal.aborted)];
  }

  async writeAfterRollback() {
    await this.storage.transaction(async (transaction) => {
      await this.client.put("undone", "");
      transaction.rollback();
      await this.client.put("kept", "", { ttlSeconds: 600 });
    });
    return (await this.client.range({ all: true })).kvs.map(({ name }) => name);
  }

  /** Runs a use of the store in a transaction. */
  inside(use, ...input) {
    const uses = {
      put: (key, byteLength) => this.client.put(key, new Uint8Array(byteLength)),
      addUser: () => new Users(this.client).add("ann", "a password"),
      issueToken: () =>
        kvorum.issueToken(this.client, { permissions: [{ access: "read", range: "a" }] }),
    };
    return this.storage.transaction(async () => void await uses[use](...input))
      .then(() => "done", ({ message }) => message);
  }

  /** Commits a write, and is reset as soon as that is durable. */
  async commitAndReset(use, section) {
    const work = async () => {
      if (use === "job") await new Queue(this.client, "mails").enqueue("receipt");
      else await this.client.put("key", "", use === "lease" ? { ttlSeconds: 600 } : {});
      this.isDoomed = true;
      if (section === "block") await this.storage.sync();
    };
    await (section === "block"
      ? this.ctx.blockConcurrencyWhile(work)
      : this.storage.transaction(work));
    await this.storage.sync();
  }

  async hasAlarm() {
    return await this.platformAlarm() !== null;
  }

  tables() {
    const query = "SELECT name FROM sqlite_master WHERE name LIKE 'kvorum%'";
    return this.storage.sql.exec(query).toArray().map(({ name }) => name);
  }
}

const withOptions = (options) =>
  class extends Plain {
    constructor(state, env) {
      super(state, env, options);
    }
  };
export const Level3 = withOptions({ featureLevel: 3 });
export const Small = withOptions({ quotaBytes: 2 * 2 ** 20 });
export const TokensOnly = withOptions({ tokensOnly: true });
export const WithRoot = withOptions({ rootPassword: "a long secret" });

export class Working extends Plain {
  constructor(state, env) {
    super(state, env);
    const { name } = state.id;
    if (name === "schedule") {
      this.scheduleOnAlarm("tick", { everySeconds: 0.5 }, () => report(`ran ${name}`));
      return;
    }
    this.workOnAlarm("mails", {}, async () => {
      if (name === "ringing") await this.#undoAlarm();
      report(`ran ${name}`);
    });
  }

  #undoAlarm() {
    return this.storage.transaction(async (transaction) => {
      await transaction.setAlarm(Date.now());
      await this.client.get("key");
      transaction.rollback();
    });
  }

  onAlarm() {
    report("onAlarm");
  }
}

export class Reading extends Plain {
  #read;

  constructor(state, env) {
    super(state, env, { allowUnauthenticated: true });
    state.blockConcurrencyWhile(async () => {
      const { client } = this;
      this.#read = [
        (await client.get("settings"))?.text() ?? null,
        (await client.getWithTtl("settings"))?.kv.text() ?? null,
        (await new Queue(client, "jobs").counts()).waiting,
        (await (await openKv(client)).get(["settings"])).value,
        (await Array.fromAsync(kvorum.streamRange(client, { prefix: "settings" }))).length,
        (await rateLimit(client, "limit", { count: 9, perSeconds: 600, peek: true })).remaining,
        (await client.leases.list()).length,
      ];
      await kvorum.databaseList(client);
    });
  }

  read() {
    return this.#read;
  }
}

const ACTIONS = {
  method: (stub, [method, ...args]) => stub[method](...args),
  reset: (stub, input) => codeOf(stub.commitAndReset(...input)),
  put: (stub, [key, value]) => codeOf(connectObject(stub).put(key, value)),
  enqueue: (stub) => codeOf(new Queue(connectObject(stub), "mails").enqueue("")),
  delete: (stub) => deleteObject(stub),
  restoreFrom: (stub, [name], env) =>
    restoreObject(stub, snapshot(connectObject(env.Reading.getByName(name)))),
  restoreCorrupt: (stub) => restoreObject(stub, new Uint8Array(100)).catch(({ name }) => name),
};

export default {
  async fetch(request, env) {
    const [, kind, className, name, action] = new URL(request.url).pathname.split("/");
    const stub = env[className].getByName(name);
    if (kind === "objects") return await stub.fetch("https://store/health");
    return Response.json(await ACTIONS[action](stub, await request.json(), env) ?? null);
  },
};
