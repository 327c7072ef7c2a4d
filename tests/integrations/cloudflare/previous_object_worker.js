/** A subclass with jobs, users and tokens. Release 0.6.0 runs it too. */
import { issueToken, PriorityQueue, Queue, Roles, Users } from "@kvorum/kvorum";
import { KvorumObject } from "@kvorum/kvorum/cloudflare/slim";

const HOUR_MS = 3_600_000;

export class Shop extends KvorumObject {
  constructor(state, env) {
    super(state, env, { rootPassword: "a long secret" });
    this.client = this.localClient();
    state.blockConcurrencyWhile(async () => {
      this.settings = (await this.client.get("settings"))?.text();
    });
    this.workOnAlarm("mails", {}, async ({ item }) => {
      await this.client.put(`sent/${item.text()}`, "");
    });
  }

  /** Leaves part of the data in pages, and the part from a transaction in the log. */
  async fill() {
    const { client, ctx: { storage } } = this;
    await new Roles(client).add("reader");
    await new Roles(client).grant("reader", "read", { prefix: "cart/" });
    await new Users(client).add("ann", "her password");
    await new Users(client).grant("ann", "reader");
    await new PriorityQueue(client, "exports").enqueue("urgent", 1);
    for (let at = 0; at < 30; at++) await client.put(`cart/${at}`, "x".repeat(50_000));
    await storage.transaction(async (transaction) => {
      await client.put("settings", "dark", { ttlSeconds: 3_600 });
      await new Queue(client, "mails").enqueue("reminder", { delayMs: HOUR_MS, jobId: "reminder" });
      await new PriorityQueue(client, "exports").enqueue("ordinary", 5);
      await transaction.setAlarm(Date.now() + HOUR_MS);
    });
    const permissions = [{ access: "read", range: "cart/1" }];
    return (await issueToken(client, { permissions, ttlSeconds: 3_600 })).token;
  }

  /** Reads everything, inside a transaction or outside. */
  describe(isInside) {
    const { client, ctx: { storage } } = this;
    const read = async () => ({
      keys: (await client.range({ all: true })).kvs
        .map((kv) => [kv.name, kv.value.length, kv.modRevision, `${kv.lease}`]),
      mails: await new Queue(client, "mails").counts(),
      exports: await new PriorityQueue(client, "exports").counts(),
      roles: await new Users(client).roles("ann"),
      alarm: await storage.getAlarm(),
    });
    return isInside ? storage.transaction(read) : read();
  }

  async remindNow() {
    const options = { jobId: "reminder", replace: true };
    const mails = new Queue(this.client, "mails");
    await this.ctx.storage.transaction(() => mails.enqueue(`${this.settings} reminder`, options));
  }
}

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, kind, className, name, ...path] = url.pathname.split("/");
    const stub = env[className].getByName(name);
    url.pathname = path.join("/");
    if (kind === "objects") return await stub.fetch(new Request(url, request));
    return Response.json(await stub[path[0]](await request.json()) ?? null);
  },
};
