/** The tarball of `deno task pack`, installed outside the checkout. */
import { dirname } from "node:path";
import denoJson from "../../deno.json" with { type: "json" };
import type { RuntimeName } from "../../src/server/runtime/runtime.ts";
import { run } from "../../tools/release/npm_package.ts";
import { bun, node, runtimesIgnored } from "../runtimes/runtimes.ts";
import { builtOnce } from "../support/built_once.ts";
import { SITE_INPUTS } from "../support/built_site.ts";
import { cloneCheckout } from "./project.ts";

/** The folders that the package is built from, besides the product. */
const INPUTS = [...SITE_INPUTS, "deploy", "docs", "std", "tools/docs"];

/** An installation that all test files share. Do not write to it. */
export interface InstalledTarball {
  readonly tarball: string;
  /** The project that depends on the tarball. */
  readonly project: string;
  /** The path of the `kvorum` command. */
  readonly kvorum: string;
}

/** Packs and installs the checkout, unless its sources are unchanged since the last time. */
export async function installedTarball(): Promise<InstalledTarball> {
  const name = `kvorum-kvorum-${denoJson.version}.tgz`;
  const project = await builtOnce("tarball", async (cwd) => {
    const clone = `${cwd}/clone`;
    await cloneCheckout(clone);
    await run(Deno.execPath(), ["task", "pack"], { cwd: clone });
    const changes = await run("git", ["status", "--porcelain"], { cwd: clone });
    if (changes !== "") throw new Error(`Packing has changed the checkout:\n${changes}`);
    await Deno.rename(`${clone}/dist/${name}`, `${cwd}/${name}`);
    await Deno.remove(clone, { recursive: true });
    await Deno.writeTextFile(`${cwd}/package.json`, '{ "type": "module" }');
    await run("npm", ["install", "--no-audit", "--no-fund", "--omit=optional", `./${name}`], {
      cwd,
    });
  }, INPUTS);
  return { tarball: `${project}/${name}`, project, kvorum: `${project}/node_modules/.bin/kvorum` };
}

/** The variables with which a shell finds the installed `kvorum`, and that runs on `runtime`. */
export async function installedEnvironment(runtime: RuntimeName): Promise<Record<string, string>> {
  const programs = [(await installedTarball()).kvorum];
  if (!runtimesIgnored) programs.push(await node());
  if (runtime === "bun") programs.push(await bun());
  const folders = [...programs, Deno.execPath()].map((program) => dirname(program));
  return {
    PATH: [...folders, Deno.env.get("PATH")].join(":"),
    KVORUM_RUNTIME: runtime,
    // The suite may run under npx, which the command would take for its own parent.
    npm_execpath: "",
  };
}
