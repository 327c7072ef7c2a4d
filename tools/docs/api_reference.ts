/** Writes the API reference as Markdown pages, from the doc comments. */
import {
  type Declaration,
  type Documented,
  type EntryPoint,
  type Export,
  hasTag,
  type JsDoc,
  keyOf,
  type Member,
} from "./exports.ts";
import { oneLine, signatureAt } from "./signature.ts";

/** A page below `reference/api/`. */
export interface ApiPage {
  readonly file: string;
  readonly title: string;
  /** Its entry point, as `deno.json` names it. */
  readonly path: string;
  readonly markdown: string;
  /** The URL of the file that declares each of its exports, by the export's name. */
  readonly sources: ReadonlyMap<string, string>;
}

interface Draft {
  readonly file: string;
  readonly title: string;
  readonly entryPoint: EntryPoint;
  /** The exports that this page describes. Each is described on one page only. */
  readonly own: Export[];
}

const PACKAGE = "@kvorum/kvorum";
/** The main entry point is too large for one page. The first match of an export's path decides. */
export const CLIENT_PAGES: readonly { file: string; title: string; path: string }[] = [
  { file: "recipes.md", title: "Recipes", path: "/client/recipes/" },
  { file: "index.md", title: "Client", path: "" },
];
/** The main page starts with these exports, because a first program needs them. */
const LEADING = ["connect", "KvorumClient", "lock"];
/** These entry points describe the exports that others repeat. */
const FIRST = [
  "/admin",
  "/jobs",
  "/rate-limits",
  "/schedules",
  "",
  "/storage",
  "/serverless",
  "/read-replica",
].map((path) => PACKAGE + path);
/** The heading of helper types and deprecated names. The outline of a page ends above its level. */
const UNLISTED = "####";
const TAG_LABELS: Readonly<Record<string, string>> = {
  deprecated: "Deprecated.",
  default: "Default:",
  param: "Parameter",
  return: "Returns",
  throws: "Throws",
  see: "See",
};

/** The pages of the reference. The first of an entry point's pages is its main one. */
export function apiPages(entryPoints: readonly EntryPoint[]): ApiPage[] {
  const drafts = assignPages(entryPoints);
  const links = new Map<string, string>();
  for (const { file, own } of drafts) {
    for (const { name } of own) if (!links.has(name)) links.set(name, `${file}#${name}`);
  }
  const all = drafts.flatMap(({ own }) => own);
  return drafts.map((draft) => {
    const { file, title, entryPoint: { specifier }, own } = draft;
    const path = `.${specifier.slice(PACKAGE.length)}`;
    const sources = new Map(own.map((it) => [it.name, it.declarations[0].location.filename]));
    return { file, title, path, sources, markdown: new PageWriter(draft, links, all).write() };
  });
}

function assignPages(entryPoints: readonly EntryPoint[]): Draft[] {
  const drafts = entryPoints.flatMap((entryPoint): Draft[] => {
    if (entryPoint.specifier === PACKAGE) {
      return CLIENT_PAGES.toReversed().map((page) => ({ ...page, entryPoint, own: [] }));
    }
    const path = entryPoint.specifier.slice(PACKAGE.length + 1);
    return [{ file: `${path.replace(/\W/g, "_")}.md`, title: `./${path}`, entryPoint, own: [] }];
  });
  const rank = ({ specifier }: EntryPoint) => [...FIRST, specifier].indexOf(specifier);
  const described = new Set<string>();
  for (const entryPoint of entryPoints.toSorted((a, b) => rank(a) - rank(b))) {
    for (const each of entryPoint.exports) {
      const { location } = each.declarations[0];
      const key = `${each.name} ${keyOf(location)}`;
      if (described.has(key)) continue;
      described.add(key);
      const pages = drafts.filter((draft) => draft.entryPoint === entryPoint);
      const { file } = LEADING.includes(each.name)
        ? CLIENT_PAGES.at(-1)!
        : CLIENT_PAGES.find(({ path }) => location.filename.includes(path))!;
      (pages.find((page) => page.file === file) ?? pages[0]).own.push(each);
    }
  }
  return drafts;
}

