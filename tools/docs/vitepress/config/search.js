// How the site's search matches and ranks. VitePress copies each function into the page as text, so
// a function that runs there can use nothing else from this file.
import { KEYWORDS } from "./keywords.js";

/** Drops the words that every question has, and gives the forms of a word one stem. */
function processTerm(term) {
  const word = term.toLowerCase();
  const common =
    "a an and any are as at be but by can could do does for from get how i if in into " +
    "is it its me my of on or s should so t that the their them then there this to use want was " +
    "way we what when where which why will with would you your";
  if (common.split(" ").includes(word)) return null;
  // A pasted error has addresses and sizes. Only the statuses of HTTP say something.
  if (/^\d+$/.test(word) && !/^[45]\d\d$/.test(word)) return null;
  const usual = new Map([["postgres", "postgresql"], ["s3", "bucket"], ["db", "databas"]]);
  if (usual.has(word)) return usual.get(word);
  if (word.length <= 3) return word;
  return word.replace(/ies$|ied$/, "y").replace(/([^s])s$/, "$1")
    .replace(/(...)(?:ing|ed)$/, "$1").replace(/(...)e$/, "$1").replace(
      /([^aeiou])\1$/,
      "$1",
    );
}

/** Ranks the pages that explain a task or an error above those that only use its words. */
function boostDocument(url) {
  if (url.includes("/start/")) return 1.8;
  if (/\/(?:internals|repository)\/|\/(?:benchmarks|known_issues|upgrades)\./.test(url)) {
    return 0.5;
  }
  if (/\/(?:build|hosts|operate)\/|\/errors\./.test(url)) return 1.5;
  return 1;
}

/** Runs only in the build. A section's ID is its URL, which starts with the site's base. */
function extractField(section, field) {
  if (field !== "keywords") return section[field];
  // The guides use the words of many flags, and would outrank the table that defines them.
  if (section.id.includes("/reference/flags.")) return section.text.match(/--[\w-]+/g)?.join(" ");
  return KEYWORDS[/\w+\/\w+#.*$/.exec(section.id.replace(".html", ""))?.[0]];
}

/** Completes only the word that the reader is typing. */
function prefix(_term, at, terms) {
  return at === terms.length - 1;
}

/** A section needs only some of the words, and ranks higher with each that it has. */
export const MINI_SEARCH = {
  options: {
    fields: ["title", "titles", "text", "keywords"],
    extractField,
    processTerm,
  },
  searchOptions: {
    combineWith: "OR",
    fuzzy: 0.1,
    prefix,
    boost: { title: 4, keywords: 5, text: 2, titles: 1 },
    boostDocument,
  },
};
