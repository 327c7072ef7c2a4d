/**
 * Type-checks each module against its own platform's library only. `setTimeout`, `console` and
 * `TextEncoder` then do not exist in an ECMAScript module, and `Deno` does not in a Web module.
 */
import { pathToFileURL } from "node:url";
import { moduleOf, MODULES, type Platform } from "./layers.ts";
import { runDeno } from "./run_deno.ts";
import { isFile, sourceFiles } from "./source_files.ts";
import { temporaryDirectory } from "./temporary_directory.ts";

const LIBRARIES: Readonly<Record<Platform, readonly string[]>> = {
  ecmascript: ["esnext"],
  web: ["esnext", "dom", "dom.iterable", "dom.asynciterable"],
  server: ["deno.window", "deno.unstable"],
};

/** Reports type errors in the modules of `platform` below `root`. */
export async function checkPlatform(root: string, platform: Platform): Promise<string[]> {
  const files = [...sourceFiles(root, "src"), ...(isFile(root, "mod.ts") ? ["mod.ts"] : [])]
    .filter((file) => MODULES[moduleOf(file) ?? ""]?.platform === platform);
  if (files.length === 0) return [];
  using folder = temporaryDirectory("platform");
  const config = `${folder.path}/deno.json`;
  await Deno.writeTextFile(config, JSON.stringify(configFor(root, platform)));
  const args = ["check", "--quiet", "--no-lock", "--config", config, ...files];
  const { ok, output } = await runDeno(root, args);
  return ok ? [] : [`Type errors with only the ${platform} APIs available:\n${output.trim()}`];
}

/** The repository's own settings with another library, so that the two cannot drift apart. */
function configFor(root: string, platform: Platform): unknown {
  const config = JSON.parse(Deno.readTextFileSync(`${root}/deno.json`));
  const rootUrl = pathToFileURL(`${Deno.realPathSync(root)}/`);
  const imports: Record<string, string> = { ...config.imports };
  for (const member of config.workspace ?? []) {
    const { name, exports } = JSON.parse(Deno.readTextFileSync(`${root}/${member}/deno.json`));
    for (const [subpath, file] of Object.entries<string>(exports)) {
      imports[name + subpath.slice(1)] = new URL(file, new URL(`${member}/`, rootUrl)).href;
    }
  }
  const compilerOptions = { ...config.compilerOptions, lib: LIBRARIES[platform] };
  return { imports, compilerOptions, unstable: config.unstable, nodeModulesDir: "none" };
}
