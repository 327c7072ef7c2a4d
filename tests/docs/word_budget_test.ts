import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { MOVED_PAGES } from "../../tools/docs/moved_pages.ts";
import { pagesOf } from "./examples.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** The guides, which share one budget. The reference has its own, and Internals has none. */
const PARTS = ["start", "build", "hosts", "operate"];
/** Counted as `wc -w` does, so with code and tables. */
const WORDS_MAX = 24_000;

const read = (page: string) => Deno.readTextFileSync(ROOT + page);

function wordsOf(part: string): number {
  return pagesOf(ROOT).filter((page) => page.startsWith(`docs/${part}/`))
    .flatMap((page) => read(page).match(/\S+/g)).length;
}

Deno.test("the reference stays within the word budget", () => {
  const total = wordsOf("reference");
  assert(
    total > 0 && total <= WORDS_MAX,
    `${total} words: move a design reason to docs/internals/`,
  );
});

Deno.test("the pages that a user reads stay within the word budget", () => {
  const counts = PARTS.map(wordsOf);
  const total = counts.reduce((sum, count) => sum + count);
  const summary = PARTS.map((part, i) => `${part} ${counts[i]}`).join(", ");
  assert(!counts.includes(0), summary);
  assert(
    total <= WORDS_MAX,
    `${total} words (${summary}) exceed ${WORDS_MAX}: move a topic or an edge case to docs/reference/`,
  );
});

Deno.test("every page belongs to a part of the manual, and its index lists the page", () => {
  const index = read("docs/README.md");
  const inPart = new RegExp(`^(?:${PARTS.join("|")}|reference|internals)/`);
  const misplaced = pagesOf(ROOT).filter((page) =>
    page.startsWith("docs/") && !MOVED_PAGES.includes(page)
  )
    .map((page) => page.slice("docs/".length))
    // The decisions have an index of their own.
    .filter((page) => page !== "README.md" && !page.startsWith("internals/decisions/"))
    .filter((page) => !inPart.test(page) || !index.includes(`](${page})\n`));
  assertEquals(misplaced, []);
});
