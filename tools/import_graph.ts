/**
 * The import graph of the repository's own files, as Deno itself resolves it: type imports, dynamic
 * imports and re-exports included.
 */
import { pathToFileURL } from "node:url";
import { runDeno } from "./run_deno.ts";
import { temporaryDirectory } from "./temporary_directory.ts";

/** One import statement. */
export interface ImportEdge {
  /** The importing file, relative to the root. */
  readonly from: string;
  /** Counted from 1. */
  readonly line: number;
  /** The specifier as written. */
  readonly specifier: string;
  /** The imported file relative to the root; undefined for a package or a file outside. */
  readonly to: string | undefined;
  /** The resolution error, if any. */
  readonly error: string | undefined;
}

interface Resolution {
  specifier?: string;
  error?: string;
  span: { start: { line: number } };
}
interface Module {
  specifier: string;
  error?: string;
  dependencies?: { specifier: string; code?: Resolution; type?: Resolution }[];
}

/** Reads the imports of `files` (paths relative to `root`). Throws when a file cannot be parsed. */
export async function importGraph(root: string, files: readonly string[]): Promise<ImportEdge[]> {
  const realRoot = Deno.realPathSync(root);
  const rootUrl = pathToFileURL(`${realRoot}/`);
  const wanted = new Set(files.map((file) => new URL(file, rootUrl).href));
  const { modules } = await denoInfo<{ modules: Module[] }>(realRoot, files, "--no-lock");
  const edges: ImportEdge[] = [];
  for (const module of modules) {
    if (!wanted.has(module.specifier)) continue;
    const from = module.specifier.slice(rootUrl.href.length);
    if (module.error !== undefined) throw new Error(`Cannot read the imports: ${module.error}`);
    for (const { specifier, code, type } of module.dependencies ?? []) {
      for (const resolution of [code, type]) {
        if (resolution === undefined) continue;
        const target = resolution.specifier;
        edges.push({
          from,
          line: resolution.span.start.line + 1,
          specifier,
          to: target?.startsWith(rootUrl.href) ? target.slice(rootUrl.href.length) : undefined,
          error: resolution.error,
        });
      }
    }
  }
  return edges;
}

/**
 * Returns what `deno info --json` reports for all of `files`. It takes only one entry point, so a
 * temporary one imports them.
 */
export async function denoInfo<Report>(
  root: string,
  files: readonly string[],
  ...flags: readonly string[]
): Promise<Report> {
  using folder = temporaryDirectory("imports");
  // `deno info` would take the drive of a Windows path for a URL's scheme.
  const entry = pathToFileURL(`${folder.path}/entry.ts`);
  const imports = files.map((file) => `import "${pathToFileURL(`${root}/${file}`)}";\n`);
  await Deno.writeTextFile(entry, imports.join(""));
  const args = ["info", "--json", "--quiet", "--config=deno.json", ...flags, entry.href];
  const { ok, stdout, output } = await runDeno(root, args);
  if (!ok) throw new Error(`Cannot read the imports: deno info failed\n${output}`);
  return JSON.parse(stdout);
}

/**
 * Finds import cycles, each as a list of files with the first repeated at the end. Cycles that
 * share files may be reported one at a time: breaking one reveals the next.
 */
export function importCycles(edges: readonly ImportEdge[]): string[][] {
  const edgesFrom = Map.groupBy(edges, ({ from }) => from);
  const cycles: string[][] = [];
  const done = new Set<string>();
  const path: string[] = [];
  const visit = (file: string): void => {
    const at = path.indexOf(file);
    if (at >= 0) cycles.push([...path.slice(at), file]);
    if (at >= 0 || done.has(file)) return;
    path.push(file);
    for (const { to } of edgesFrom.get(file) ?? []) if (to !== undefined) visit(to);
    path.pop();
    done.add(file);
  };
  for (const file of [...edgesFrom.keys()].sort()) visit(file);
  return cycles;
}
