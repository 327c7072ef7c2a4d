/** The rate limit guide's middleware, in the frameworks that it is written for. */
import { assertEquals, assertMatch } from "@std/assert";
import { once } from "node:events";
import { TestCluster } from "../../src/testing/mod.ts";
import { runtimesIgnored as ignore } from "../runtimes/runtimes.ts";
import { forbidWarnings } from "../support/warnings.ts";
import { EXPRESS_LIMIT, HONO_LIMIT, importBlock } from "./framework_blocks.ts";
import { loadPackage } from "./load_package.ts";

/** Checks three requests against a limit of two in 600 s. */
async function checkResponses(request: () => Promise<Response>): Promise<void> {
  for (const [status, remaining] of [[200, 1], [200, 0], [429, 0]]) {
    const response = await request();
    await response.body?.cancel();
    const { headers } = response;
    assertEquals([response.status, headers.has("retry-after")], [status, status === 429]);
    assertMatch(headers.get("ratelimit-policy"), /^".+"; ?q=2; ?w=600\b/);
    assertMatch(headers.get("ratelimit"), new RegExp(`^".+"; ?r=${remaining}; ?t=(600|5\\d\\d)$`));
  }
}

Deno.test("rate_limits.md: the Hono middleware sets the standard headers", { ignore }, async () => {
  using _warnings = forbidWarnings();
  await using cluster = await TestCluster.start({ members: 1 });
  const { Hono } = await loadPackage("hono", "5.0.10");
  const { limit } = await importBlock(HONO_LIMIT);
  const limitOf = (name, count) =>
    limit(() => cluster.client, (c) => c.req.query("user"), { name, count, perSeconds: 600 });
  const app = new Hono()
    .use(limitOf("login", 2), limitOf("pages", 100))
    .get("/", () => new Response("hello"));
  await checkResponses(() => app.request("/?user=ann"));
  assertEquals((await app.request("/?user=bob")).status, 200);
});

Deno.test("rate_limits.md: the store works in express-rate-limit", { ignore }, async () => {
  using _warnings = forbidWarnings();
  await using cluster = await TestCluster.start({ members: 1 });
  const express = await loadPackage("express", "5.3.0");
  globalThis.limiter = (await loadPackage("express-rate-limit", "8.7.6")).rateLimit;
  const { limit } = await importBlock(EXPRESS_LIMIT);
  const pages = limit(cluster.client, { name: "pages", count: 100, perSeconds: 600 });
  const middleware = limit(cluster.client, {
    name: "login",
    count: 2,
    perSeconds: 600,
  });
  const server = express().use(pages, middleware).get(
    "/",
    (_request, response) => response.send("hello"),
  )
    .listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    const request = () => fetch(`http://127.0.0.1:${server.address().port}/`);
    await checkResponses(request);
    await middleware.resetKey("127.0.0.1");
    await checkResponses(request);
  } finally {
    await once(server.close(), "close");
  }
});
