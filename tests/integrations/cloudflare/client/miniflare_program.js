/** Runs in Node.js beside the bundled `costs_worker.js`. Its argument is Wrangler's directory. */
import { connectObject } from "@kvorum/kvorum/cloudflare/client";

const { argv, cwd, getBuiltinModule, stdout } = globalThis.process;
const { Miniflare, convertV4MiniflareOptions } = getBuiltinModule("module")
  .createRequire(`${argv[2]}/`)("miniflare");
const miniflare = new Miniflare(convertV4MiniflareOptions({
  // Miniflare must contact no service of Cloudflare's.
  cf: false,
  host: "127.0.0.1",
  modulesRoot: cwd(),
  modules: [{ type: "ESModule", path: `${cwd()}/costs_worker.js` }],
  compatibilityDate: "2026-06-01",
  durableObjects: { Store: { className: "Store", useSQLite: true } },
}));
try {
  const namespace = await miniflare.getDurableObjectNamespace("Store");
  const client = connectObject(namespace, "app", { deadlineMs: 60_000 });
  const watch = client.watch("key", { signal: AbortSignal.timeout(30_000) });
  await watch.opened();
  await client.put("key", "value", { ttlSeconds: 600 });
  for await (const { events } of watch) {
    stdout.write(events[0].kv.text());
    break;
  }
  await client.close();
} finally {
  await miniflare.dispose();
}
