/**
 * Serves the playground on this machine. Builds it first, unless the built pages are current.
 *
 *     deno task demo [--port N]    default: 8080
 */
import { parseArgs } from "node:util";
import { notFound } from "../src/api/gateway/responses.ts";
import { withDashboard } from "../src/server/serve/ports/dashboard.ts";
import { buildSite } from "./build_site.ts";
import { checkArguments } from "./program.ts";
import { say } from "./say.ts";
import { isCurrent, withStamp } from "./site_stamp.ts";

checkArguments(import.meta.url);

const DIRECTORY = "dist/site";

const { values } = parseArgs({ options: { port: { type: "string", default: "8080" } } });
const root = Deno.cwd();
if (!isCurrent(root, DIRECTORY)) {
  say(`Building the pages in ${DIRECTORY}/, which takes up to a minute…`);
  await withStamp(root, DIRECTORY, () => buildSite(root, DIRECTORY));
}
const files = withDashboard(({ url }) => Promise.resolve(notFound(url)), DIRECTORY);
/**
 * A member serves the dashboard at its root. There is no cluster here, so redirect to the
 * playground.
 */
const handler = (request: Request) =>
  new URL(request.url).pathname === "/"
    ? Response.redirect(new URL("/playground", request.url))
    : files(request);
Deno.serve({
  hostname: "127.0.0.1",
  port: Number(values.port),
  onListen: ({ port }) => say(`Playground: http://127.0.0.1:${port}`),
}, handler);
