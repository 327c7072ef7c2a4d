import { assert, assertEquals } from "@std/assert";
import fs from "node:fs";
import { connect, defragment } from "../../src/client/mod.ts";
import { serveProcess } from "../../src/server/serve/serve_process.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";

function diskBytes(directory: string): number {
  return fs.readdirSync(directory, { recursive: true })
    .map((name) => fs.statSync(`${directory}/${name}`, { throwIfNoEntry: false })?.size ?? 0)
    .reduce((sum, size) => sum + size);
}

for (const [storage, megabytesLeft] of [["deno-kv", 25], ["file", 55]] as const) {
  Deno.test(`defrag returns disk space on ${storage}, and keeps concurrent writes`, async () => {
    const dir = tempDirectory();
    const [url, peer] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
    // With the permissions that the command grants its server.
    const { path, args } = await serveProcess([
      "--data-dir",
      dir,
      "--storage",
      storage,
      "--listen-client-urls",
      url,
      "--listen-peer-urls",
      peer,
      "--initial-advertise-peer-urls",
      peer,
    ], {});
    const server = new ServerProcess("n1", url, [], [path, ...args]);
    server.start();
    await using _stop = { [Symbol.asyncDispose]: () => server.end("SIGKILL") };
    await server.line("ready to serve");
    await using client = connect([url], { deadlineMs: 60_000 });
    let revision = 0;
    for (let i = 0; i < 70; i++) ({ revision } = await client.put("big", new Uint8Array(1e6)));
    assert(diskBytes(dir) > 70e6);
    assert(await server.call("/v3/kv/compaction", { revision, physical: true }) !== null);

    let isDone = false;
    const defragmenting = Promise.all([defragment(client), defragment(client)])
      .finally(() => isDone = true);
    let count = 0;
    while (!isDone) await client.put("count", `${++count}`);
    await defragmenting;
    await client.put("count", `${++count}`);
    assert(diskBytes(dir) < megabytesLeft * 1e6, `${diskBytes(dir)} bytes are left`);

    await server.end("SIGKILL");
    server.start();
    await server.line("ready to serve", server.lines.length);
    const found = await client.get("count");
    assertEquals([found?.text(), found?.version], [`${count}`, count]);
    assertEquals((await client.get("big"))?.value.length, 1e6);
  });
}
