/** The static files of the demo. They refer to each other by name, so any folder can serve them. */
import { bundleForBrowser } from "../bundle.ts";

const read = (path: string) => Deno.readTextFile(new URL(path, import.meta.url));
const bundle = (path: string) => bundleForBrowser(new URL(path, import.meta.url));
const styles = async () => await read("../../src/dashboard/style.css") + await read("style.css");

const FILES = new Map([
  ["", { type: "html", make: () => read("index.html") }],
  ["style.css", { type: "css", make: styles }],
  ["page.js", { type: "javascript", make: () => bundle("page.tsx") }],
  ["worker.js", { type: "javascript", make: () => bundle("worker.ts") }],
]);
const texts = new Map<string, Promise<string>>();

/** Responds with a file, which it builds on first use. The page has the name "". */
export async function serveFile(name: string): Promise<Response> {
  const file = FILES.get(name);
  if (file === undefined) return new Response("Not found.\n", { status: 404 });
  if (!texts.has(name)) texts.set(name, file.make());
  const headers = { "content-type": `text/${file.type}; charset=utf-8` };
  return new Response(await texts.get(name), { headers });
}
