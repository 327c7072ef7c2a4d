import { assert } from "@std/assert";
import { sep } from "node:path";
import { fileURLToPath } from "node:url";
import { bundledOnce, ROOT } from "../../support/built_once.ts";

/** The entry point of the replica's worker. */
export const WORKER: URL = new URL("../../../src/host/browser/worker.ts", import.meta.url);
/** The default page, which only loads its script. */
const PAGE = `<!doctype html><script type="module" src="/page.js"></script>`;

/** Bundles a module and its imports for a browser. All processes share those of the checkout. */
export function bundle(url: URL): Promise<string> {
  const path = fileURLToPath(url);
  return path.startsWith(ROOT + sep) ? bundledOnce(path, () => runBundler(url)) : runBundler(url);
}

async function runBundler(url: URL): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [
      "bundle",
      "--quiet",
      "--no-lock",
      "--minify",
      "--platform",
      "browser",
      fileURLToPath(url),
    ],
  }).output();
  assert(success, new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout);
}

/** A web server for a page and its scripts. */
export class Site implements AsyncDisposable {
  readonly url: string;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  private constructor(server: Deno.HttpServer<Deno.NetAddr>) {
    this.#server = server;
    this.url = `http://127.0.0.1:${server.addr.port}/`;
  }

  /** @param modules The entry point to bundle for each script path. */
  static async open(modules: Readonly<Record<string, URL>>, page: string = PAGE): Promise<Site> {
    const scripts = new Map(
      await Promise.all(
        Object.entries(modules).map(async ([path, url]) => [path, await bundle(url)] as const),
      ),
    );
    const server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen: () => {} },
      ({ url }) => {
        const script = scripts.get(new URL(url).pathname);
        const type = script === undefined ? "text/html" : "text/javascript";
        return new Response(script ?? page, { headers: { "content-type": type } });
      },
    );
    return new Site(server);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
  }
}
