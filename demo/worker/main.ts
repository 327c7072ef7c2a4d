/**
 * The shopping cart of `demo/cart` on Cloudflare Workers, with its store in a Durable Object. The
 * object also sends a delayed reminder and counts all items on a schedule, from its alarm. Both
 * only log.
 *
 *     npx wrangler dev --cwd demo/worker
 */
import { Queue } from "@kvorum/kvorum";
import { connectObject, KvorumObject, type ObjectNamespace } from "@kvorum/kvorum/cloudflare";
import { serveSession } from "../cart/sessions.ts";

/** The bindings and variables of `wrangler.jsonc`, and an optional secret. */
interface Env {
  readonly KVORUM: ObjectNamespace & {
    getByName(name: string): { fetch(request: Request): Promise<Response> };
  };
  readonly REMINDER_SECONDS: string;
  readonly REPORT_SECONDS: string;
  readonly KVORUM_ROOT_PASSWORD?: string;
}

/** Browsers log in with scoped tokens, so without the secret, the store needs no password. */
export class CartStore extends KvorumObject {
  constructor(state: object, env: Env) {
    super(state, env, { tokensOnly: env.KVORUM_ROOT_PASSWORD === undefined });
    const client = this.localClient();
    const countItems = async (prefix: string) =>
      (await client.range({ prefix }, { countOnly: true })).count;

    this.workOnAlarm("reminders", {}, async ({ item }) => {
      const user = item.text();
      log(`reminder to ${user}: your cart has ${await countItems(`cart/${user}/`)} items`);
    });
    const when = { everySeconds: Number(env.REPORT_SECONDS), ttlSeconds: 5 };
    this.scheduleOnAlarm("report", when, async ({ time }) => {
      log(`report for ${time.toISOString()}: all carts have ${await countItems("cart/")} items`);
    });
  }
}

/** Stands in for sending mail. */
function log(message: string): void {
  // deno-lint-ignore no-console -- Wrangler shows the log
  console.log(message);
}

export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const { origin, pathname } = new URL(request.url);
    if (pathname.startsWith("/kvorum/")) return await env.KVORUM.getByName("cart").fetch(request);
    if (pathname === "/endpoints") return Response.json([origin]);
    await using client = connectObject(env.KVORUM, "cart");
    const user = pathname === "/sign-in" ? await request.clone().text() : null;
    const response = await serveSession(client, request);
    if (user !== null && response?.ok) {
      const delayMs = 1_000 * Number(env.REMINDER_SECONDS);
      await new Queue(client, "reminders").enqueue(user, { delayMs, jobId: user });
    }
    return response ?? new Response("Not found", { status: 404 });
  },
};
