import { assertEquals, assertStringIncludes } from "@std/assert";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { peerConnector } from "../../../src/server/serve/peers/connect_peer.ts";
import { Http1Server } from "../../../src/net/http1/server.ts";
import { SocketChannel } from "../../../src/net/websocket/socket_channel.ts";
import { acceptWebSocket } from "../../../src/net/websocket/upgrade.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import type { TlsFiles } from "../../../src/net/tls/settings.ts";
import { freePorts } from "../../support/free_ports.ts";
import {
  Authority,
  revocationList,
  validity,
  writeFiles,
} from "../../support/certificate_authority.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { listenTls } from "./bare_listener.ts";

const clock = PLATFORM_CLOCK;

/** Starts a TLS peer port that upgrades every admitted connection to an echoing WebSocket. */
async function startPeerPort(files: TlsFiles) {
  const rejected: string[] = [];
  const http1 = new Http1Server((request) => {
    const { channel, response } = acceptWebSocket(request);
    channel.start({
      onOpen: () => {},
      onMessage: (bytes) => channel.send(bytes),
      onClose: () => {},
    });
    return Promise.resolve(response);
  }, clock);
  const [port] = freePorts(1);
  const address = { hostname: "127.0.0.1", port, protocols: ["http/1.1"], takesPlain: false };
  const listener = await listenTls(address, files, {
    onConnection: (socket) => http1.take(socket, EMPTY_BYTES),
    onRejected: (_, reason) => rejected.push(reason),
    onReload: () => {},
  });
  return {
    url: `wss://127.0.0.1:${port}/kvorum/peer`,
    rejected,
    listener,
    [Symbol.asyncDispose]: async () => {
      listener[Symbol.dispose]();
      await http1.shutdown(0);
    },
  };
}

/** Dials `url` and returns "echo" on success, or else the close reason. */
function dial(url: string, files: TlsFiles | null): Promise<string> {
  return new Promise((resolve) => {
    const channel = SocketChannel.dial(url, peerConnector(files), clock);
    channel.start({
      onOpen: () => channel.send(new TextEncoder().encode("echo")),
      onMessage: (bytes) => {
        channel.close(4_000, new TextDecoder().decode(bytes));
      },
      onClose: (_, reason) => resolve(reason),
    });
  });
}

Deno.test("a TLS peer port rejects bad certificates, and both ends report the reason", async () => {
  const dir = tempDirectory();
  const [ours, theirs] = [await Authority.create("ours"), await Authority.create("theirs")];
  const served = await writeFiles(`${dir}/served`, await ours.issue(), ours);
  await using server = await startPeerPort(served);
  const good = await writeFiles(`${dir}/good`, await ours.issue(), ours);
  assertEquals(await dial(server.url, good), "echo");
  assertEquals(server.rejected, []);

  const foreign = await writeFiles(`${dir}/foreign`, await theirs.issue(), ours);
  const old = await ours.issue(validity(-9, -1));
  const expired = await writeFiles(`${dir}/expired`, old, ours);
  const elsewhere = await ours.issue({ hosts: ["10.1.2.3"] });
  const misplaced = await writeFiles(`${dir}/misplaced`, elsewhere, ours);
  const cases: [TlsFiles, string][] = [
    [foreign, 'bad certificate: "replica" is signed by unknown authority "theirs"'],
    [expired, 'bad certificate: "replica": it expired on '],
    [misplaced, "bad certificate: x509: certificate is valid for 10.1.2.3, not 127.0.0.1"],
  ];
  for (const [files, reason] of cases) {
    const outcome = await dial(server.url, files);
    assertStringIncludes(outcome, `remote error: tls: ${reason}`);
    assertStringIncludes(server.rejected.pop() ?? "", reason);
  }
});

