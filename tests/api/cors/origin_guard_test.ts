import { assertEquals, assertStringIncludes } from "@std/assert";
import { requestOrigin } from "../../../src/api/cors/request_origin.ts";
import { guardPages, ORIGIN_DENIED } from "../../../src/api/cors/origin_guard.ts";
import { OriginPolicy, type OriginRules } from "../../../src/api/cors/origin_policy.ts";

type Fields = Record<string, string>;

/** What browsers send with a same-origin GET over HTTP to a remote host. */
const SAFARI = { "accept-language": "en", "accept-encoding": "gzip, deflate" };
/** Over HTTPS and to localhost, browsers add Fetch Metadata headers. */
const site = (site: string, dest: string) => ({
  ...SAFARI,
  "sec-fetch-site": site,
  "sec-fetch-mode": "cors",
  "sec-fetch-dest": dest,
});

function setUp(rules: OriginRules = {}) {
  const served: string[] = [];
  const handler = guardPages((request) => {
    served.push(request.method);
    return Promise.resolve(new Response("served", { headers: { vary: "accept" } }));
  }, new OriginPolicy(rules));
  const send = (url: string, headers: Fields, method = "GET", isSecure = false) =>
    handler(new Request(url, { method, headers }), isSecure);
  return { send, served };
}

Deno.test("guardPages() serves non-browser clients under any host name", async () => {
  const { send } = setUp();
  const programs: Record<string, Fields> = {
    "curl": { "user-agent": "curl/8.5.0", accept: "*/*" },
    "curl --compressed": { "accept-encoding": "deflate, gzip, br, zstd" },
    "Prometheus, and all of Go": { "accept-encoding": "gzip" },
    "Python's requests": { "accept-encoding": "gzip, deflate", connection: "keep-alive" },
    "wget, and Python's urllib": { "accept-encoding": "identity" },
    "Deno's fetch": { "accept-language": "*", "accept-encoding": "gzip,br" },
    "Node's fetch": { ...SAFARI, "accept-language": "*", "sec-fetch-mode": "cors" },
    "PowerShell": {
      "user-agent": "Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.4.0",
      "accept-encoding": "gzip, deflate, br",
    },
  };
  for (const [name, headers] of Object.entries(programs)) {
    for (const method of ["GET", "HEAD", "POST", "DELETE"]) {
      const response = await send("http://etcd-client.prod.example:2379/metrics", headers, method);
      assertEquals(
        [response.status, [...response.headers.keys()]],
        [200, [
          "content-type",
          "vary",
        ]],
      );
      await response.body?.cancel();
      assertEquals(response.headers.get("vary"), "accept", name);
    }
  }
});

Deno.test("requestOrigin() does not mistake this runtime's fetch for a browser", async () => {
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ headers }) => {
      const request = new Request("http://etcd-client.prod.example:2379/", { headers });
      return new Response(String(requestOrigin(request, false)));
    },
  );
  const response = await fetch(`http://127.0.0.1:${server.addr.port}/`);
  assertEquals(await response.text(), "null");
});

Deno.test("guardPages() serves same-origin pages only under an IP address or an allowed host name", async () => {
  const { send } = setUp({ hosts: ["etcd.example"] });
  const rows: readonly (readonly [address: string, isServed: boolean])[] = [
    ["http://127.0.0.1:2379", true],
    ["http://10.0.0.1:2379", true],
    ["http://[::1]:2379", true],
    ["http://localhost:2379", true],
    ["http://LOCALHOST:2379", true],
    ["http://2130706433:2379", true],
    ["http://etcd.example", true],
    ["http://etcd.example.:2379", false],
    ["http://localhost.evil.example:2379", false],
    ["http://127.0.0.1.evil.example:2379", false],
    ["http://10.0.0.1@evil.example:2379", false],
    ["http://evil.example:2379", false],
    ["http://mybox:2379", false],
  ];
  for (const [address, isServed] of rows) {
    const { origin } = new URL(address);
    const expected = isServed ? 200 : 403;
    const url = `${origin}/v3/watch`;
    for (const headers of [SAFARI, { origin }]) {
      assertEquals((await send(url, headers)).status, expected, address);
    }
    assertEquals((await send(url, { origin }, "POST")).status, expected, address);
    // Over TLS, the certificate vouches for the host name.
    assertEquals((await send(url, SAFARI, "GET", true)).status, 200);
    const secure = { origin: origin.replace("http", "https") };
    assertEquals((await send(url, secure, "POST", true)).status, 200);
    assertEquals((await send(url, secure, "POST")).status, 403, "that origin is elsewhere");
  }
});

