import { denoInfo } from "../import_graph.ts";

/** A third-party package that a build bundles or depends on. */
export interface InnerPackage {
  /** Its name on npm; JSR's `@std/http` is `@jsr/std__http` there. */
  readonly name: string;
  readonly version: string;
  /** An SPDX identifier. */
  readonly license: string;
  readonly licenseText: string;
  /** Its files, if it is a package of npm. */
  readonly directory?: string;
}

/** The parts of `deno info --json` that are read here. */
interface ModuleGraph {
  readonly modules: readonly { readonly npmPackage?: string }[];
  readonly packages?: Readonly<Record<string, string>>;
  readonly npmPackages: Readonly<
    Record<string, { readonly localPath: string; readonly dependencies: readonly string[] }>
  >;
}

/**
 * The packages that these modules import, directly or not, sorted by name.
 * @param omitted Matches the npm packages whose imports the build removes.
 */
export async function packagesIn(
  root: string,
  modules: readonly string[],
  omitted?: RegExp,
): Promise<InnerPackage[]> {
  const graph = await denoInfo<ModuleGraph>(root, modules);
  const ids = new Set(
    graph.modules.flatMap(({ npmPackage }) => npmPackage ?? []).filter((id) => !omitted?.test(id)),
  );
  for (const id of ids) for (const each of graph.npmPackages[id].dependencies) ids.add(each);
  const fromNpm = [...ids].map((id) => installedPackage(graph.npmPackages[id].localPath));
  const fromJsr = [...new Set(Object.values(graph.packages ?? {}))].map((id) =>
    stdPackage(root, id)
  );
  return [...fromNpm, ...fromJsr].sort((a, b) => a.name < b.name ? -1 : 1);
}

/** Describes the npm package in `directory`. */
export function installedPackage(directory: string): InnerPackage {
  const { name, version, license } = JSON.parse(Deno.readTextFileSync(`${directory}/package.json`));
  const file = [...Deno.readDirSync(directory)].find((each) => /^(un)?licen[cs]e/i.test(each.name));
  const licenseText = file ? Deno.readTextFileSync(`${directory}/${file.name}`) : license;
  return { name, version, license, licenseText, directory };
}

/** Describes a package of Deno's standard library, which has the same licence as Kvorum. */
function stdPackage(root: string, id: string): InnerPackage {
  const [, name, version] = /^@std\/([^@]+)@(.+)$/.exec(id) ?? [];
  if (name === undefined) throw new Error(`Cannot package ${id}: its licence is not known here`);
  const licenseText = Deno.readTextFileSync(`${root}/LICENSE`)
    .replace(/^Copyright .*/m, "Copyright the Deno authors");
  return { name: `@jsr/std__${name}`, version, license: "MIT", licenseText };
}

/** Writes the licence notices of the packages that are bundled into `directory`. */
export async function writeLicenses(
  directory: string,
  packages: readonly InnerPackage[],
): Promise<void> {
  const byText = Map.groupBy(packages, ({ licenseText }) => licenseText.trim());
  const texts = [...byText].map(([text, group]) => {
    const names = group.map(({ name, version }) => `${name} ${version}\n`);
    return `${names.join("")}\n${text}\n`;
  });
  if (texts.length === 0) return;
  await Deno.writeTextFile(
    `${directory}/THIRD_PARTY_LICENSES`,
    texts.join(`\n${"-".repeat(80)}\n\n`),
  );
}
