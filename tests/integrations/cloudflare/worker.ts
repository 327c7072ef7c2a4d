// deno-lint-ignore-file no-explicit-any explicit-module-boundary-types
// @ts-nocheck -- the types of the Workers runtime are not installed
/**
 * The Worker of the tests. It imports only public entry points.
 *
 * - `/objects/CLASS/NAME/…` is forwarded to an object, and any other path to `Open/root`.
 * - `/actions/CLASS/NAME/ACTION` runs one of `ACTIONS` with the object's binding.
 */
import { DurableObject } from "cloudflare:workers";
import unsafe from "workerd:unsafe";
import { authDisable, issueToken, lock, snapshot } from "@kvorum/kvorum";
import { connectObject, KvorumObject, restoreObject } from "@kvorum/kvorum/cloudflare";

/** How often each object has started, and the events it has handled. Reading them wakes nothing. */
const counts = new Map<string, { starts: number; events: number; alarms: number }>();
/** The platform timers that are pending in this isolate. */
const timers = new Set();
/** The object restarts before every so many forwarded requests. */
let restartPeriod = Infinity;
let forwardedCount = 0;
/** Each WebSocket of a binding client takes one ticket. */
let ticketCount = 0;

const { setTimeout, clearTimeout, setInterval, clearInterval } = globalThis;
Object.assign(globalThis, {
  setTimeout(fn, ms) {
    const id = setTimeout(() => (timers.delete(id), fn()), ms);
    return timers.add(id), id;
  },
  setInterval(fn, ms) {
    const id = setInterval(fn, ms);
    return timers.add(id), id;
  },
  clearTimeout: (id) => (timers.delete(id), clearTimeout(id)),
  clearInterval: (id) => (timers.delete(id), clearInterval(id)),
});

function observed(options) {
  return class extends KvorumObject {
    constructor(state, env) {
      super(state, env, options);
      this.counts = counts.get(`${state.id}`) ?? { starts: 0, events: 0, alarms: 0 };
      counts.set(`${state.id}`, this.counts);
      this.counts.starts++;
    }
    webSocketMessage(socket, message) {
      this.counts.events++;
      return super.webSocketMessage(socket, message);
    }
    kvorumTicket() {
      ticketCount++;
      return super.kvorumTicket();
    }
    alarm(info) {
      this.counts.alarms++;
      return super.alarm(info);
    }
    abort() {
      this.ctx.abort("aborted by the test");
    }
    erase() {
      return this.ctx.storage.deleteAll();
    }
    sql(statement) {
      return this.ctx.storage.sql.exec(statement).toArray();
    }
  };
}

/** The smallest cache, so that pages spill and are read again between checkpoints. */
const OPEN = { allowUnauthenticated: true, retainedRevisions: Infinity, cacheBytes: 65_536 };

export class Open extends observed(OPEN) {
  async kvorumCall(...args) {
    const results = await super.kvorumCall(...args);
    if (this.losesResponse) this.abort();
    return results;
  }
  /** Makes the next call take effect and lose its response. */
  loseResponse() {
    this.losesResponse = true;
  }
}
export class Closed extends observed() {}
export class Secure extends observed({ rootPassword: "secret", cors: ["https://shop.example"] }) {}
export class Small extends observed({ quotaBytes: 100_000 }) {}
export class Misconfigured extends observed({ quotaBytes: 2 ** 34 }) {}
export class WithoutSql extends observed() {}
export class Bare extends DurableObject {}

