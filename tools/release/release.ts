/**
 * Builds the release files in dist/release and tests them as installed packages.
 *
 *     deno task release               from a clean checkout, with @std from JSR
 *     deno task release --dirty       allow uncommitted changes
 *     deno task release --local-std   take @std from std/, for a trial without JSR
 *     deno task release vite bills    build nothing, and run only the named checks
 */
import { basename } from "node:path";
import { npmPackage } from "../../tests/runtimes/npm_program.ts";
import { runSteps } from "../ok.ts";
import { checkArguments } from "../program.ts";
import { say } from "../say.ts";
import { sourceFiles } from "../source_files.ts";
import { temporaryDirectory } from "../temporary_directory.ts";
import { billOfMaterials } from "./bill_of_materials.ts";
import { RELEASE_CHECKS } from "./checks.ts";
import { buildCommand } from "./command.ts";
import { withSite } from "./embed_site.ts";
import { installedPackage } from "./inner_packages.ts";
import { buildLibrary } from "./library.ts";
import { copyManual } from "./manual.ts";
import { emptyDirectory, type Identity, packInto, run, writeJson } from "./npm_package.ts";
import { copySource } from "./source_tree.ts";

/** The build function of each package. */
const PACKAGES = { "@kvorum/kvorum": buildLibrary, kvorum: buildCommand };

/** Writes all release files to `into`. The packages are built from the tree `source`. */
async function makeRelease(root: string, source: string, into: string): Promise<void> {
  const identity: Identity = JSON.parse(await Deno.readTextFile(`${root}/deno.json`));
  const changes = changesOf(identity.version, await Deno.readTextFile(`${root}/CHANGELOG.md`));
  await Deno.writeTextFile(`${into}/CHANGES.md`, changes);
  const lock = JSON.parse(await Deno.readTextFile(`${root}/deno.lock`));
  await withSite(source, async (site) => {
    for (const [name, build] of Object.entries(PACKAGES)) {
      using directory = temporaryDirectory("release");
      const parts = await build(source, site, directory.path);
      if (name === "kvorum") {
        parts.push(installedPackage(await npmPackage("deno", Deno.version.deno)));
      } else await copyManual(root, directory.path, "types");
      const tarball = await packInto(directory.path, into);
      const bill = billOfMaterials(name, identity, parts, lock);
      await writeJson(tarball.replace(/\.tgz$/, ".cdx.json"), bill);
    }
  });
  for (const path of sourceFiles(root, "deploy", /./)) {
    await Deno.copyFile(`${root}/${path}`, `${into}/${basename(path)}`);
  }
  await writeChecksums(into);
}

/** The changelog section of one version. */
export function changesOf(version: string, changelog: string): string {
  const [, ...parts] = changelog.split(/^(?=## )/m);
  const part = parts.find((each) => each.slice(3).replace(/^\[/, "").startsWith(version));
  if (part === undefined) {
    throw new Error(`CHANGELOG.md has no section for ${version}`);
  }
  return `${part.trim()}\n`;
}

/** Writes the file that `sha256sum --check` reads. */
async function writeChecksums(directory: string): Promise<void> {
  const names = [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
  const lines = await Promise.all(names.map(async (name) => {
    const bytes = await Deno.readFile(`${directory}/${name}`);
    const hash = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toHex();
    return `${hash}  ${name}\n`;
  }));
  await Deno.writeTextFile(`${directory}/SHA256SUMS`, lines.join(""));
}

async function main(args: readonly string[]): Promise<number> {
  const root = Deno.cwd();
  const names = args.filter((arg) => !arg.startsWith("--"));
  const isTrial = args.includes("--local-std");
  if (names.length === 0) {
    const changed = await run("git", ["status", "--porcelain"], { cwd: root });
    if (changed !== "" && !args.includes("--dirty")) {
      say(`Commit these changes first, or pass --dirty:\n${changed}`);
      return 1;
    }
    const into = `${root}/dist/release`;
    await emptyDirectory(into);
    using tree = isTrial ? null : await copySource(root);
    await makeRelease(root, tree?.path ?? root, into);
    for (const { name } of Deno.readDirSync(into)) {
      say(`${name.padEnd(32)} ${(Deno.statSync(`${into}/${name}`).size / 1024).toFixed(0)} kB`);
    }
  }
  const chosen = RELEASE_CHECKS.filter(({ name }) => names.length === 0 || names.includes(name));
  // The first check measures time, so it runs alone.
  const failed = await runSteps(root, chosen.slice(0, 1));
  failed.push(...await runSteps(root, chosen.slice(1)));
  if (failed.length > 0) say(`Failed: ${failed.join(", ")}`);
  else if (isTrial) say("All checks passed. Do not publish: these files contain a repack of @std.");
  else say("All checks passed. See tools/release/README.md for how to publish.");
  return failed.length === 0 ? 0 : 1;
}

if (import.meta.main) {
  checkArguments(import.meta.url);
  Deno.exit(await main(Deno.args));
}
