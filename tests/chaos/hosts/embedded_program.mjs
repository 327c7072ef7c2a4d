/**
 * A program with an embedded member. It takes the flags of `kvorum serve`, so that both hosts share
 * their faults. It uses the option `peers`, and the previous release runs it too.
 */
import * as kvorum from "@kvorum/kvorum/embedded";
import { nodeHandlers } from "@kvorum/kvorum/http-server";
import { fileLogStore } from "@kvorum/kvorum/storage/file";
import { mkdirSync } from "node:fs";
import { createServer } from "node:http";
import process from "node:process";

const has = (name) => process.argv.includes(`--${name}`);
const flag = (name) => process.argv[process.argv.indexOf(`--${name}`) + 1];
const log = (line) => process.stderr.write(`${line}\n`);

async function openStorage() {
  if (flag("storage") === "file") return fileLogStore(flag("data-dir"));
  const { openDenoKvLogStore } = await import("@kvorum/kvorum/storage/deno-kv");
  mkdirSync(flag("data-dir"), { recursive: true });
  return await openDenoKvLogStore(`${flag("data-dir")}/member.kv`);
}

const peers = flag("initial-cluster").split(",").map((pair) => pair.split("=")[1]);
if (has("force-new-cluster")) await kvorum.forceNewCluster({ storage: await openStorage() });
const member = await kvorum.InProcessMember.open({
  storage: await openStorage(),
  name: flag("name"),
  peers,
  peerUrls: [flag("listen-peer-urls")],
  peerSecret: "the secret of the contract suite",
  allowUnauthenticated: true,
  timing: { snapshotEntries: Number(flag("snapshot-count")) },
  onError: ({ message }) => log(message),
});
member.closed.then((error) => {
  log(`stopped: ${error}`);
  process.exit(1);
});

for (const url of [flag("listen-client-urls"), flag("listen-peer-urls")]) {
  const { hostname, port } = new URL(url);
  if (globalThis.Deno) {
    Deno.serve({ hostname, port: Number(port) }, (request) => member.fetch(request));
  } else {
    const { request, upgrade } = nodeHandlers(member);
    createServer(request).on("upgrade", upgrade).listen(Number(port), hostname);
  }
}
await member.connect().get("ready", { deadlineMs: 300_000 });
log("serving client traffic");
