/** Serves the page of `demo/cluster.ts`. */
import { bundleForBrowser } from "../bundle.ts";

const FILES: Readonly<Record<string, string>> = {
  "/": "index.html",
  "/page.js": "page.ts",
  "/worker.js": "worker.ts",
};
const texts = new Map<string, Promise<string>>();

/** Responds to a request for one of the page's files. Returns null for any other request. */
export function servePage(request: Request): Promise<Response> | null {
  const name = FILES[new URL(request.url).pathname];
  if (name === undefined) return null;
  const isScript = name.endsWith(".ts");
  const url = new URL(name, import.meta.url);
  const text = texts.get(name) ?? (isScript ? bundleForBrowser(url) : Deno.readTextFile(url));
  texts.set(name, text);
  const headers = { "content-type": `text/${isScript ? "javascript" : "html"}; charset=utf-8` };
  return text.then((body) => new Response(body, { headers }));
}
