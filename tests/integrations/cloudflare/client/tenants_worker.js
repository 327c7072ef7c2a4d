/** Clients of a Worker that has one store per tenant. */
import { AsyncLocalStorage } from "node:async_hooks";
import { env } from "cloudflare:workers";
import { lock, Queue } from "@kvorum/kvorum";
import { connectObject, KvorumObject } from "@kvorum/kvorum/cloudflare/slim";

export class Store extends KvorumObject {
  reset() {
    this.ctx.abort();
  }
}

const tenant = new AsyncLocalStorage();
const byContext = connectObject(() => env.Store.getByName(tenant.getStore()));
const byName = connectObject(env.Store, "named");
const byId = connectObject(env.Store, env.Store.idFromName("named"), { locationHint: "weur" });

const outcomeOf = (promise) => promise.then(() => "ok", ({ message }) => message);
const valuesOf = async (name) =>
  (await connectObject(env.Store, name).range({ all: true })).kvs.map((kv) => kv.text());

const USES = {
  put: (name) => byContext.put(name, name),
  get: () => byContext.get("key"),
  enqueue: (name) => new Queue(byContext, "jobs").enqueue(name),
  lock: () => lock(byContext, "lock", () => {}),
  watch: () => byContext.watch("key").opened(),
};

const ACTIONS = {
  /** Serves the tenants together, as the consumer of a batch of messages does. */
  batch: ([use, ...names]) =>
    Promise.all(names.map((name) => outcomeOf(tenant.run(name, USES[use], name)))),
  /** The second write runs as a socket's listener does, outside its request's context. */
  async loseContext([name]) {
    await tenant.run(name, USES.put, name);
    return outcomeOf(USES.put("outside"));
  },
  /** Each tenant's context is emptied when its work ends. */
  async clearContexts([prefix, ...names]) {
    const client = connectObject(() => env.Store.getByName(prefix + tenant.getStore().get("name")));
    const outcomes = [];
    for (const name of names) {
      const context = new Map([["name", name]]);
      outcomes.push(await outcomeOf(tenant.run(context, () => client.put(name, name))));
      context.clear();
    }
    return outcomes;
  },
  /** Each call of the function chooses the tenant's next shard. */
  chooseShards([count, ...names]) {
    let calls = 0;
    const choose = () => env.Store.getByName(`${tenant.getStore()} ${calls++ % count}`);
    const client = tenant.run(names[0], connectObject, choose);
    return Promise.all(
      names.map((name) => outcomeOf(tenant.run(name, () => client.put(name, "")))),
    );
  },
  /** The first tenant has an object of its own at every second call, and the others never. */
  shareObject(names) {
    let calls = 0;
    const choose = () =>
      env.Store.getByName(tenant.getStore() === names[0] && calls++ % 2 === 0 ? "own" : "shared");
    const client = tenant.run(names[0], connectObject, choose);
    return Promise.all(
      names.map((name) => outcomeOf(tenant.run(name, () => client.put(name, name)))),
    );
  },
  values: ([name]) => valuesOf(name),
  /** The variable changes as if another request had set it. No write is awaited. */
  async changeVariable() {
    let name = "kept";
    const client = connectObject(() => env.Store.getByName(name));
    const writes = ["other", "kept", "other", "kept"].map((next, at) => {
      name = next;
      return client.put("key", `${at}`);
    });
    name = "other";
    await client.close();
    return (await Promise.all(writes)).map(({ revision }) => revision);
  },
  async named([value], ctx) {
    await byName.put("key", value);
    await outcomeOf(env.Store.getByName("named").reset());
    await byName.watch("key").opened();
    const clients = [byName, byId, connectObject(ctx.exports.Store, "named")];
    return await Promise.all(clients.map(async (client) => (await client.get("key")).text()));
  },
};

export default {
  async fetch(request, _env, ctx) {
    const action = new URL(request.url).pathname.split("/").at(-1);
    return Response.json(await ACTIONS[action](await request.json(), ctx));
  },
};
