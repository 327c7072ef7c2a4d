/**
 * Serves the playground and the cluster of tabs. Builds the pages first, unless they are current.
 *
 *     deno task demo [--port N]    default: 8080
 */
import { parseArgs } from "node:util";
import { buildSite } from "./build_site.ts";
import { demoSite } from "./demo_site.ts";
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
Deno.serve({
  hostname: "127.0.0.1",
  port: Number(values.port),
  onListen({ port }) {
    say(`Playground: http://127.0.0.1:${port}`);
    say(`A cluster of tabs: http://127.0.0.1:${port}/tabs/`);
  },
}, demoSite(DIRECTORY));
