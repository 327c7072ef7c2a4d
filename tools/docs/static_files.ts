import { posix } from "node:path";
import { isFile } from "../source_files.ts";

const TYPES: Readonly<Record<string, string>> = {
  ".css": "text/css",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript",
  ".json": "application/json",
  ".md": "text/markdown; charset=utf-8",
  ".png": "image/png",
  ".svg": "image/svg+xml",
  ".txt": "text/plain; charset=utf-8",
};

/** Serves the built site in `folder` at the path `base`, as a static host would. */
export function staticFiles(folder: string, base: string): (request: Request) => Promise<Response> {
  return async (request) => {
    // Safety: a parsed URL has no ".." segment, and the path is not decoded.
    const { pathname } = new URL(request.url);
    const path = pathname.replace(/\/$/, "/index.html").slice(base.length);
    const isFound = pathname.startsWith(base) && isFile(folder, path);
    const name = isFound ? path : "404.html";
    return new Response(await Deno.readFile(`${folder}/${name}`), {
      status: isFound ? 200 : 404,
      headers: { "content-type": TYPES[posix.extname(name)] ?? "application/octet-stream" },
    });
  };
}
