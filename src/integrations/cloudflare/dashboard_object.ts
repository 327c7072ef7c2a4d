import { unpackFile } from "../../api/site/bundled_files.ts";
import { withSite } from "../../api/site/site.ts";
import { KvorumObject as SlimObject, WITH_DASHBOARD } from "./kvorum_object.ts";

/**
 * A Durable Object that is one Kvorum store, and whose `fetch` also serves the dashboard. It
 * extends the class of `@kvorum/kvorum/cloudflare/slim`, which has all other methods and makes a
 * much smaller Worker.
 *
 * @example Export the class from a Worker
 * ```ts
 * export { KvorumObject } from "@kvorum/kvorum/cloudflare";
 * ```
 */
export class KvorumObject extends SlimObject {
  /** @internal */
  static override [WITH_DASHBOARD](
    rest: (request: Request) => Promise<Response>,
  ): (request: Request) => Promise<Response> {
    return withSite(rest, siteFile);
  }
}

/**
 * Reads a file of the dashboard. Why not `embeddedFile`: many bundlers build a Worker as a page.
 */
async function siteFile(name: string): Promise<Uint8Array<ArrayBuffer> | null> {
  // The platform compresses responses itself, and would compress a compressed file again.
  if (name.endsWith(".gz")) return null;
  const { EMBEDDED_SITE } = await import("../../api/site/embedded_site.ts");
  return await unpackFile(EMBEDDED_SITE, name);
}
