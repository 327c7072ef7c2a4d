/** Checks file lengths and names, leftover markers, unused exports and the version number. */
import { entryPoints } from "./check_layers.ts";
import { LONG_FILES } from "./ratchet.ts";
import { isFile, sourceFiles } from "./source_files.ts";

/** A source file with more lines of code needs a reason in `ratchet.ts`. */
const LINES_MAX = 500;
/** An empty line, or one that holds only a comment. */
const NOT_CODE = /^\s*(?:$|\/\/|\/\*|\*(?: |\/|$))/;
const FILES = ["mod.ts"];
const FOLDERS = ["src", "tests", "bench", "demo", "tools"];
// The markers are split so that this file does not match itself.
const LEFTOVER = new RegExp(`\\b(?:FIX${"ME"}|XX${"X"})\\b`);

/** Reports the problems below `root`. `longFiles` lists the files exempt from the length limit. */
export function checkTidy(
  root: string,
  longFiles: Readonly<Record<string, string>> = LONG_FILES,
): string[] {
  const problems: string[] = [];
  const files = [
    ...FILES.filter((file) => isFile(root, file)),
    ...FOLDERS.flatMap((folder) => sourceFiles(root, folder)),
  ];
  const texts = new Map(files.map((file) => [file, Deno.readTextFileSync(`${root}/${file}`)]));
  for (const [file, text] of texts) {
    const lines = text.trimEnd().split("\n");
    const name = file.slice(file.lastIndexOf("/") + 1);
    if (!/^[a-z0-9_.]+$/.test(name)) problems.push(`${file}: file names must be snake_case`);
    const codeCount = lines.filter((line) => !NOT_CODE.test(line)).length;
    if (file.startsWith("src/")) problems.push(...sizeProblems(file, codeCount, longFiles));
    lines.forEach((line, at) => {
      if (LEFTOVER.test(line)) {
        problems.push(`${file}:${at + 1} has a leftover marker: ${line.trim()}`);
      }
    });
  }
  for (const file of Object.keys(longFiles)) {
    if (!isFile(root, file)) {
      problems.push(`${file} no longer exists: remove it from tools/ratchet.ts`);
    }
  }
  return [...problems, ...exportProblems(texts, entryPoints(root)), ...versionProblems(root)];
}

/** Reports functions, classes and values that `src` exports and no other file mentions. */
function exportProblems(
  texts: ReadonlyMap<string, string>,
  exported: ReadonlySet<string>,
): string[] {
  const files = new Map<string, number>();
  for (const text of texts.values()) {
    for (const word of new Set(text.match(/\w+/g))) files.set(word, (files.get(word) ?? 0) + 1);
  }
  return [...texts].flatMap(([file, text]) => {
    if (!file.startsWith("src/") || exported.has(file)) return [];
    const names = text.matchAll(/^export (?:async )?(?:const|class|enum|function\*?) (\w+)/gm);
    // A name that is also a type may be exported for the signatures that use it.
    const isType = (name: string) =>
      new RegExp(`^export (?:interface|type) ${name}\\b`, "m").test(text);
    return [...names].map(([, name]) => name)
      .filter((name) => files.get(name) === 1 && !isType(name))
      .map((name) => `${file} exports ${name}, which no file imports`);
  });
}

function sizeProblems(
  file: string,
  lines: number,
  longFiles: Readonly<Record<string, string>>,
): string[] {
  const isLong = lines > LINES_MAX;
  if (isLong === Object.hasOwn(longFiles, file)) return [];
  return isLong
    ? [`${file}: ${lines} lines of code; split it, or give the reason in tools/ratchet.ts`]
    : [`${file}: under the line limit, remove it from tools/ratchet.ts`];
}

function versionProblems(root: string): string[] {
  const { version } = JSON.parse(Deno.readTextFileSync(`${root}/deno.json`));
  if (!isFile(root, "src/version.ts")) return ["src/version.ts is missing"];
  const source = Deno.readTextFileSync(`${root}/src/version.ts`);
  const constant = /VERSION(?:: string)? = "([^"]*)"/.exec(source)?.[1];
  const copies: Record<string, string | undefined> = { "src/version.ts": constant };
  if (isFile(root, "package.json")) {
    copies["package.json"] = JSON.parse(Deno.readTextFileSync(`${root}/package.json`)).version;
  }
  return Object.entries(copies).filter(([, copy]) => copy !== version)
    .map(([file, copy]) => `${file} says ${copy}, deno.json says ${version}`);
}
