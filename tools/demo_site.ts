/**
 * The site of `deno task demo`: the built pages, and the cluster of tabs at `/tabs/`. Members serve
 * the built pages without that demo, so the links between the two are added here.
 */
import { serveFile } from "../demo/tabs/files.ts";
import { notFound } from "../src/api/gateway/responses.ts";
import type { FetchHandler } from "../src/api/serving_stack.ts";
import { withSite } from "../src/api/site/site.ts";
import { isFile } from "./source_files.ts";

const TABS = "/tabs/";
const REPLAY_LINK = '<a href="replay.html"';
const NAVIGATION_OF_TABS = `<nav aria-label="Pages">
  <a href="../index.html">Playground</a>
  <a href="./" aria-current="page">Tabs</a>
  <a href="../replay.html">Replay</a>
  <a href="../guide.html">Guide</a>
</nav>`;

/** Serves the pages that were built into `directory`, and the cluster of tabs. */
export function demoSite(directory: string): FetchHandler {
  const pages = withSite(({ url }) => Promise.resolve(notFound(url)), async (name) => {
    // A page's compressed copy lacks the link.
    if (name.endsWith(".html.gz") || !isFile(directory, name)) return null;
    const path = `${directory}/${name}`;
    if (!name.endsWith(".html")) return await Deno.readFile(path);
    const page = await Deno.readTextFile(path);
    return new TextEncoder().encode(page.replace(REPLAY_LINK, '<a href="tabs/">Tabs</a> $&'));
  });
  return async (request) => {
    const { pathname, search } = new URL(request.url);
    // A member serves the dashboard at its root, but there is no cluster here.
    if (pathname === "/") return Response.redirect(new URL("/playground", request.url));
    if (`${pathname}/` === TABS) return Response.redirect(new URL(TABS + search, request.url));
    if (!pathname.startsWith(TABS)) return await pages(request);
    const file = await serveFile(pathname.slice(TABS.length));
    if (pathname !== TABS) return file;
    return new Response((await file.text()).replace("</header>", `${NAVIGATION_OF_TABS}$&`), file);
  };
}
