/**
 * Builds the npm tarball with the library and the command, in dist.
 *
 * The tarball's manifest has no `prepare` script. Only an install from git needs that script, and
 * npm warns of it at each install.
 */
import { cpSync } from "node:fs";
import { basename } from "node:path";
import packageJson from "../../package.json" with { type: "json" };
import { checkArguments } from "../program.ts";
import { say } from "../say.ts";
import { copyManual } from "./manual.ts";
import { deno, packInto, writeJson } from "./npm_package.ts";

checkArguments(import.meta.url);
const root = Deno.cwd();
await deno(root, "run", "-A", "tools/release/prepare.ts");
const { scripts: _scripts, ...manifest } = packageJson;
const staged = await Deno.makeTempDir({ prefix: "kvorum-pack-" });
try {
  // npm chooses among these files as it would in the checkout.
  for (const path of ["LICENSE", "node_modules", "dist/package"]) {
    cpSync(`${root}/${path}`, `${staged}/${path}`, { recursive: true });
  }
  await copyManual(root, staged, "dist/package/library/types");
  await writeJson(`${staged}/package.json`, manifest);
  say(basename(await packInto(staged, `${root}/dist`)));
} finally {
  await Deno.remove(staged, { recursive: true });
}
