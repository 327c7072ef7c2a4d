/** Connects the manual's list of entry points to the generated reference. */
import type { ApiPage } from "./api_reference.ts";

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
