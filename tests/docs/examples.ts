/** Reads the examples out of the Markdown. docs/internals/documentation.md describes the format. */

/** A `ts` block, or one command of a `console` block. */
export interface Example {
  readonly kind: "program" | "command";
  /** The page and the position on it, usable as a file name. */
  readonly name: string;
  readonly text: string;
  /** The expected output, without a final `^C`. */
  readonly output: string;
  /** Whether it runs until interrupted, which a page shows as `^C`. */
  readonly isInterrupted: boolean;
  /** The runtimes that a program's first line names; null for Deno, Node and Bun. */
  readonly onlyIn: string | null;
}

const BLOCK = /^```(\w*)\n(.*?)^```$/gms;
const RUNTIME_LINE = /^\/\/ (Deno(?:(?:,| and) (?:Bun|Node))*|Browser(?: worker)?)(?:[:.].*)?\n/;

/** The README, and every page below `docs/` and `src/`. */
export function pagesOf(root: string): string[] {
  const below = (folder: string): string[] =>
    [...Deno.readDirSync(`${root}/${folder}`)].flatMap(({ name, isDirectory }) =>
      isDirectory ? below(`${folder}/${name}`) : name.endsWith(".md") ? [`${folder}/${name}`] : []
    );
  return ["README.md", ...below("docs").sort(), ...below("src").sort()];
}

/** The examples of one page, in order. */
export function examplesIn(page: string, markdown: string): Example[] {
  const blocks = [...markdown.matchAll(BLOCK)].map(([, language, text]) => ({ language, text }));
  const stem = page.replaceAll("/", "-").replace(/\.md$/, "");
  let [programs, commands] = [0, 0];
  return blocks.flatMap(({ language, text }, i): Example[] => {
    if (language === "output" && blocks[i - 1]?.language !== "ts") {
      throw new Error(`${page}: an output block must follow a ts block`);
    }
    if (language === "console") {
      if (!text.startsWith("$ ")) throw new Error(`${page}: a console block must start with "$ "`);
      return text.split(/^\$ /m).slice(1).map((part) => command(`${stem}-$${++commands}`, part));
    }
    if (language !== "ts") return [];
    return [{
      kind: "program",
      name: `${stem}-${++programs}.mts`,
      text,
      ...ending(blocks[i + 1]?.language === "output" ? blocks[i + 1].text : ""),
      onlyIn: RUNTIME_LINE.exec(text)?.[1] ?? null,
    }];
  });
}

/** Splits a transcript entry into the command, with its continuation lines, and the output. */
function command(name: string, part: string): Example {
  const delimiter = /^.*<<'?(\w+)'?/.exec(part)?.[1];
  const end = delimiter === undefined ? /(?<!\\)\n/ : new RegExp(`\n${delimiter}\n`);
  const { index, 0: last } = end.exec(part)!;
  const at = index + last.length;
  const text = part.slice(0, at).trimEnd();
  return { kind: "command", name, text, ...ending(part.slice(at)), onlyIn: null };
}

function ending(shown: string): { output: string; isInterrupted: boolean } {
  const output = shown.replace(/^\^C\n$/m, "");
  return { output, isInterrupted: output !== shown };
}

/** The examples of the page at `page` below `root`. */
export function examplesOf(root: string, page: string): Example[] {
  return examplesIn(page, Deno.readTextFileSync(`${root}/${page}`));
}

/** Every program of every page. */
export function programsOf(root: string): Example[] {
  return pagesOf(root).flatMap((page) => examplesOf(root, page))
    .filter(({ kind }) => kind === "program");
}

/** The programs that show a common task on a cluster in memory, and so also run in a page. */
export function tasksOf(root: string): Example[] {
  const tasks = programsOf(root).filter(({ name, text, onlyIn }) =>
    /^docs-build-(?:locks|jobs|live_data)-/.test(name) && onlyIn === null &&
    text.includes("TestCluster")
  );
  if (tasks.length === 0) throw new Error("The manual's pages of common tasks have moved");
  return tasks;
}

/**
 * Whether `actual` is what a page shows. `…` stands for any text within a line, or alone on a line
 * for any number of lines. Whitespace within a line may differ, as column widths do.
 */
export function isShown(shown: string, actual: string): boolean {
  const linesOf = (text: string) =>
    text.trim() === ""
      ? []
      : text.trim().split("\n").map((line) => line.trim().replace(/\s+/g, " "));
  const pattern = linesOf(shown).map((line) =>
    line === "…" ? "(?:.*\\n)*" : `${line.split("…").map(RegExp.escape).join(".*")}\\n`
  );
  return new RegExp(`^${pattern.join("")}$`).test(
    linesOf(actual).map((line) => `${line}\n`).join(""),
  );
}

/** The functions that a program declares and never uses: pasted, they would do nothing. */
export function uncalledIn(program: string): string[] {
  return [...program.matchAll(/^(?:export )?(?:async )?function\*? (\w+)/gm)]
    .map(([, name]) => name)
    .filter((name) => program.match(new RegExp(`\\b${name}\\b`, "g"))!.length === 1);
}
