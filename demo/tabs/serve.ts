/**
 * Serves a page that runs one Raft member in each tab. The server has no part in the cluster.
 *
 *     deno run -A demo/tabs/serve.ts [PORT]    default: 8000
 */
import { serveFile } from "./files.ts";

Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.args[0] ?? 8000) }, ({ url }) => {
  // Every path that names no script or style sheet gets the page.
  const name = new URL(url).pathname.split("/").at(-1)!;
  return serveFile(/\.(js|css)$/.test(name) ? name : "");
});