const ACTIONS = {
  counts: ({ stub }) => ({ ...counts.get(`${stub.id}`), timers: timers.size }),
  hibernate: ({ stub }) => unsafe.evict(stub, { webSockets: "hibernate" }),
  evict: ({ stub }) => unsafe.evict(stub, { webSockets: "close" }),
  abort: ({ stub }) => stub.abort().catch((error) => error.message),
  restartEvery: async ({ request }) => void (restartPeriod = Number(await request.text())),
  erase: ({ stub }) => stub.erase(),
  sql: async ({ stub, request }) => stub.sql(await request.text()),

  /** Calls a method of the client, given as `[method, ...arguments]`. */
  async call({ client, request }) {
    const [method, ...args] = await request.json();
    const result = await client[method](...args);
    return result?.text?.() ?? result?.revision ?? null;
  },

  authDisable: ({ client }) => authDisable(client),

  async token({ client }) {
    const permissions = [{ access: "readwrite", range: { prefix: "cart/ada/" } }];
    return (await issueToken(client, { subject: "ada", permissions })).token;
  },

  increment: ({ client }) =>
    lock(client, "lock", async () => {
      const count = Number((await client.get("count"))?.text() ?? 0) + 1;
      await client.put("count", `${count}`);
      return count;
    }),

  async putOnceThroughAbort({ client, stub }) {
    await stub.loseResponse();
    await client.put("once", "value");
    return (await client.get("once")).version;
  },

  async watchThroughRestarts({ client, newStub }) {
    const watch = client.watch({ prefix: "w/" });
    await watch.opened();
    const batches = watch[Symbol.asyncIterator]();
    const seen = [];
    for (const restart of ["hibernate", "abort", "evict"]) {
      await ACTIONS[restart]({ stub: newStub() });
      await client.put(`w/${restart}`, "");
      seen.push((await batches.next()).value.events[0].kv.name);
    }
    return seen;
  },

  async countRedialsAfterHibernation({ client, newStub }) {
    const watch = client.watch("k");
    await watch.opened();
    const before = ticketCount;
    await ACTIONS.hibernate({ stub: newStub() });
    await client.put("k", "");
    await watch[Symbol.asyncIterator]().next();
    return ticketCount - before;
  },

  async manyWrites({ client }) {
    const puts = Array.from({ length: 2_500 }, (_, i) => client.put(`many/${i}`, ""));
    return (await Promise.all(puts)).map(({ revision }) => revision);
  },

  async largeValues({ client }) {
    await Promise.all([0, 1, 2, 3, 4].map((i) => client.put(`${i}`, new Uint8Array(1_400_000))));
    return (await client.range({ prefix: "" })).kvs.map(({ value }) => value.length);
  },

  misuse({ env, stub }) {
    const attempts = [() => connectObject(env.Open), () => connectObject(stub, { user: "ada" })];
    return attempts.map((attempt) => {
      try {
        attempt();
      } catch (error) {
        return `${error}`;
      }
    });
  },

  async backup({ client }) {
    const parts = await Array.fromAsync(snapshot(client), (part) => part.slice());
    return [...await new Blob(parts).bytes()];
  },

  restore: async ({ stub, request }) => restoreObject(stub, await request.bytes()),
  restoreStream: ({ stub, request }) => restoreObject(stub, request.body),
  /** Restores from the object of the same class that the request names. */
  async copyFrom({ stub, namespace, request }) {
    await using source = connectObject(namespace.getByName(await request.text()));
    await restoreObject(stub, snapshot(source));
  },
  restoreHuge: ({ stub }) => restoreObject(stub, new Uint8Array(210_000_000)),
  restoreBroken: ({ stub }) =>
    restoreObject(stub, new ReadableStream({ pull: (it) => it.error(new RangeError("no more")) })),

  /** Applies the hosted runtime's limit, which local workerd lacks. */
  limitPbkdf2() {
    crypto.subtle.deriveBits = ({ iterations }) => {
      const message = "Pbkdf2 failed: iteration counts above 100000 are not supported " +
        `(requested ${iterations}).`;
      return Promise.reject(new DOMException(message, "NotSupportedError"));
    };
  },
};

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, kind, className = "Open", name = "root", path = url.pathname] =
      /^\/(objects|actions)\/(\w+)\/([\w-]+)(\/.*)$/.exec(url.pathname) ?? [];
    const newStub = () => env[className].getByName(name);
    const stub = newStub();
    if (kind !== "actions") {
      url.pathname = path;
      if (++forwardedCount % restartPeriod === 0) {
        await ACTIONS[forwardedCount % 2 === 0 ? "evict" : "abort"]({ stub });
      }
      return await newStub().fetch(new Request(url, request));
    }
    const client = connectObject(stub);
    try {
      const context = { env, request, namespace: env[className], stub, newStub, client };
      const result = await ACTIONS[path.slice(1)](context);
      return Response.json(result ?? null);
    } catch ({ name, code, message }: any) {
      return Response.json({ name, code, message });
    } finally {
      await client.close();
    }
  },
};
