/** The code blocks of the guides to frameworks and rate limits. */
import { pathToFileURL } from "node:url";
import { blocksOf } from "../integrations/cloudflare/guide.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import type { loadPackage } from "./load_package.ts";

export const [AUTH_STORAGE, AUTH_WORKER, UNSTORAGE, EXPRESS] = blocksOf(
  "build/frameworks.md",
  "js",
);

export const [HONO_LIMIT, EXPRESS_LIMIT] = blocksOf("build/rate_limits.md", "js");

/** Imports a block, which finds `express-session` and `express-rate-limit` in globals. */
export async function importBlock(code: string): ReturnType<typeof loadPackage> {
  const path = `${tempDirectory()}/adapter.js`;
  const resolved = code
    .replace('"@kvorum/kvorum"', JSON.stringify(import.meta.resolve("../../mod.ts")))
    .replace('import session from "express-session"', "const { session } = globalThis")
    .replace(/import \{ rateLimit as limiter .*/, "const { limiter } = globalThis;");
  await Deno.writeTextFile(path, resolved);
  return await import(pathToFileURL(path).href);
}
