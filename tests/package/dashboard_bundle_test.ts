/** What a bundler finds in the installed package: the dashboard, and source maps. */
import { assert, assertEquals } from "@std/assert";
import { existsSync, globSync } from "node:fs";
import { dirname } from "node:path";
import { run } from "../../tools/release/npm_package.ts";
import { npmProgram } from "../runtimes/npm_program.ts";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { installedTarball } from "./installed.ts";

/** The start of the dashboard's page in base64 of gzip. */
const DASHBOARD = /"cluster\.html", ?"H4sI/;

Deno.test("only a page's bundle and the slim object omit the dashboard", {
  ignore: runtimesIgnored,
}, async () => {
  const { project } = await installedTarball();
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  const hasDashboard = async (entry: string, ...flags: string[]) => {
    const outdir = tempDirectory();
    const options = ["--bundle", "--splitting", "--format=esm", "--external:cloudflare:workers"];
    const args = [`@kvorum/kvorum/${entry}`, ...options, ...flags, `--outdir=${outdir}`];
    await run(esbuild, args, { cwd: project });
    return [...Deno.readDirSync(outdir)]
      .some(({ name }) => DASHBOARD.test(Deno.readTextFileSync(`${outdir}/${name}`)));
  };
  assertEquals(
    {
      page: await hasDashboard("serverless", "--platform=browser"),
      worker: await hasDashboard("serverless", "--conditions=workerd,worker,browser"),
      server: await hasDashboard("serverless", "--platform=node"),
      durableObject: await hasDashboard("cloudflare", "--platform=browser"),
      slimObject: await hasDashboard("cloudflare/slim", "--conditions=workerd,worker,browser"),
    },
    { page: false, worker: true, server: true, durableObject: true, slimObject: false },
  );
});

Deno.test("no script of the package names a source map that is missing", {
  ignore: runtimesIgnored,
}, async () => {
  const { project } = await installedTarball();
  const scripts = globSync(`${project}/node_modules/@kvorum/kvorum/**/*.{js,mjs}`);
  assert(scripts.some((path) => path.endsWith("/comlink.mjs")));
  const broken = scripts.filter((path) => {
    const map = /^\/\/# sourceMappingURL=(.*\.map)$/m.exec(Deno.readTextFileSync(path))?.[1];
    return map !== undefined && !existsSync(`${dirname(path)}/${map}`);
  });
  assertEquals(broken, []);
});
