/** Reads the manual's index, which defines the site's navigation and `llms.txt`. */
import { type Link, linksIn } from "./links.ts";

/** The manual's index. */
export const INDEX = "docs/README.md";
/** A coding assistant that reads only one page should read this one. */
const FIRST_PAGE = "docs/start/everyday_calls.md";

/** A section of the index, with the pages that it lists. */
export interface IndexSection {
  readonly title: string;
  readonly links: readonly Link[];
}

/** The link that starts each item of the lists in `markdown`, which is part of `file`. */
export function listedLinks(file: string, markdown: string): Link[] {
  return linksIn(file, markdown.match(/^- \[.*?\]\(.*?\)/gm)?.join("\n") ?? "");
}

/** The sections of the index, whose text is `index`. */
export function sectionsOf(index: string): IndexSection[] {
  return index.split(/^## /m).slice(1).map((section) => ({
    title: section.split(/\r?\n/)[0],
    links: listedLinks(INDEX, section),
  }));
}

/**
 * The index in the format of `llms.txt`, which coding assistants read.
 * @param toTarget Says where the Markdown of a page is, given its path in the repository.
 */
export function llmsText(index: string, toTarget: (path: string) => string): string {
  const summary = index.split(/\r?\n\r?\n/)[1].replace(/\s+/g, " ");
  const item = (text: string, path: string) => `- [${text}](${toTarget(path)})`;
  const start = [
    `${item("Everyday calls", FIRST_PAGE)}: Read this before you write a program`,
    `${item("README", "README.md")}: What Kvorum is, with its guarantees and limits`,
  ];
  const sections = sectionsOf(index).map(({ title, links }) => {
    const others = links.filter(({ path }) => path !== FIRST_PAGE);
    return `## ${title}\n\n${others.map(({ text, path }) => item(text, path)).join("\n")}`;
  });
  const parts = ["# Kvorum", `> ${summary}`, `## Read first\n\n${start.join("\n")}`, ...sections];
  return `${parts.join("\n\n")}\n`;
}
