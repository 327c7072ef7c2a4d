/** Bundles the scripts that pages load, and compares their sizes with the table of `sizes.ts`. */
import { brotliCompressSync, gzipSync } from "node:zlib";
import { firstLoadOf, sentBytesOf } from "./first_load.ts";
import { compareSize, type SizeName } from "./sizes.ts";

/** The rows of the table that an entry point's first load fills, by compression. */
interface Measured {
  readonly gzip: SizeName;
  readonly brotli?: SizeName;
}

const SCRIPTS: Readonly<Record<string, Measured>> = {
  "src/entries/client.ts": { gzip: "the whole client" },
  "src/host/browser/worker.ts": { gzip: "the browser replica's worker" },
  "tests/client/browser/small_page.ts": {
    gzip: "a page with connect() and lock()",
    brotli: "that page with Brotli",
  },
};

/** Prints the size of each script below `root`, and reports those that have grown too much. */
export async function checkSize(
  root: string,
  entries: Readonly<Record<string, Measured>> = SCRIPTS,
): Promise<string[]> {
  const problems: string[] = [];
  for (const [entry, { gzip, brotli }] of Object.entries(entries)) {
    try {
      const scripts = await firstLoadOf(root, entry);
      problems.push(...compareSize(gzip, sentBytesOf(scripts, (it) => gzipSync(it, { level: 9 }))));
      if (brotli === undefined) continue;
      problems.push(...compareSize(brotli, sentBytesOf(scripts, (it) => brotliCompressSync(it))));
    } catch (error) {
      problems.push(`${entry}: cannot be bundled\n${Error.isError(error) ? error.message : error}`);
    }
  }
  return problems;
}
