import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { ORIGIN_DENIED } from "../../../../src/api/cors/origin_guard.ts";
import { freePorts } from "../../../support/free_ports.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";

const VECTORS = fileURLToPath(new URL("../../../vectors/tls/", import.meta.url));
const pem = (name: string) => Deno.readTextFileSync(`${VECTORS}${name}`);

const origin = "https://evil.example";
const PATHS = [
  "/v3/kv/put",
  "/kv/shop/strong/atomic_write",
  "/metrics",
  "/",
  "/kvorum/join",
  "/kvorum/members",
];
const PUT = JSON.stringify({ key: "Zm9v", value: "YmFy" });
/** A gRPC frame with a put of "foo". */
const GRPC_PUT = new Uint8Array([0, 0, 0, 0, 5, 10, 3, 102, 111, 111]);

Deno.test("every port rejects a foreign origin on every protocol", async () => {
  const [plain, secure, http, metrics] = freePorts(4).map((port) => `127.0.0.1:${port}`);
  const tls = ["--cert-file", `${VECTORS}server.crt`, "--key-file", `${VECTORS}server.key`];
  await using cluster = new LocalCluster(1, [
    "--storage=memory",
    ...tls,
    `--trusted-ca-file=${VECTORS}ca.crt`,
    "--client-cert-auth",
    `--listen-client-urls=http://${plain},https://${secure}`,
    `--listen-metrics-urls=http://${metrics}`,
  ]);
  await using split = new LocalCluster(1, [
    "--storage=memory",
    `--listen-client-http-urls=http://${http}`,
  ]);
  await Promise.all([cluster.start(), split.start()]);
  // Browsers present a client certificate automatically, whichever page makes the request.
  const certificate = { caCerts: [pem("ca.crt")], cert: pem("client.crt"), key: pem("client.key") };
  using http1 = Deno.createHttpClient({ ...certificate, http2: false });
  using http2 = Deno.createHttpClient({ ...certificate, http1: false });
  const ports: readonly (readonly [url: string, client: Deno.HttpClient])[] = [
    [`http://${plain}`, http1],
    [`http://${plain}`, http2],
    [`https://${secure}`, http1],
    [`https://${secure}`, http2],
    [`http://${metrics}`, http1],
    [`http://${http}`, http1],
    [split.members[0].clientUrl, http2],
    [cluster.peerUrls[0], http1],
  ];
  for (const [url, client] of ports) {
    for (const path of PATHS) {
      for (const method of ["POST", "PUT", "GET"]) {
        const body = method === "GET" ? null : PUT;
        const response = await fetch(url + path, { method, headers: { origin }, body, client });
        await response.body?.cancel();
        assertEquals(response.status, 403, `${method} ${url}${path}`);
      }
    }
  }
  const headers = { origin, "content-type": "application/grpc", te: "trailers" };
  for (const [url, client] of ports.filter(([, client]) => client === http2)) {
    const options = { method: "POST", headers, body: GRPC_PUT, client };
    const response = await fetch(`${url}/etcdserverpb.KV/Put`, options);
    await response.body?.cancel();
    assertEquals(response.headers.get("grpc-status"), "7", url);
    assertEquals(response.headers.get("grpc-message"), ORIGIN_DENIED);
  }
  const range = { method: "POST", body: PUT };
  for (const url of [`http://${plain}`, `http://${http}`]) {
    const { header, kvs } = await (await fetch(`${url}/v3/kv/range`, range)).json();
    assertEquals([header.revision, kvs], ["1", undefined]);
  }

  // A malformed Host header must not bypass the check.
  const connection = await Deno.connect({ hostname: "127.0.0.1", port: Number(plain.slice(10)) });
  const request = "GET /metrics HTTP/1.1\r\nHost: a b\r\nOrigin: null\r\nConnection: close\r\n\r\n";
  await connection.write(new TextEncoder().encode(request));
  const reply = await new Response(connection.readable).text();
  assertMatch(reply, /^HTTP\/1\.1 40[03] /);
});
