/**
 * Builds dist/package, the contents of the package that package.json describes. npm runs this for
 * an install from git, and pack.ts for the tarball.
 */
import { cpSync, existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { posix, sep } from "node:path";
import { assert } from "../../src/base/assert.ts";
import { checkArguments } from "../program.ts";
import { buildCommand } from "./command.ts";
import { withSite } from "./embed_site.ts";
import type { InnerPackage } from "./inner_packages.ts";
import { buildLibrary } from "./library.ts";
import { selectManual } from "./manual.ts";
import { emptyDirectory } from "./npm_package.ts";

/** Files of dependencies that no runtime loads. Their licences stay. */
const NOT_LOADED =
  /(?<!licen[cs]e)\.md$|\.(map|html|yml|[cm]?ts|test\.js)$|\/(tests?|docs)$|^yaml\/browser$/i;
/** Other builds of packages whose ES module the library imports, and hashes it does not use. */
const NOT_IMPORTED = [
  /^(aws4fetch|croner)\/dist\/.*\.(cjs|umd)\b/,
  /^@exodus\/bytes\/(base(32|58)|bech32|crc|wif|whatwg|multi-byte|fallback\/multi-byte)/,
  /^bcryptjs\/umd$/,
  /^comlink\/.*\.min\./,
  /^idb-keyval\/dist\/(compat|umd)\./,
  /^@noble\/hashes\/(argon2|_?blake|sha3|scrypt|eskdf|webcrypto)/,
];
/** The last line of a script that has a source map. */
const SOURCE_MAP_COMMENT = /^\/\/# sourceMappingURL=.*\.map$/m;
/** The declaration in `src/api/site/embedded_site.ts`, as a bundler writes it. */
const DEFINES_PAGES = /\bvar EMBEDDED_SITE ?=/;
/** Bundlers also read `sideEffects` in a checkout, where any module may have them. */
const SOURCES = ["**/*.ts", "**/*.tsx"];
/** The fields that package.json repeats from the library's manifest. */
const SHARED_FIELDS = [
  "type",
  "imports",
  "sideEffects",
  "dependencies",
  "bundleDependencies",
  "peerDependencies",
  "peerDependenciesMeta",
];

checkArguments(import.meta.url);
const root = Deno.cwd();
const [library, command] = ["library", "command"].map((name) => `${root}/dist/package/${name}`);
await emptyDirectory(`${root}/dist/package`);
const [used] = await withSite(
  root,
  (site) => Promise.all([buildLibrary(root, site, library), buildCommand(root, site, command)]),
);
await sharePages();
await bundleDependencies(used);
await dropInnerManifest();
await selectManual(root, "dist/package");

/** Makes the command serve the pages that the library embeds, so that they ship once. */
async function sharePages(): Promise<void> {
  const scriptWithPages = (directory: string): string => {
    const found = readdirSync(directory).filter((name) =>
      DEFINES_PAGES.test(Deno.readTextFileSync(`${directory}/${name}`))
    );
    assert(found.length === 1, `${found.length} scripts in ${directory} define the pages`);
    return `${directory}/${found[0]}`;
  };
  const empty = scriptWithPages(`${command}/src/server`);
  const filled = posix.relative(posix.dirname(empty), `${library}/shared/site.js`);
  await Deno.writeTextFile(empty, `export { EMBEDDED_SITE } from "${filled}";\n`);
  await Deno.remove(`${command}/dist`, { recursive: true });
}

/**
 * Copies the library's dependencies, in the versions of deno.lock, to node_modules, where npm finds
 * `bundleDependencies`. Yarn ignores bundled packages, and installs `dependencies` instead.
 */
async function bundleDependencies(packages: readonly InnerPackage[]): Promise<void> {
  for (const { name, directory } of packages) {
    if (directory === undefined || name === "deno-std") continue;
    const copy = `${root}/node_modules/${name}`;
    await emptyDirectory(copy);
    cpSync(directory, copy, { recursive: true });
    await prune(name, copy);
  }
}

/** Deletes the files of a package that the library never loads. */
async function prune(name: string, directory: string): Promise<void> {
  const paths = (): string[] => readdirSync(directory, { recursive: true, encoding: "utf8" });
  for (const path of paths()) {
    const specifier = `${name}/${path.replaceAll(sep, "/")}`;
    if (![NOT_LOADED, ...NOT_IMPORTED].some((it) => it.test(specifier))) continue;
    rmSync(`${directory}/${path}`, { recursive: true, force: true });
  }
  // Vite's development server reports each source map that a script names and the package lacks.
  for (const path of paths()) {
    if (!/\.[cm]?js$/.test(path) || !statSync(`${directory}/${path}`).isFile()) continue;
    const text = await Deno.readTextFile(`${directory}/${path}`);
    await Deno.writeTextFile(`${directory}/${path}`, text.replace(SOURCE_MAP_COMMENT, ""));
  }
}

/** Deletes the library's own manifest, since tools expect its fields in the package's root. */
async function dropInnerManifest(): Promise<void> {
  const path = `${library}/package.json`;
  const text = await Deno.readTextFile(path);
  const inner = JSON.parse(text.replaceAll('"./', '"./dist/package/library/'));
  const outer = JSON.parse(await Deno.readTextFile(`${root}/package.json`));
  const targets = Object.values<string | object>(inner.exports)
    .flatMap((target) => typeof target === "string" ? [target] : Object.values(target));
  for (const target of [inner.main, inner.types, ...targets]) {
    assert(
      existsSync(`${root}/${target}`),
      `The library's manifest names ${target}, which is missing`,
    );
  }
  inner.sideEffects.unshift(...SOURCES);
  inner.bundleDependencies = Object.keys(inner.dependencies);
  for (const name of inner.bundleDependencies) {
    inner.dependencies[name] = inner.dependencies[name].replace("^", "");
  }
  for (const field of SHARED_FIELDS) {
    const expected = JSON.stringify(inner[field]);
    assert(JSON.stringify(outer[field]) === expected, `package.json needs "${field}": ${expected}`);
  }
  await Deno.remove(path);
}