Deno.test("a TLS peer port rejects a client without a certificate", async () => {
  const dir = tempDirectory();
  const ours = await Authority.create("ours");
  const served = await writeFiles(`${dir}/served`, await ours.issue(), ours);
  await using server = await startPeerPort(served);
  const connect = await Deno.connectTls({
    hostname: "127.0.0.1",
    port: Number(new URL(server.url).port),
    caCerts: [ours.certificate.cert],
  });
  const response = new Uint8Array(256);
  const length = await connect.read(response);
  connect.close();
  const text = new TextDecoder().decode(response.subarray(0, length ?? 0));
  assertStringIncludes(text, "403 bad certificate: no certificate was presented");
  assertEquals(server.rejected, ["bad certificate: no certificate was presented"]);
});

Deno.test("a TLS peer rejects a server certificate with another CA, a past expiry or a wrong host", async () => {
  const dir = tempDirectory();
  const [ours, theirs] = [await Authority.create("ours"), await Authority.create("theirs")];
  const dialler = await writeFiles(`${dir}/dialler`, await ours.issue(), ours);
  const cases: [TlsFiles, string][] = [
    [await writeFiles(`${dir}/1`, await theirs.issue(), ours), "bad certificate: "],
    [await writeFiles(`${dir}/2`, await ours.issue(validity(-9, -1)), ours), "it expired on"],
    [
      await writeFiles(`${dir}/3`, await ours.issue({ hosts: ["a.test"] }), ours),
      "valid for a.test, not 127.0.0.1",
    ],
  ];
  for (const [files, reason] of cases) {
    await using server = await startPeerPort(files);
    assertStringIncludes(await dial(server.url, dialler), reason);
  }
});

Deno.test("TLS peers enforce allowed names and the CRL", async () => {
  const dir = tempDirectory();
  const ours = await Authority.create("ours");
  const served = await writeFiles(`${dir}/served`, await ours.issue(), ours);
  const [revoked, fine] = [await ours.issue(), await ours.issue()];
  const crlFile = `${dir}/crl`;
  await Deno.writeFile(crlFile, revocationList([revoked.serial]));
  const { rules } = served;
  const cases: [Partial<TlsFiles["rules"]>, string | null][] = [
    [{ commonNames: ["other", "replica"] }, null],
    [{ commonNames: ["other"] }, 'common name "replica" is not allowed'],
    [{ hostnames: ["localhost"] }, null],
    [{ hostnames: ["a.test"] }, "it is valid for 127.0.0.1, localhost, not a.test"],
    [{ crlFile }, null],
    [{ crlFile: `${dir}/none` }, "cannot read the CRL file"],
  ];
  const dialler = await writeFiles(`${dir}/fine`, fine, ours);
  for (const [changed, reason] of cases) {
    await using server = await startPeerPort({ ...served, rules: { ...rules, ...changed } });
    assertStringIncludes(await dial(server.url, dialler), reason ?? "echo");
    assertStringIncludes(server.rejected.join(), reason ?? "");
  }
  await using server = await startPeerPort({ ...served, rules: { ...rules, crlFile } });
  const revokedFiles = await writeFiles(`${dir}/revoked`, revoked, ours);
  assertStringIncludes(await dial(server.url, revokedFiles), `serial ${revoked.serial} revoked`);
  // The dialler applies its rules to the server too.
  const strict = { ...dialler, rules: { ...rules, commonNames: ["other"] } };
  assertStringIncludes(await dial(server.url, strict), 'common name "replica" is not allowed');
});

Deno.test("TLS peers reload certificates and CAs without a restart", async () => {
  const dir = tempDirectory();
  const [before, after] = [await Authority.create("before"), await Authority.create("after")];
  const served = await writeFiles(`${dir}/served`, await before.issue(), before);
  const dialler = await writeFiles(`${dir}/dialler`, await before.issue(), before);
  await using server = await startPeerPort(served);
  assertEquals(await dial(server.url, dialler), "echo");
  await writeFiles(`${dir}/served`, await after.issue(), after);
  server.listener.reload();
  assertStringIncludes(await dial(server.url, dialler), "certificate");
  await writeFiles(`${dir}/dialler`, await before.issue(), after);
  assertStringIncludes(await dial(server.url, dialler), "remote error: tls: bad certificate");
  await writeFiles(`${dir}/dialler`, await after.issue(), after);
  assertEquals(await dial(server.url, dialler), "echo");
});
