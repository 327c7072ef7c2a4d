/**
 * Puts the manual into a package, at the paths that it has in the repository.
 *
 * A tarball gets a copy, whose links can be rewritten. For an install from git, npm packs the
 * checkout itself, whose tracked files must not change. That package therefore has every file that
 * the manual links to.
 */
import { dirname } from "node:path";
import { linksIn, relativeTarget, rewriteLinks } from "../docs/links.ts";
import { INDEX, llmsText } from "../docs/manual_index.ts";
import { isFile, sourceFiles } from "../source_files.ts";

/** The linked files that a tarball has. Screenshots and other sources would add over a megabyte. */
const IN_TARBALL = /\.(md|svg)$|^(demo|deploy)\//;

/** The README, the manual, and each file that they link to, also through other Markdown. */
function manualFiles(root: string): string[] {
  const files = new Set(["README.md", ...sourceFiles(root, "docs", /\.md$/)]);
  // The loop also visits the files that it adds.
  for (const file of files) {
    if (!file.endsWith(".md")) continue;
    for (const { path } of linksIn(file, Deno.readTextFileSync(`${root}/${file}`))) files.add(path);
  }
  return [...files];
}

/**
 * Copies the manual of the checkout at `root` into the package in `directory`. A link to a source
 * file then leads to its declarations, which have the doc comments. A link to any other file that
 * the package lacks becomes plain text.
 *
 * @param types The folder of the package that has the declarations.
 */
export async function copyManual(root: string, directory: string, types: string): Promise<void> {
  const pathInPackage = (path: string): string | null => {
    if (IN_TARBALL.test(path)) return path;
    const declarations = `${types}/${path.replace(/\.tsx?$/, ".d.ts")}`;
    return isFile(directory, declarations) ? declarations : null;
  };
  for (const file of manualFiles(root).filter((file) => IN_TARBALL.test(file))) {
    await Deno.mkdir(dirname(`${directory}/${file}`), { recursive: true });
    if (!file.endsWith(".md")) {
      await Deno.copyFile(`${root}/${file}`, `${directory}/${file}`);
      continue;
    }
    const text = withoutTablePadding(await Deno.readTextFile(`${root}/${file}`));
    const linked = rewriteLinks(file, text, ({ path, hash }) => {
      const target = pathInPackage(path);
      return target === null ? null : relativeTarget(file, target) + hash;
    });
    await Deno.writeTextFile(`${directory}/${file}`, linked);
  }
  await writeLlmsText(root, directory);
}

/**
 * Writes `llms.txt` into the checkout at `root`, and the `.npmignore` with which npm packs the
 * manual and the folder `built`. Git ignores both files.
 *
 * Why not `files` in package.json: that list would need a change with each new link.
 */
export async function selectManual(root: string, built: string): Promise<void> {
  await writeLlmsText(root, root);
  const kept = [`${built}/**`, "llms.txt", ...manualFiles(root)].map((path) => `!/${path}\n`);
  await Deno.writeTextFile(`${root}/.npmignore`, `*\n${kept.join("")}`);
}

async function writeLlmsText(root: string, directory: string): Promise<void> {
  const index = await Deno.readTextFile(`${root}/${INDEX}`);
  await Deno.writeTextFile(`${directory}/llms.txt`, llmsText(index, (path) => path));
}

/**
 * Removes the padding of Markdown tables, which is a large part of the manual. Code blocks keep
 * theirs.
 */
export function withoutTablePadding(markdown: string): string {
  return markdown.replace(
    /^```[^]*?^```$|^\|.*/gm,
    (match) =>
      match.startsWith("|")
        ? match.replace(/ {2,}\|/g, " |").replace(/-{4,}(?=:? \|)/g, "---")
        : match,
  );
}