class PageWriter {
  readonly #draft: Draft;
  /** The page and anchor of each export, by its name. */
  readonly #links: Map<string, string>;
  /** The exports of all pages, by name. */
  readonly #exports: ReadonlyMap<string, Export>;

  constructor(draft: Draft, links: ReadonlyMap<string, string>, all: readonly Export[]) {
    this.#draft = draft;
    this.#exports = new Map([...all, ...draft.own].map((each) => [each.name, each]));
    // Two entry points may use one name for different things, so this page's own come first.
    const own = draft.own.map(({ name }) => [name, `#${name}`] as const);
    this.#links = new Map([...links, ...own]);
  }

  write(): string {
    const { file, title, entryPoint: { specifier, jsDoc }, own } = this.#draft;
    const isClientPart = specifier === PACKAGE && file !== "index.md";
    const rank = ({ name }: Export) => [...LEADING, name].indexOf(name);
    const sorted = own.toSorted((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
    const current = sorted.filter((each) => !isDeprecated(each));
    return paragraphs([
      `# API: ${title}`,
      `Import from \`${specifier}\`.`,
      isClientPart ? "" : this.#comment(jsDoc),
      specifier === PACKAGE ? "" : this.#reexports(),
      ...current.filter(isValue).map((each) => this.#export(each, "##")),
      this.#unlisted("Types", current.filter((each) => !isValue(each))),
      this.#unlisted("Deprecated", sorted.filter(isDeprecated)),
    ]);
  }

  /** A section whose exports have anchors, but stay out of the page's outline. */
  #unlisted(title: string, exports: readonly Export[]): string {
    if (exports.length === 0) return "";
    return paragraphs([`## ${title}`, ...exports.map((each) => this.#export(each, UNLISTED))]);
  }

  #reexports(): string {
    const { entryPoint, own } = this.#draft;
    const names = entryPoint.exports
      .filter((each) => !own.includes(each) && isValue(each) && !isDeprecated(each))
      .map(({ name }) => name);
    if (names.length === 0) return "";
    const list = names.sort((a, b) => a.localeCompare(b)).map((name) => this.#link(name));
    return `::: details ${names.length} exports shared with other entry points\n${
      list.join(", ")
    }\n:::`;
  }

  #export({ name, declarations }: Export, heading: string): string {
    const overloads = withoutImplementation(declarations, "function");
    const parts = overloads.map((declaration) => {
      const signature = exportSignatureOf(declaration);
      return paragraphs([
        `\`\`\`ts\n${signature}\n\`\`\``,
        this.#comment(declaration.jsDoc),
        this.#typesIn(signature, name),
        this.#members(name, declaration, `${heading}#`),
      ]);
    });
    const options = this.#options(overloads.filter(({ kind }) => kind === "function"));
    return paragraphs([`${heading} ${name} {#${name}}`, ...parts, options]);
  }

  #members(owner: string, { kind, def }: Declaration, heading: string): string {
    const isShown = (member: Member) =>
      member.accessibility !== "private" &&
      !hasTag(member, "internal");
    const all = [...def.constructors ?? [], ...def.properties ?? [], ...def.methods ?? []];
    const byName = Map.groupBy(all.filter(isShown), ({ name }) => name);
    const items: string[] = [];
    const sections: string[] = [];
    for (const [name, members] of byName) {
      const shown = kind === "class" ? withoutImplementation(members, "method") : members;
      // A method of a class gets a heading, so that the search finds it.
      const isSection = kind === "class" && members[0].kind === "method" && /^\w+$/.test(name);
      if (isSection) sections.push(`${heading} ${owner}.${name} {#${owner}-${name}}`);
      for (const member of shown) {
        const text = this.#member(owner, member);
        if (isSection) sections.push(text);
        else items.push(listItem(text));
      }
      if (isSection) sections.push(this.#options(shown));
    }
    return paragraphs([...items, ...sections]);
  }

  #member(owner: string, member: Member): string {
    const signature = oneLine(signatureOf(member));
    return paragraphs([
      `**\`\` ${signature} \`\`**`,
      this.#comment(member.jsDoc),
      this.#typesIn(signature, owner),
    ]);
  }

  /** The options of a function or a method, including those that their types inherit. */
  #options(overloads: readonly Documented[]): string {
    const all = overloads.flatMap((overload) => optionsIn(signatureOf(overload), this.#exports));
    const items = [...Map.groupBy(all, ({ name }) => name).values()]
      .map(([option]) => listItem(this.#member("", option)));
    return items.length === 0 ? "" : paragraphs(["**Options**", ...items]);
  }

  /** Links to the exports that a signature names, because code cannot hold links. */
  #typesIn(signature: string, own: string): string {
    const names = [...new Set(signature.match(/\b[A-Z]\w+/g))]
      .filter((name) => name !== own && this.#links.has(name));
    return names.length === 0 ? "" : `Types: ${names.map((name) => this.#link(name)).join(", ")}`;
  }

  #comment({ doc = "", tags = [] }: JsDoc = {}): string {
    const texts = tags.map(({ kind, doc = "", name, value, tsType }) => {
      if (kind === "example") return `**Example.** ${doc.replace(/^```/, "\n```")}`;
      if (!(kind in TAG_LABELS)) return "";
      const code = name ?? value ?? tsType?.repr;
      return `**${TAG_LABELS[kind]}** ${code === undefined ? "" : this.#link(code)} ${doc}`;
    });
    return paragraphs([doc, ...texts])
      .replace(/\{@link(?:code|plain)?\s+([^\s}|]+)[^}]*\}/g, (_, name) => this.#link(name));
  }

  /** `Name` or `Name.member` as code, with a link if the name is exported. */
  #link(name: string): string {
    const target = this.#links.get(name.split(".")[0]);
    return target === undefined ? `\`${name}\`` : `[\`${name}\`](${target})`;
  }
}

/**
 * The current properties of each type in a signature that is named `…Options`, and then those that
 * it inherits. `WaitOptions` is left out, because every call of the client has it.
 */
function optionsIn(signature: string, exports: ReadonlyMap<string, Export>): Member[] {
  const uses = signature.matchAll(/\b(Omit|Pick)<\s*(\w+Options),([^>]*)>|\b(\w+Options)\b/g);
  return [...uses].flatMap(([, operator, operand, keys, name = operand]) => {
    const declaration = exports.get(name)?.declarations[0];
    if (declaration === undefined || name === "WaitOptions") return [];
    const bases = exportSignatureOf(declaration).replace(name, "");
    const { properties = [], methods = [] } = declaration.def;
    return [...properties, ...methods, ...optionsIn(bases, exports)]
      .filter((option) => !hasTag(option, "internal") && !hasTag(option, "deprecated"))
      .filter(({ name }) => !operator || keys.includes(`"${name}"`) === (operator === "Pick"));
  });
}

function listItem(text: string): string {
  return `- ${text.replaceAll("\n", "\n  ")}`;
}

function isValue({ declarations }: Export): boolean {
  return declarations.some(({ kind }) => kind !== "interface" && kind !== "typeAlias");
}

function isDeprecated({ declarations }: Export): boolean {
  return withoutImplementation(declarations, "function").every((it) => hasTag(it, "deprecated"));
}

/** Of several overloads, the last is the implementation, which callers cannot see. */
function withoutImplementation<T extends { readonly kind?: string }>(
  all: readonly T[],
  kind: string,
): readonly T[] {
  return all.length > 1 && all.every((each) => each.kind === kind) ? all.slice(0, -1) : all;
}

function exportSignatureOf(declaration: Declaration): string {
  const { kind } = declaration;
  const signature = signatureOf(declaration, kind === "typeAlias");
  if (kind !== "variable") return signature;
  // A constant without a type annotation shows its value instead.
  return `const ${signature.includes(":") ? signature : signatureOf(declaration, true)}`;
}

function signatureOf({ location }: Documented, withValue = false): string {
  const bytes = Deno.readFileSync(new URL(location.filename)).subarray(location.byteIndex);
  return signatureAt(new TextDecoder().decode(bytes), withValue);
}

function paragraphs(texts: readonly string[]): string {
  return texts.map((text) => text.trim()).filter((text) => text !== "").join("\n\n");
}
