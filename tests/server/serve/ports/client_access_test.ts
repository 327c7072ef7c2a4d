import { assertEquals } from "@std/assert";
import { memberOrigins } from "../../../../src/api/cors/member_origins.ts";
import type { BytesHandler } from "../../../../src/net/http2/bytes_exchange.ts";
import { HeaderField } from "../../../../src/net/http2/hpack/header_field.ts";
import { readRequestHead, type RequestHead } from "../../../../src/net/http2/request_head.ts";
import { MembersTable } from "../../../../src/core/state_machine/members.ts";
import { parseServeOptions } from "../../../../src/server/flags/serve_flags.ts";
import { forHosts, withoutOrigin } from "../../../../src/server/serve/ports/client_access.ts";

const HERE = "http://10.0.0.1:2379/v3/kv/range";

const pagesOf = async (whitelist: string) =>
  (await parseServeOptions(["--host-whitelist", whitelist], () => undefined)).pages;

function tableOf(...clientUrls: readonly string[]): MembersTable {
  const table = new MembersTable();
  table.bootstrap(clientUrls.map((url, i) => ({
    id: BigInt(i + 1),
    name: "",
    peerUrls: [`http://10.0.0.${i + 1}:2380`],
    clientUrls: url === "" ? [] : [url],
    isLearner: false,
    instanceId: new Uint8Array(16),
  })));
  return table;
}

Deno.test("memberOrigins() allows only the advertised client URLs", () => {
  const members = tableOf("http://10.0.0.1:2379", "https://b.example", "unix://socket", "");
  const isAllowed = memberOrigins(() => members, []);
  const rows: readonly (readonly [origin: string, isAllowed: boolean])[] = [
    ["http://10.0.0.1:2379", true],
    ["https://b.example", true],
    ["https://b.example:443", true],
    ["http://b.example", false],
    ["https://b.example:2379", false],
    ["https://b.example.evil.example", false],
    ["http://10.0.0.1", false],
    ["null", false],
    ["unix://socket", false],
    ["", false],
  ];
  for (const [origin, expected] of rows) assertEquals(isAllowed(origin, HERE), expected, origin);
});

Deno.test("memberOrigins() drops a removed member", () => {
  const members = tableOf("http://10.0.0.1:2379", "http://10.0.0.2:2379");
  const isAllowed = memberOrigins(() => members, []);
  assertEquals(isAllowed("http://10.0.0.2:2379", HERE), true);
  members.apply({ kind: "remove", id: 2n });
  assertEquals(isAllowed("http://10.0.0.2:2379", HERE), false);
});

Deno.test("memberOrigins() ignores the URLs of learners other than this member", () => {
  const members = tableOf("http://10.0.0.1:2379");
  members.apply({
    kind: "addLearner",
    id: 7n,
    peerUrls: [],
    instanceId: new Uint8Array(16),
    learnersMax: 1,
  });
  const clientUrls = ["https://evil.example"];
  members.setAttributes({ id: 7n, name: "learner", clientUrls, instanceId: new Uint8Array(16) });
  assertEquals(memberOrigins(() => members, [])("https://evil.example", HERE), false);
  assertEquals(memberOrigins(() => members, clientUrls)("https://evil.example", HERE), true);
  members.apply({ kind: "promote", id: 7n });
  assertEquals(memberOrigins(() => members, [])("https://evil.example", HERE), true);
});

Deno.test("memberOrigins() treats loopback names as equal for requests to a loopback name", () => {
  const isAllowed = memberOrigins(
    () => tableOf("http://localhost:2379", "http://127.0.0.1:2389"),
    [],
  );
  for (const origin of ["http://localhost:2379", "http://[::1]:2379", "http://localhost:2389"]) {
    assertEquals(isAllowed(origin, "http://127.0.0.1:2389/metrics"), true, origin);
    assertEquals(isAllowed(origin, HERE), false, origin);
  }
  assertEquals(isAllowed("http://localhost:8080", "http://127.0.0.1:2389/metrics"), false);
});

Deno.test("forHosts() serves only listed hosts, except over TLS", async () => {
  const { hosts } = await pagesOf("Example.com, ::1,localhost");
  const handler = forHosts(hosts, () => Promise.resolve(new Response("served")));
  const rows: readonly (readonly [url: string, status: number])[] = [
    ["http://example.com/v3/kv/put", 200],
    ["http://EXAMPLE.com:2379/v3/kv/put", 200],
    ["http://[::1]:2379/", 200],
    ["http://localhost:1/", 200],
    ["http://127.0.0.1:2379/", 421],
    ["http://www.example.com/", 421],
    ["http://example.com@evil.example/", 421],
  ];
  for (const [url, status] of rows) {
    const request = { url, body: null } as Request;
    assertEquals((await handler(request, false)).status, status, url);
    assertEquals((await handler(request, true)).status, 200);
  }
  for (const all of ["", "*", "example.com,*"]) {
    const any = forHosts((await pagesOf(all)).hosts, handler);
    assertEquals(any, handler, "any host is allowed");
  }
});

Deno.test("withoutOrigin() declines requests with an Origin, and all requests if hosts are restricted", () => {
  const handler: BytesHandler = () => Promise.reject(new Error("unexpected call"));
  const headOf = (...fields: readonly (readonly [string, string])[]) =>
    readRequestHead(
      [[":method", "POST"], [":scheme", "http"], [":path", "/kv/a"], ...fields].map((
        [name, value],
      ) => new HeaderField(name, value)),
    )!;
  const found = (hosts: readonly string[], head: RequestHead) =>
    withoutOrigin(hosts, () => handler)(head) === handler;
  assertEquals(found([], headOf()), true);
  assertEquals(found(["*"], headOf()), true);
  assertEquals(found(["example.com"], headOf()), false);
  // An empty Origin header counts too.
  for (const origin of ["http://example.com", "null", ""]) {
    assertEquals(found([], headOf(["origin", origin])), false);
  }
});
