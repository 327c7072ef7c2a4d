/** Tests gateway clients that assume more than HTTP/1.1 guarantees, on every kind of port. */
import { assertEquals } from "@std/assert";
import { CA, issueLazily } from "../net/x509/openssl.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { buildPython, type CommandLine } from "./programs.ts";

const EVENTS = 2_000;
/** Concurrent puts, so that events are produced faster than they are read. */
const WRITERS = 50;
/** Python rejects a CA without `keyUsage`, such as the one in `tests/vectors/tls/`. */
const ROOT = issueLazily("root", { extensions: `${CA}\nkeyUsage=critical,keyCertSign` });
const LEAF = issueLazily("server", { by: ROOT });

/**
 * A member that serves JSON over HTTP and HTTPS, on the shared client port or on separate ports.
 */
function newMember(isSplit: boolean) {
  const [all, http, https, peer] = freePorts(4);
  const jsonUrls = [`http://127.0.0.1:${http}`, `https://127.0.0.1:${https}`];
  const clientUrls = isSplit ? [`http://127.0.0.1:${all}`] : jsonUrls;
  const server = new ServerProcess("n1", jsonUrls[0], [
    "--name",
    "n1",
    "--storage",
    "memory",
    "--listen-client-urls",
    clientUrls.join(),
    "--advertise-client-urls",
    clientUrls[0],
    ...(isSplit ? ["--listen-client-http-urls", jsonUrls.join()] : []),
    "--cert-file",
    `${LEAF.path}.crt`,
    "--key-file",
    `${LEAF.path}.key`,
    "--listen-peer-urls",
    `http://127.0.0.1:${peer}`,
    "--initial-advertise-peer-urls",
    `http://127.0.0.1:${peer}`,
    "--initial-cluster",
    `n1=http://127.0.0.1:${peer}`,
  ]);
  return { server, jsonUrls };
}

/** Concurrently puts numbers under the prefix. */
async function putAll(server: ServerProcess): Promise<void> {
  let next = 0;
  await Promise.all(Array.from({ length: WRITERS }, async () => {
    while (next < EVENTS) {
      const number = next++;
      const put = { key: btoa(`gateway/${number}`), value: btoa(String(number)) };
      if (await server.call("/v3/kv/put", put) === null) throw new Error("A put has failed");
    }
  }));
}

/** Runs the watcher program and returns the numbers that it received. */
async function watch(line: CommandLine, url: string, onWatching: () => void): Promise<number[]> {
  const child = new Deno.Command(line.command, {
    args: [...line.args, url, String(EVENTS)],
    env: { ...line.env, REQUESTS_CA_BUNDLE: `${ROOT.path}.crt` },
    stdout: "piped",
  }).spawn();
  let output = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    output += text;
    if (output === "watching\n") onWatching();
  }
  await child.status;
  return output.split("\n")[1].split(" ").map(Number);
}

for (const isSplit of [false, true]) {
  const where = isSplit ? "separate ports" : "the shared client port";
  Deno.test({
    name: `etcd3gw receives every event over HTTP and HTTPS, on ${where}`,
    ignore: lacks("python", "openssl"),
    fn: async () => {
      const program = await buildPython("gateway_watch", tempDirectory(), "etcd3gw");
      const { server, jsonUrls } = newMember(isSplit);
      server.start();
      await server.line("ready to serve");
      try {
        const watching = Promise.withResolvers<void>();
        let left = jsonUrls.length;
        const seen = jsonUrls.map((url) =>
          watch(program, url, () => --left === 0 && watching.resolve())
        );
        await watching.promise;
        await putAll(server);
        for (const numbers of await Promise.all(seen)) {
          assertEquals(
            numbers.toSorted((a, b) => a - b),
            Array.from({ length: EVENTS }, (_, i) => i),
          );
        }
      } finally {
        await server.end("SIGTERM");
      }
    },
  });
}
