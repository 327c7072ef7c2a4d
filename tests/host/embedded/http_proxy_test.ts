import { assertEquals } from "@std/assert";
import { proxyVariable } from "../../../src/host/embedded/cluster/http_proxy.ts";

Deno.test("proxyVariable() names the variable that applies to a peer's URL", () => {
  const deno = (state) => ({ Deno: { permissions: { querySync: () => ({ state }) } } });
  const proxy = { HTTP_PROXY: "http://proxy.test:3128" };
  const table = [
    [deno("granted"), proxy, "HTTP_PROXY"],
    [deno("granted"), { all_proxy: "http://proxy.test" }, "all_proxy"],
    [deno("granted"), { HTTPS_PROXY: "http://proxy.test" }, null],
    [deno("granted"), { ...proxy, NO_PROXY: "localhost, .cluster.test" }, null],
    [deno("granted"), { ...proxy, no_proxy: "*" }, null],
    [deno("granted"), { ...proxy, NO_PROXY: "ster.test" }, "HTTP_PROXY"],
    [deno("prompt"), proxy, null],
    [{ Bun: {} }, proxy, "HTTP_PROXY"],
    [{}, proxy, null],
    [{}, { ...proxy, NODE_USE_ENV_PROXY: "1" }, "HTTP_PROXY"],
  ];
  for (const [runtime, env, expected] of table) {
    const variable = proxyVariable("http://a.cluster.test:8000/", { ...runtime, process: { env } });
    assertEquals(variable, expected, JSON.stringify(env));
  }
  assertEquals(proxyVariable("http://a.test/", {}), null);
});
