import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import type { FetchHandler } from "../../../api/serving_stack.ts";
import { embeddedFile } from "../../../api/site/bundled_files.ts";
import { withSite } from "../../../api/site/site.ts";
import { SITE } from "../../installation.ts";
import { ifMissing } from "../if_missing.ts";

/** The errors that mean a request named no file. */
const NO_FILE: string[] = ["ENOENT", "ENOTDIR", "EISDIR", "ENAMETOOLONG"];

/** Serves the dashboard from `directory`, and passes every other request to `rest`. */
export function withDashboard(rest: FetchHandler, directory: string): FetchHandler {
  return withSite(rest, async (name) => {
    const embedded = directory === SITE ? await embeddedFile(name) : null;
    if (embedded !== null || directory === "") return embedded;
    const file = await readIfPresent(`${directory}/${name}`);
    if (file !== null || name.endsWith(".gz")) return file;
    // The npm package ships only the compressed files.
    const compressed = await readIfPresent(`${directory}/${name}.gz`);
    return compressed && new Uint8Array(await promisify(gunzip)(compressed));
  });
}

function readIfPresent(path: string): Promise<Uint8Array<ArrayBuffer> | null> {
  return readFile(path).then((bytes) => new Uint8Array(bytes), ifMissing(null, NO_FILE));
}
