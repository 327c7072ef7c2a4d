import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { withDashboard } from "../../../../src/server/serve/ports/dashboard.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

/** Creates a built site, and a secret file in its parent directory. */
async function setUp() {
  const directory = `${tempDirectory()}/site`;
  await Deno.mkdir(`${directory}/more`, { recursive: true });
  const files = {
    "cluster.html": "<p>the cluster</p>",
    "index.html": "<p>the playground</p>",
    "page.js": "say('hello')",
    "page.js.gz": "packed",
    "style.css": "p {}",
    ".hidden.js": "hidden",
    "notes.txt": "notes",
    "more/deep.js": "deep",
    "../secret.js": "secret",
  };
  for (const [name, text] of Object.entries(files)) {
    await Deno.writeTextFile(`${directory}/${name}`, text);
  }
  const handler = withDashboard(
    (request) => Promise.resolve(new Response(`rest ${request.method}`)),
    directory,
  );
  return {
    directory,
    get: (path: string, headers: HeadersInit = {}, method = "GET") =>
      handler(new Request(`http://replica:2379${path}`, { headers, method })),
  };
}

Deno.test("withDashboard() serves the site's files and passes other requests on", async () => {
  const site = await setUp();
  const rows: readonly (readonly [path: string, text: string, type: string | null])[] = [
    ["/", "<p>the cluster</p>", "text/html; charset=utf-8"],
    ["/?a=b", "<p>the cluster</p>", "text/html; charset=utf-8"],
    ["/playground", "<p>the playground</p>", "text/html; charset=utf-8"],
    ["/page.js", "say('hello')", "text/javascript; charset=utf-8"],
    ["/style.css", "p {}", "text/css; charset=utf-8"],
    ["/missing.js", "404 page not found\n", "text/plain; charset=utf-8"],
    ["/%2e%2e/secret.js", "404 page not found\n", null],
    ["/..\\secret.js", "404 page not found\n", null],
    // Paths that cannot name a site file never reach the file system.
    ["/.hidden.js", "rest GET", null],
    ["/notes.txt", "rest GET", null],
    ["/more/deep.js", "rest GET", null],
    ["/..%2fsecret.js", "rest GET", null],
    ["/v3/kv/range", "rest GET", null],
    ["/health", "rest GET", null],
  ];
  for (const [path, text, type] of rows) {
    const response = await site.get(path);
    assertEquals(await response.text(), text, path);
    if (type !== null) assertEquals(response.headers.get("content-type"), type, path);
  }
  const response = await site.get("/");
  assertEquals(response.headers.get("x-content-type-options"), "nosniff");
  assertMatch(response.headers.get("content-security-policy") ?? "", /^default-src 'self';/);
  await response.body?.cancel();
});

Deno.test("withDashboard() supports ETags, HEAD and gzip", async () => {
  const site = await setUp();
  const plain = await site.get("/page.js");
  assertEquals(plain.headers.get("content-encoding"), null);
  await plain.body?.cancel();
  const packed = await site.get("/page.js", { "accept-encoding": "br, gzip" });
  assertEquals([await packed.text(), packed.headers.get("content-encoding")], ["packed", "gzip"]);
  assertEquals(
    await (await site.get("/page.js", { "accept-encoding": "gzip;q=0" })).text(),
    "say('hello')",
  );
  const head = await site.get("/page.js", {}, "HEAD");
  assertEquals([head.body, head.headers.get("content-length")], [null, "12"]);
  const etag = plain.headers.get("etag") ?? "";
  const again = await site.get("/page.js", { "if-none-match": etag });
  assertEquals([again.status, again.body], [304, null]);
  await Deno.writeTextFile(`${site.directory}/page.js`, "say('hullo')");
  assertEquals((await site.get("/page.js", { "if-none-match": etag }, "HEAD")).status, 200);
});

Deno.test("withDashboard() rejects POST and passes CORS preflights on", async () => {
  const site = await setUp();
  const post = await site.get("/", {}, "POST");
  assertEquals([post.status, post.headers.get("allow")], [405, "GET, HEAD"]);
  await post.body?.cancel();
  assertEquals(await (await site.get("/", {}, "OPTIONS")).text(), "rest OPTIONS");
});

Deno.test("withDashboard() explains how to build a missing site", async () => {
  const site = await setUp();
  await Deno.remove(`${site.directory}/cluster.html`);
  const response = await site.get("/");
  assertEquals(
    [response.status, response.headers.get("content-type")],
    [404, "text/html; charset=utf-8"],
  );
  const text = await response.text();
  assertStringIncludes(text, "deno task build");
  // The policy allows only the page's style, and the script that polls for the build.
  const sourceOf = async (tag: string) => {
    const bytes = new TextEncoder().encode(new RegExp(`<${tag}>(.*)</${tag}>`).exec(text)?.[1]);
    return `${tag}-src 'sha256-${
      new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toBase64()
    }'`;
  };
  const [script, style] = [await sourceOf("script"), await sourceOf("style")];
  assertEquals(
    response.headers.get("content-security-policy"),
    `default-src 'none'; ${script}; ${style}; frame-ancestors 'none'`,
  );
});
