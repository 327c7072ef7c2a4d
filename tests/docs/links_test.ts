import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { KEYWORDS } from "../../tools/docs/vitepress/config/keywords.js";
import { pagesOf } from "./examples.ts";

const ROOT = new URL("../../", import.meta.url);

function withoutCodeBlocks(markdown: string): string {
  return markdown.replace(/^ *```.*?^ *```$/gms, "");
}

/** The anchors that GitHub gives a page's headings. */
function anchorsOf(markdown: string): string[] {
  return [...withoutCodeBlocks(markdown).matchAll(/^#+ (.*)$/gm)].map((
    [, heading],
  ) => heading.toLowerCase().replace(/[^\p{L}\p{N}_ -]/gu, "").replaceAll(" ", "-"));
}

/** The targets of a page's links and images within the repository. */
function linksOf(markdown: string): string[] {
  return [...withoutCodeBlocks(markdown).matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target]) => target)
    .filter((target) => !/^\w+:/.test(target));
}

const PAGES = [
  ...pagesOf(fileURLToPath(ROOT)),
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "bench/README.md",
  "demo/board/README.md",
  "demo/README.md",
  "tests/README.md",
  "tests/chaos/README.md",
  "tests/simulator/README.md",
  "tools/release/README.md",
];
const LINKS = PAGES.flatMap((page) => {
  const base = new URL(page, ROOT);
  return linksOf(Deno.readTextFileSync(base))
    .map((target) => ({ page, target, url: new URL(target, base) }));
});

Deno.test("every link in the documentation leads to an existing file and heading", () => {
  const broken = LINKS.filter(({ url }) =>
    !existsSync(url) ||
    url.hash !== "" &&
      !anchorsOf(Deno.readTextFileSync(url)).includes(url.hash.slice(1))
  );
  assertEquals(broken.map(({ page, target }) => `${page}: ${target}`), []);
});

Deno.test("every page of the manual is linked from another page", () => {
  const orphans = PAGES.filter((name) =>
    name.startsWith("docs/") &&
    !LINKS.some(({ page, url }) => page !== name && url.pathname === ROOT.pathname + name)
  );
  assertEquals(orphans, []);
});

Deno.test("each section that has keywords for the search exists", () => {
  const missing = Object.keys(KEYWORDS).filter((section) => {
    const [page, anchor] = section.split("#");
    return !anchorsOf(Deno.readTextFileSync(new URL(`docs/${page}.md`, ROOT)))
      .includes(anchor);
  });
  assertEquals(missing, []);
});
