import { assertEquals } from "@std/assert";
import { gzipSync } from "node:zlib";
import { run } from "../../../tools/release/npm_package.ts";
import { compareSize } from "../../../tools/sizes.ts";
import { npmProgram } from "../../runtimes/npm_program.ts";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { installedPackage } from "../../support/bundle_program.ts";
import { blocksOf } from "./guide.ts";

Deno.test(
  "the guide's slim Worker is at most 10% larger than in the last release",
  { ignore },
  async () => {
    const project = await installedPackage();
    await Deno.writeTextFile(`${project}/worker.js`, blocksOf("hosts/cloudflare.md", "js")[0]);
    const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
    const flags = ["--bundle", "--minify", "--format=esm", "--external:cloudflare:workers"];
    const args = ["worker.js", ...flags, "--conditions=workerd,worker,browser"];
    const { length } = gzipSync(await run(esbuild, args, { cwd: project }));
    assertEquals(compareSize("the guide's slim Worker", length), []);
  },
);
