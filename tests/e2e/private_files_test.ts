import { assertEquals, assertStringIncludes } from "@std/assert";
import { lstatSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { freePorts } from "../support/free_ports.ts";
import { LocalCluster, ServerProcess } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";

const VECTORS = fileURLToPath(new URL("../vectors/tls/", import.meta.url));

/** Returns the relative paths under `directory` that grant any access to the group or to others. */
function openToOthers(directory: string, below = ""): string[] {
  return Array.from(Deno.readDirSync(`${directory}/${below}`)).flatMap(({ name, isDirectory }) => {
    const path = below + name;
    // A running server renames and deletes files while it saves a snapshot.
    const stats = lstatSync(`${directory}/${path}`, { throwIfNoEntry: false });
    const isOpen = stats !== undefined && (stats.mode & 0o077) !== 0;
    return [...(isOpen ? [path] : []), ...(isDirectory ? openToOthers(directory, `${path}/`) : [])];
  });
}

for (const storage of ["deno-kv", "file"]) {
  Deno.test({
    name: `kvorum serve --storage ${storage} creates owner-only files under any umask`,
    ignore: Deno.build.os === "windows",
    async fn() {
      const directory = tempDirectory();
      const umask = Deno.umask(0);
      try {
        const data = `${directory}/data`;
        Deno.mkdirSync(data, { mode: 0o755 });
        const [clientPort, peerPort] = freePorts(2);
        const url = `https://127.0.0.1:${clientPort}`;
        const socket = `unix://${directory}/client:1`;
        const peerUrl = `https://127.0.0.1:${peerPort}`;
        const server = new ServerProcess("n1", url, [
          "--name=n1",
          `--data-dir=${data}`,
          `--storage=${storage}`,
          "--snapshot-count=1",
          `--listen-client-urls=${url},${socket}`,
          `--advertise-client-urls=${url}`,
          `--listen-peer-urls=${peerUrl}`,
          `--initial-advertise-peer-urls=${peerUrl}`,
          `--initial-cluster=n1=${peerUrl}`,
          "--auto-tls",
          "--peer-auto-tls",
        ]);
        server.start();
        await server.line("ready to serve");
        await server.line("saved snapshot");
        assertStringIncludes(await server.line("was open to other users"), data);
        assertEquals(openToOthers(directory), []);
        await server.end("SIGTERM");
        assertEquals(openToOthers(directory), []);
      } finally {
        Deno.umask(umask);
      }
    },
  });
}

Deno.test({
  name: "kvorum serve warns of a key that others may read",
  ignore: Deno.build.os === "windows",
  async fn() {
    const directory = tempDirectory();
    const key = `${directory}/server.key`;
    await Deno.copyFile(`${VECTORS}server.key`, key);
    await Deno.chmod(key, 0o644);
    const flags = ["--peer-cert-file", `${VECTORS}server.crt`, "--peer-key-file", key];
    await using cluster = new LocalCluster(1, flags);
    const [server] = cluster.members;
    server.start();
    assertStringIncludes(await server.line("private key is readable by other users"), key);
    await server.line("ready to serve");
  },
});

Deno.test("kvorum serve warns of an address that does not use the certificate", async () => {
  const files = ["--cert-file", `${VECTORS}server.crt`, "--key-file", `${VECTORS}server.key`];
  await using cluster = new LocalCluster(1, [], undefined, () => files);
  const [server] = cluster.members;
  server.start();
  assertStringIncludes(await server.line("served without TLS"), server.clientUrl);
  await server.line("ready to serve");
});
