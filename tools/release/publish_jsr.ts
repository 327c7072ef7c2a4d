/**
 * Publishes the package to JSR with the dashboard built in. A plain `deno publish` would leave the
 * dashboard out. Flags go to `deno publish`.
 *
 *     deno task publish:jsr [--dry-run] [--token TOKEN]
 */
import { checkArguments, isHelp } from "../program.ts";
import { embedSite, SITE_MODULE, withSite } from "./embed_site.ts";
import { jsrDeno } from "./jsr_deno.ts";
import { copySource } from "./source_tree.ts";

checkArguments(import.meta.url, Deno.args.filter(isHelp));
using tree = await copySource(Deno.cwd());
await withSite(tree.path, (site) => embedSite(site, `${tree.path}/${SITE_MODULE}.ts`));
const command = new Deno.Command(await jsrDeno(), {
  args: ["publish", ...Deno.args],
  cwd: tree.path,
});
Deno.exitCode = (await command.spawn().status).code;
