import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { HttpPort, type PortHandlers } from "../../../src/server/serve/ports/http_port.ts";
import { CommandError } from "../../../src/base/command_error.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import type { TlsFiles } from "../../../src/net/tls/settings.ts";
import { noteTlsFiles } from "../../../src/net/tls/tls_files.ts";
import { ConnectionLimit } from "../../../src/net/sockets/connection_limit.ts";
import { freePorts } from "../../support/free_ports.ts";
import { Authority, validity } from "../../support/certificate_authority.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { listenTls } from "./bare_listener.ts";
import { IS_WINDOWS } from "../../support/system.ts";

const VECTORS = new URL("../../vectors/tls/", import.meta.url);

function pem(name: string): string {
  return Deno.readTextFileSync(new URL(name, VECTORS));
}

function path(name: string): string {
  return fileURLToPath(new URL(name, VECTORS));
}

const FILES: TlsFiles = {
  prefix: "",
  certFile: path("server.crt"),
  keyFile: path("server.key"),
  trustedCaFile: "",
  requiresClientCert: false,
  namesUsers: false,
  rules: { commonNames: [], hostnames: [], crlFile: "", checksAddress: true },
  clientCertFile: "",
  clientKeyFile: "",
  isSelfSigned: false,
  versions: { minVersion: "TLSv1.2", maxVersion: "TLSv1.3" },
};

const HANDLERS: PortHandlers = {
  grpc: () => ({ kind: "unary", handle: (request) => request }),
  fetch: async (request) => new Response(`received ${await request.text()}`),
};

async function bind(tls: TlsFiles, ...schemes: string[]) {
  const [number] = freePorts(1);
  const url = `https://127.0.0.1:${number}`;
  const rejected: string[] = [];
  const urls = [url, ...schemes.map((scheme) => url.replace("https", scheme))];
  const port = await HttpPort.bind("listen-client-urls", urls, {
    clock: PLATFORM_CLOCK,
    http2: { streamsMax: 100 },
    protocols: ["h2", "http/1.1"],
    connections: new ConnectionLimit({ clock: PLATFORM_CLOCK, onFull: () => {} }),
    onFailure: () => {},
    tls,
    onTlsEvent: {
      onRejected: (address, reason) =>
        rejected.push(`${address.replace(/\d+$/, "PORT")} ${reason}`),
      onReload: () => {},
    },
    onEvent: () => {},
  });
  port.serve(HANDLERS);
  port.open();
  return { url, port, rejected };
}

/** A client that trusts the test CA and presents the certificate `own`, if any. */
function client(own: string | null, http2: boolean): Deno.HttpClient {
  const options = { caCerts: [pem("ca.crt")], http1: !http2, http2 };
  return Deno.createHttpClient(
    own === null ? options : { ...options, cert: pem(`${own}.crt`), key: pem(`${own}.key`) },
  );
}

const MESSAGE = new Uint8Array([0, 0, 0, 0, 2, 8, 7]);

Deno.test("HttpPort serves HTTP/1.1, HTTP/2 and gRPC over TLS", async () => {
  const { url, port } = await bind(FILES);
  await using _ = port;
  for (const http2 of [false, true]) {
    using plain = client(null, http2);
    const body = "x".repeat(300_000);
    const response = await fetch(url, { client: plain, method: "POST", body });
    assertEquals(await response.text(), `received ${body}`);
  }
  using grpc = client(null, true);
  const headers = { "content-type": "application/grpc" };
  const echo = await fetch(`${url}/t.T/Echo`, {
    client: grpc,
    method: "POST",
    headers,
    body: MESSAGE,
  });
  assertEquals(await echo.bytes(), MESSAGE);
});

Deno.test("HttpPort requires client certificates and reports why it rejects one", async () => {
  const tls = { ...FILES, trustedCaFile: path("ca.crt"), requiresClientCert: true };
  const { url, port, rejected } = await bind(tls);
  await using _ = port;
  using known = client("client", true);
  const response = await fetch(url, { client: known, method: "POST", body: "hello" });
  assertEquals(await response.text(), "received hello");
  for (const own of [null, "untrusted"]) {
    using unknown = client(own, true);
    await assertRejects(() => fetch(url, { client: unknown }), TypeError);
  }
  assertEquals(rejected, [
    "127.0.0.1:PORT peer sent no certificates",
    '127.0.0.1:PORT bad certificate: "untrusted" is signed by unknown authority "untrusted"',
  ]);
});

Deno.test("HttpPort serves TLS and plaintext at one address", async () => {
  const { url, port } = await bind(FILES, "http");
  await using _ = port;
  using secure = client(null, false);
  for (
    const [address, options] of [[url, { client: secure }], [url.replace("https", "http"), {}]]
  ) {
    const response = await fetch(address as string, {
      ...options as object,
      method: "POST",
      body: "x",
    });
    assertEquals(await response.text(), "received x");
  }
});

