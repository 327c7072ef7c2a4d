import { assertLess } from "@std/assert";
import { gzipSync } from "node:zlib";
import { run } from "../../../tools/release/npm_package.ts";
import { npmProgram } from "../../runtimes/npm_program.ts";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { installedPackage } from "../../support/bundle_program.ts";
import { blocksOf } from "./guide.ts";

Deno.test("the guide's slim Worker is under 260 KiB after gzip", { ignore }, async () => {
  const project = await installedPackage();
  await Deno.writeTextFile(`${project}/worker.js`, blocksOf("hosts/cloudflare.md", "js")[0]);
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.25.5", "bin/esbuild");
  const flags = ["--bundle", "--minify", "--format=esm", "--external:cloudflare:workers"];
  const args = ["worker.js", ...flags, "--conditions=workerd,worker,browser"];
  assertLess(gzipSync(await run(esbuild, args, { cwd: project })).length, 260 * 1_024);
});
