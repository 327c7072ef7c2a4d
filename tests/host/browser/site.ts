import { assert } from "@std/assert";
import { sep } from "node:path";
import { fileURLToPath } from "node:url";
import { builtOnce, ROOT } from "../../support/built_once.ts";

/** The entry point of the replica's worker. */
export const WORKER: URL = new URL("../../../src/host/browser/worker.ts", import.meta.url);
/** The default page, which only loads its script. */
const PAGE = `<!doctype html><script type="module" src="/page.js"></script>`;

const bundles = new Map<string, Promise<string>>();

/** Bundles a module and its imports for a browser, once per process. */
export function bundle(url: URL): Promise<string> {
  if (!bundles.has(url.href)) bundles.set(url.href, sharedBundle(url));
  return bundles.get(url.href)!;
}

/** Many test files use the same few modules, so all processes share their bundles. */
async function sharedBundle(url: URL): Promise<string> {
  const path = fileURLToPath(url);
  if (!path.startsWith(ROOT + sep)) return await runBundler(url);
  const name = `bundle${path.slice(ROOT.length).replaceAll(/\W/g, "_")}`;
  const write = async (output) =>
    await Deno.writeTextFile(`${output}/script`, await runBundler(url));
  return await Deno.readTextFile(`${await builtOnce(name, write, ["tests", "demo"])}/script`);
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
