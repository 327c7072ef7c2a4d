/** The application server: the page's files, sessions, and a scoped token for each user's cart. */
import type { KvorumClient } from "@kvorum/kvorum";
import { bundleForBrowser } from "../bundle.ts";
import { serveSession } from "./sessions.ts";

/**
 * Returns the application's request handler.
 * @param client A client that may read and write `cart/` and `cart-sessions/`.
 * @param endpoints The URLs at which browsers reach Kvorum.
 */
export async function cartApp(
  client: KvorumClient,
  endpoints: readonly string[],
): Promise<(request: Request) => Promise<Response>> {
  const read = (name: string) => Deno.readTextFile(new URL(name, import.meta.url));
  const bundle = (name: string) => bundleForBrowser(new URL(name, import.meta.url));
  const files = new Map([
    ["/", ["text/html", await read("index.html")]],
    ["/offline.js", ["text/javascript", await read("offline.js")]],
    ["/page.js", ["text/javascript", await bundle("page.tsx")]],
    ["/worker.js", ["text/javascript", await bundle("worker.ts")]],
    ["/endpoints", ["application/json", JSON.stringify(endpoints)]],
  ]);
  return async (request) => {
    const response = await serveSession(client, request);
    if (response !== null) return response;
    const [type, body] = files.get(new URL(request.url).pathname) ?? [];
    if (type === undefined) return new Response("Not found", { status: 404 });
    return new Response(body, { headers: { "content-type": `${type}; charset=utf-8` } });
  };
}