Deno.test("guardPages() detects a browser whichever headers a page overrides", async () => {
  const { send, served } = setUp();
  const rows: readonly Fields[] = [
    { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) (KHTML, like Gecko) Chrome/1.0 Safari/5.0" },
    { ...SAFARI, "accept-language": "", "user-agent": "curl/8.5.0" },
    { ...SAFARI, "accept-language": "*", "accept-encoding": "identity", range: "bytes=0-" },
    { "accept-language": "en" }, // A proxy stripped the other headers.
  ];
  for (const headers of rows) {
    assertEquals((await send("http://evil.example:2379/metrics", headers)).status, 403);
  }
  assertEquals(served, []);
});

Deno.test("guardPages() rejects foreign origins and forbids embedding its responses", async () => {
  const { send, served } = setUp({ origins: ["https://friend.example"] });
  const url = "http://127.0.0.1:2379/v3/cluster/member/add";
  const foreign = [
    "https://evil.example",
    "http://127.0.0.1:8000",
    "https://127.0.0.1:2379",
    "http://localhost:2379",
    "https://friend.example.evil.example",
    "https://friend.example:444",
    "null",
    "",
    "http://127.0.0.1:2379, https://evil.example",
  ];
  for (const origin of foreign) {
    for (const method of ["GET", "POST", "PUT", "DELETE"]) {
      assertEquals((await send(url, { origin }, method)).status, 403, `${method} of ${origin}`);
    }
  }
  for (const from of ["cross-site", "same-site"]) {
    for (const dest of ["empty", "image", "script", "iframe", "object"]) {
      assertEquals((await send(url, site(from, dest))).status, 403, dest);
    }
  }
  assertEquals(served, []);
  const shown = [site("cross-site", "document"), site("none", "document")];
  for (const headers of [...shown, site("same-origin", "empty")]) {
    const response = await send(url, headers);
    assertEquals(response.status, 200);
    assertEquals(response.headers.get("cross-origin-resource-policy"), "same-origin");
    assertEquals(response.headers.get("x-frame-options"), "DENY");
  }
});

Deno.test("guardPages() lets a rejected page read the error", async () => {
  const { send, served } = setUp();
  const headers = { origin: "https://evil.example" };
  // The browser sends a preflight before a request with custom headers.
  const first = await send("http://127.0.0.1:2379/v3/kv/put", headers, "OPTIONS");
  assertEquals([first.status, first.headers.get("access-control-allow-origin")], [200, "*"]);
  assertStringIncludes(first.headers.get("access-control-allow-headers") ?? "", "content-type");
  const gateway = await send("http://127.0.0.1:2379/v3/kv/put", headers, "POST");
  assertEquals(gateway.headers.get("access-control-allow-origin"), "*");
  assertEquals(await gateway.json(), { error: ORIGIN_DENIED, message: ORIGIN_DENIED, code: 7 });
  const other = await send("http://127.0.0.1:2379/metrics", headers);
  assertEquals(other.headers.get("access-control-allow-origin"), "*");
  assertEquals(await other.text(), `${ORIGIN_DENIED}\n`);
  assertEquals(served, []);
});

Deno.test("guardPages() sets CORS headers for allowed origins", async () => {
  const url = "http://127.0.0.1:2379/v3/kv/range";
  const read = async (rules: OriginRules, headers: Fields) => {
    const response = await setUp(rules).send(url, headers, "POST");
    return [response.status, response.headers.get("access-control-allow-origin")];
  };
  const friend = "https://friend.example";
  assertEquals(await read({ origins: [friend] }, { origin: friend }), [200, friend]);
  assertEquals(await read({ isOurs: (origin) => origin === friend }, { origin: friend }), [
    200,
    friend,
  ]);
  assertEquals(await read({ origins: ["*"] }, { origin: "null" }), [200, "*"]);
  assertEquals(await read({ origins: ["*"] }, {}), [200, "*"], "etcd sends it to every client");
  const { send } = setUp({ origins: [friend] });
  assertEquals((await send(url, { origin: friend })).headers.get("vary"), "accept, origin");
});

Deno.test("guardPages() responds to the client's probe without an error, and serves nothing", async () => {
  const { send, served } = setUp();
  const probe = { ...site("same-site", "empty"), "sec-fetch-mode": "no-cors" };
  const statusOf = async (method, path) =>
    (await send(`http://localhost${path}`, probe, method)).status;
  assertEquals(await statusOf("HEAD", "/kvorum/v1"), 204);
  assertEquals(await statusOf("GET", "/kvorum/v1"), 403);
  assertEquals(await statusOf("HEAD", "/metrics"), 403);
  assertEquals(served, []);
});
