/**
 * Serves a page that runs one Raft member in each tab. The server has no part in the cluster.
 *
 *     deno run -A demo/tabs/serve.ts [PORT]    default: 8000
 */
import { bundleForBrowser } from "../bundle.ts";

const scripts = new Map([
  ["/page.js", await bundleForBrowser(new URL("page.ts", import.meta.url))],
  ["/worker.js", await bundleForBrowser(new URL("worker.ts", import.meta.url))],
]);
const page = await Deno.readTextFile(new URL("index.html", import.meta.url));

Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.args[0] ?? 8000) }, ({ url }) => {
  const script = scripts.get(new URL(url).pathname);
  const [type, body] = script === undefined ? ["html", page] : ["javascript", script];
  return new Response(body, { headers: { "content-type": `text/${type}; charset=utf-8` } });
});
