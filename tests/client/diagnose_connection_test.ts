import { assertEquals, assertStringIncludes } from "@std/assert";
import { diagnoseConnection } from "../../src/client/transport/diagnose_connection.ts";
import { ManualClock } from "../support/manual_clock.ts";

const { signal } = new AbortController();
const explain = (error) =>
  diagnoseConnection(error, new ManualClock(), signal, (said) => `failed: ${said}`);

Deno.test("diagnoseConnection() explains the innermost error, without its URL", async () => {
  const coded = (code) => Object.assign(new Error("failed"), { code });
  const cases = [
    [new Error("fetch failed", { cause: new Error("Connection refused") }), "server is running"],
    [coded("ENOTFOUND"), "host name"],
    [coded("EAI_AGAIN"), "host name"],
    [new Error("bad certificate $&"), "untrusted certificate: bad certificate $&"],
    [coded("EPROTO"), "try http://"],
    [coded("ECONNRESET"), "may require https://"],
    [new Error("stream error received"), "gRPC-only"],
    [new Error("Load failed"), "browser console"],
    [new Error("operation canceled"), "failed: no answer"],
  ];
  for (const [error, advice] of cases) assertStringIncludes(await explain(error), advice);
  assertEquals(await explain(new Error("error for url (/?token=secret): odd")), "failed: odd");
});

Deno.test("diagnoseConnection() names basePath if a server below a path cannot upgrade", async () => {
  const refuse = () => new Response(null, { status: 426 });
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, refuse);
  const namesOption = async (path) =>
    (await explain(`http://127.0.0.1:${server.addr.port}${path}/kvorum/v1`)).includes("basePath");
  assertEquals([await namesOption("/kv"), await namesOption("")], [true, false]);
});
