/** Connects the manual to the generated reference. */
import { pathToFileURL } from "node:url";
import type { ApiPage } from "./api_reference.ts";
import type { Link } from "./links.ts";

/** An entry point in the first cell of a table's row. */
const ROW_START = /^\| `(\.[\w/-]*)`/gm;

/**
 * The pages in the order of the index.
 * @throws {Error} if the index omits an entry point.
 */
export function inIndexOrder(index: string, pages: readonly ApiPage[]): ApiPage[] {
  const paths = Array.from(index.matchAll(ROW_START), ([, path]) => path);
  const omitted = pages.find(({ path }) => !paths.includes(path));
  if (omitted !== undefined) throw new Error(`The API index omits the entry point ${omitted.path}`);
  return pages.toSorted((a, b) => paths.indexOf(a.path) - paths.indexOf(b.path));
}

/** The pages for the site's navigation: all but those of aliases and deprecated entry points. */
export function listedPages(index: string, pages: readonly ApiPage[]): ApiPage[] {
  const [current] = index.split(/^## Aliases/m);
  const paths = Array.from(current.matchAll(ROW_START), ([, path]) => path);
  return pages.filter(({ path }) => paths.includes(path));
}

/**
 * Links each entry point of the index to its page.
 * @throws {Error} if one has no page.
 */
export function withPageLinks(index: string, pages: readonly ApiPage[]): string {
  return index.replace(ROW_START, (_, path: string) => {
    const page = pages.find((page) => page.path === path);
    if (page === undefined) throw new Error(`The API index lists ${path}, which is no entry point`);
    return `| [\`${path === "." ? "@kvorum/kvorum" : path}\`](api/${page.file})`;
  });
}

/** A sentence that links to each page of the main entry point. */
export function clientParts(pages: readonly ApiPage[]): string {
  const links = pages.filter(({ path }) => path === ".")
    .map(({ title, file }) => `[${title}](api/${file})`);
  return `The main entry point has several pages: ${links.join(", ")}.`;
}

/** The name in the text of a link, such as `lock` or `Queue.enqueue`, if the text is code. */
export function linkedName({ text }: Link): string | undefined {
  return /^`([\w.]+)(?:\(.*\))?`$/.exec(text)?.[1];
}

/**
 * The page and anchor of the export that a link names, or null for any other link. A link to an
 * export has its name as code, and leads to the file that declares it.
 */
export function sectionOfExport(
  root: string,
  pages: readonly ApiPage[],
  link: Link,
): string | null {
  const [name, member] = linkedName(link)?.split(".") ?? [];
  const url = pathToFileURL(`${root}/${link.path}`).href;
  const page = pages.find(({ sources }) => sources.get(name) === url);
  if (page === undefined) return null;
  const hasSection = page.markdown.includes(`{#${name}-${member}}`);
  return `${page.file}#${hasSection ? `${name}-${member}` : name}`;
}
