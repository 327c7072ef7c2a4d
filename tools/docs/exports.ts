/** Reads the package's exports and their doc comments, with `deno doc`. */
import { pathToFileURL } from "node:url";
import { runDeno } from "../run_deno.ts";

/** A doc comment, as `deno doc --json` reports it. */
export interface JsDoc {
  readonly doc?: string;
  readonly tags?: readonly {
    readonly kind: string;
    readonly doc?: string;
    /** The parameter of `@param`. */
    readonly name?: string;
    /** The value of `@default`. */
    readonly value?: string;
    /** The class of `@throws`. */
    readonly tsType?: { readonly repr?: string };
  }[];
}

/** A declaration or a member of one. */
export interface Documented {
  readonly location: { readonly filename: string; readonly byteIndex: number };
  readonly jsDoc?: JsDoc;
}

/** A constructor, property or method. */
export interface Member extends Documented {
  readonly name: string;
  readonly kind?: string;
  readonly accessibility?: string;
}

/** One declaration of an export. A function has one for each overload. */
export interface Declaration extends Documented {
  readonly kind: string;
  readonly declarationKind: string;
  readonly def: Partial<Record<"constructors" | "properties" | "methods", readonly Member[]>>;
}

/** An exported name. */
export interface Export {
  readonly name: string;
  readonly declarations: readonly Declaration[];
}

/** An entry of `exports` in `deno.json`. */
export interface EntryPoint {
  /** What a program imports, such as `@kvorum/kvorum/kv`. */
  readonly specifier: string;
  readonly jsDoc: JsDoc | undefined;
  readonly exports: readonly Export[];
}

interface Module {
  readonly module_doc?: JsDoc;
  readonly symbols: readonly Export[];
}

/** Whether a doc comment has a tag such as `internal`. */
export function hasTag({ jsDoc }: Pick<Documented, "jsDoc">, kind: string): boolean {
  return jsDoc?.tags?.some((tag) => tag.kind === kind) ?? false;
}

/** The entry points of the checkout at `root`, in the order of `deno.json`. */
export async function readEntryPoints(root: string): Promise<EntryPoint[]> {
  const config = JSON.parse(await Deno.readTextFile(`${root}/deno.json`));
  const paths = Object.entries<string>(config.exports);
  const files = new Set(paths.map(([, file]) => file));
  const { ok, stdout, output } = await runDeno(root, ["doc", "--json", "--quiet", ...files]);
  if (!ok) throw new Error(`Cannot read the doc comments:\n${output}`);
  const modules: Record<string, Module> = JSON.parse(stdout).nodes;

  // A re-export from another entry point is only a reference to the declaration's location.
  const originals = new Map<string, readonly Declaration[]>();
  for (const { declarations } of Object.values(modules).flatMap(({ symbols }) => symbols)) {
    for (const { kind, location } of declarations) {
      if (kind !== "reference") originals.set(keyOf(location), declarations);
    }
  }
  const resolve = ({ name, declarations }: Export): Export => {
    const { target } = declarations[0].def as { target?: Documented["location"] };
    const resolved = target === undefined ? declarations : originals.get(keyOf(target));
    if (resolved === undefined) throw new Error(`Cannot find the declaration of ${name}`);
    return { name, declarations: resolved };
  };
  const isPublic = ({ declarations: [first] }: Export) =>
    first.declarationKind !== "private" && !hasTag(first, "internal");

  return paths.map(([path, file]) => {
    const { module_doc: jsDoc, symbols } = modules[pathToFileURL(`${root}/${file}`).href];
    const exports = symbols.map(resolve).filter(isPublic);
    return { specifier: config.name + path.slice(1), jsDoc, exports };
  });
}

/** Identifies a declaration across entry points. */
export function keyOf({ filename, byteIndex }: Documented["location"]): string {
  return `${filename}:${byteIndex}`;
}
