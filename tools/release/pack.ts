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
import { temporaryDirectory } from "../temporary_directory.ts";

checkArguments(import.meta.url);
const root = Deno.cwd();
await deno(root, "run", "-A", "tools/release/prepare.ts");
const { scripts: _scripts, ...manifest } = packageJson;
using staged = temporaryDirectory("pack");
// npm chooses among these files as it would in the checkout.
for (const path of ["LICENSE", "node_modules", "dist/package"]) {
  cpSync(`${root}/${path}`, `${staged.path}/${path}`, { recursive: true });
}
await copyManual(root, staged.path, "dist/package/library/types");
await writeJson(`${staged.path}/package.json`, manifest);
say(basename(await packInto(staged.path, `${root}/dist`)));