Deno.test("TlsListener.reload() loads new certificates, and keeps the old ones if the files are invalid", async () => {
  const dir = tempDirectory();
  const files = { ...FILES, certFile: `${dir}/crt`, keyFile: `${dir}/key` };
  const use = async (name: string) => {
    await Deno.copyFile(path(`${name}.crt`), files.certFile);
    await Deno.copyFile(path(`${name}.key`), files.keyFile);
  };
  await use("server");
  const [port] = freePorts(1);
  const reloads: boolean[] = [];
  const address = { hostname: "127.0.0.1", port, protocols: ["h2"], takesPlain: false };
  using listener = await listenTls(address, files, {
    onConnection: (socket) => socket.close(),
    onRejected: () => {},
    onReload: (error) => reloads.push(error === null),
  });
  const isTrusted = async (caCerts: string[]): Promise<boolean> => {
    using socket = await Deno.connectTls({ hostname: "127.0.0.1", port, caCerts });
    return await socket.handshake().then(() => true, () => false);
  };
  assertEquals(await isTrusted([pem("ca.crt")]), true);
  listener.reload();
  assertEquals(reloads, []);
  // Only half of a pair has been replaced so far.
  await Deno.copyFile(path("untrusted.crt"), files.certFile);
  listener.reload();
  listener.reload();
  assertEquals(reloads, [false]);
  assertEquals(await isTrusted([pem("ca.crt")]), true);
  await use("untrusted");
  listener.reload();
  assertEquals(reloads, [false, true]);
  assertEquals(await isTrusted([pem("ca.crt")]), false);
});

Deno.test("TlsListener.listen() names the flag of a file that it cannot use", async () => {
  const cases: [Partial<TlsFiles>, string][] = [
    [{ keyFile: "/nowhere/key" }, "Cannot read --key-file /nowhere/key: no such file"],
    [{ keyFile: path("untrusted.key") }, "does not match --cert-file"],
    [{ certFile: path("server.key") }, "server.key contains no certificate in PEM"],
    [{ keyFile: path("server.crt") }, "server.crt contains no unencrypted private key in PEM"],
    [{ trustedCaFile: path("server.key") }, "--trusted-ca-file"],
  ];
  for (const [files, message] of cases) {
    await assertRejects(() => bind({ ...FILES, ...files }), CommandError, message);
  }
});

Deno.test("TlsListener closes a connection after the handshake timeout", async () => {
  const [port] = freePorts(1);
  const silent = new Map<object, { close(): void }>();
  const rejected: string[] = [];
  const address = { hostname: "127.0.0.1", port, protocols: ["h2"], takesPlain: false };
  using _listener = await listenTls({ ...address, handshakeMs: 20 }, FILES, {
    silent,
    onConnection: () => {},
    onRejected: (_, reason) => rejected.push(`${reason}, ${silent.size} silent`),
    onReload: () => {},
  });
  using idle = await Deno.connect(address);
  assertEquals(await idle.read(new Uint8Array(1)), null);
  assertEquals([rejected, silent.size], [["TLS handshake timeout, 1 silent"], 0]);
  // The start of a handshake record, which takes the connection through the queue.
  using stalled = await Deno.connect(address);
  await stalled.write(Uint8Array.of(22, 3, 1));
  await until(() => rejected.length === 2 && silent.size === 0);
  assertEquals(rejected[1], "TLS handshake timeout, 1 silent");
});

Deno.test("noteTlsFiles() warns of readable keys and of expired or expiring certificates", async () => {
  const dir = tempDirectory();
  const authority = await Authority.create("test");
  const { cert, key } = await authority.issue({
    commonName: "old",
    hosts: [],
    ...validity(-9, -2),
  });
  const files = {
    ...FILES,
    certFile: `${dir}/cert`,
    keyFile: `${dir}/key`,
    trustedCaFile: `${dir}/ca`,
  };
  await Deno.writeTextFile(files.certFile, cert);
  await Deno.writeTextFile(files.keyFile, key, { mode: 0o600 });
  const notesOf = (generatedValidityDays: number | null) =>
    noteTlsFiles([{ files, generatedValidityDays }, null]);
  const [expired, ...others] = notesOf(null);
  assertMatch(expired.msg, /^the certificate expired on .*; replace it$/);
  assertEquals(others, []);
  await Deno.chmod(files.keyFile, 0o644);
  const readable = IS_WINDOWS ? [] : [files.keyFile];
  assertEquals(notesOf(null).map(({ path }) => path), [...readable, files.certFile]);
  assertEquals(notesOf(365), [], "generated files are not checked");

  const issue = async (fromDays: number, toDays: number) =>
    (await authority.issue(validity(fromDays, toDays))).cert;
  const [ending, good] = [await issue(-92, 8), await issue(-80, 20)];
  const notesWith = async (own: string, trusted: string) => {
    await Deno.writeTextFile(files.certFile, own);
    await Deno.writeTextFile(files.trustedCaFile, trusted);
    return notesOf(null).slice(readable.length).map((
      { msg, path },
    ) => [msg.split(" on ")[0], path]);
  };
  const ends = "the certificate expires";
  assertEquals(await notesWith(good, ending), [[ends, files.trustedCaFile]]);
  assertEquals(await notesWith(good + ending, ending + good), [[ends, files.certFile]]);
});
