/** The calls that depend on `cloudflare:workers`, which the client imports at run time. */
import { connectObject } from "@kvorum/kvorum/cloudflare/client";
import { KvorumObject } from "@kvorum/kvorum/cloudflare/slim";

export class Store extends KvorumObject {
  restart() {
    this.ctx.abort("restarted");
  }
}

const span = { setAttributes() {}, setStatus() {}, end() {} };

const ACTIONS = {
  forget(client, _env, [n]) {
    client.put(`forgotten/${n}`, "");
    client.put(`forgotten/expiring/${n}`, "", { ttlSeconds: 600 });
  },
  trace() {
    const trace = { getTracer: () => ({ startSpan: () => span }) };
    globalThis[Symbol.for("opentelemetry.js.api.1")] = { trace };
  },
  count: async (client) => (await client.range({ prefix: "forgotten/" })).count,
  async putAroundRestart(client, env) {
    await client.put("step", "1");
    await Promise.allSettled([env.Store.getByName("app").restart()]);
    return await client.put("step", "2").then(() => "stored", ({ code }) => code);
  },
};

export default {
  async fetch(request, env) {
    const action = new URL(request.url).pathname.split("/").at(-1);
    const input = await request.json();
    await using client = connectObject(env.Store.getByName("app"));
    return Response.json(await ACTIONS[action](client, env, input) ?? null);
  },
};
