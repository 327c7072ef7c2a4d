/** A site whose pages run the scripts that a test sends them. */
import { connect, type KvorumClient } from "../../../src/client/mod.ts";
import { inPage } from "../../backend/serverless/indexeddb/site.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/until.ts";
import type { Tab } from "./driven_page.ts";

/** A running site and its cluster. */
export interface LifeSite extends AsyncDisposable {
  readonly url: string;
  readonly clientUrl: string;
  readonly client: KvorumClient;
  /** Responses that replace the usual ones, by path. */
  readonly routes: Map<string, (url: URL) => Response | Promise<Response>>;
}

const PAGE = `<!doctype html><script type="module" src="/page.js"></script>`;

/** A cluster, and a site on which a page's query parameters become headers of its response. */
export async function startSite(pageFile = "life_page.ts"): Promise<LifeSite> {
  await using resources = new AsyncDisposableStack();
  const cluster = resources.use(new LocalCluster(1, ["--storage", "memory", "--cors", "*"]));
  const [page, worker, busy] = await Promise.all([
    bundleProgram(new URL(pageFile, import.meta.url)),
    bundleProgram(new URL("../../chaos/hosts/replica_worker.ts", import.meta.url)),
    bundleProgram(new URL("busy_worker.ts", import.meta.url)),
    cluster.start(),
  ]);
  const routes: LifeSite["routes"] = new Map();
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    const { pathname, searchParams } = new URL(url);
    const route = routes.get(pathname);
    if (route !== undefined) return route(new URL(url));
    const script = { "/page.js": page, "/worker.js": worker, "/busy.js": busy }[pathname];
    const headers = new Headers([...searchParams]);
    headers.set("content-type", script === undefined ? "text/html" : "text/javascript");
    headers.set("access-control-allow-origin", "*");
    return new Response(script ?? PAGE, { headers });
  });
  resources.use(server);
  const [{ clientUrl }] = cluster.members;
  const client = resources.use(connect(clientUrl, { deadlineMs: 60_000 }));
  const url = `http://127.0.0.1:${server.addr.port}/`;
  return Object.assign(resources.move(), { url, clientUrl, client, routes });
}

/**
 * A script that sets the globals `replica`, and `view` with the names of the keys under `prefix`.
 */
export function openReplica(endpoint: string, prefix: string, options = ""): string {
  return `globalThis.replica = await kvorum.openBrowserReplica(
      { worker: "/worker.js", endpoints: ["${endpoint}"], ${options} });
    globalThis.view = await kvorum.Live.follow(
      replica.client, { prefix: "${prefix}" }, (keys) => [...keys.keys()].join());`;
}

/** Waits until an expression in a tab has a value. */
export function untilEquals(tab: Tab, expression: string, expected: unknown): Promise<void> {
  return until(async () => await inPage(tab, `return ${expression};`) === expected);
}

/** An expression that counts the stored copies and their markers. */
export const COPY_COUNT =
  `(await indexedDB.databases()).filter(({ name }) => name.includes("-copy-")).length`;

/**
 * Waits until the worker has stored its copy. A page that leaves during that write can block the
 * copy's deletion in WebKit (bug 324094).
 */
export async function untilStored(tab: Tab): Promise<void> {
  await untilEquals(tab, COPY_COUNT, 1);
  await untilHasKey(tab, "-copy-", "newest");
}

/** Waits until the database whose name contains `part` has a key. */
export async function untilHasKey(tab: Tab, part: string, key: string): Promise<void> {
  const hasKey = `const result = (request) =>
      new Promise((resolve) => request.onsuccess = () => resolve(request.result));
    const name = (await indexedDB.databases()).find(({ name }) => name.includes("${part}"))?.name;
    if (name === undefined) return false;
    const database = await result(indexedDB.open(name));
    const count = await result(database.transaction("kvorum").objectStore("kvorum").count("${key}"));
    database.close();
    return count === 1;`;
  await until(() => inPage(tab, hasKey));
}

/**
 * Runs a script that leaves the page, and waits until the next page requests `/arrived`.
 *
 * Why: a driver may never respond to a call during which the page leaves, so none is made
 * meanwhile.
 */
export async function navigate({ routes }: LifeSite, tab: Tab, script: string): Promise<void> {
  const go = Promise.withResolvers<Response>();
  let hasArrived = false;
  routes.set("/go", () => go.promise);
  routes.set("/arrived", () => {
    hasArrived = true;
    return new Response();
  });
  await inPage(tab, `fetch("/go").then(() => { ${script} });`)
    .finally(() => go.resolve(new Response()));
  await until(() => hasArrived);
}
