/**
 * One member of a Raft cluster on Deno KV files, with a page that holds a browser replica. Start it
 * three times with the same PEERS, PEER_SECRET and ROOT_PASSWORD, and later also CLUSTER_ID.
 * docs/hosts/embedding.md has the steps.
 *
 *     deno run -A demo/cluster.ts a 127.0.0.1:8001
 *     deno run -A demo/cluster.ts b 127.0.0.1:8002
 *     deno run -A demo/cluster.ts c 127.0.0.1:8003
 */
import { InProcessMember, restoreMember } from "@kvorum/kvorum/embedded";
import { openDenoKvLogStore } from "@kvorum/kvorum/storage/deno-kv";
import { parseArgs } from "node:util";
import { servePage } from "./cluster_page/serve.ts";

const { positionals: [name, address], values: { restore } } = parseArgs({
  options: { restore: { type: "string" } },
  allowPositionals: true,
});
const peers = Deno.env.get("PEERS")?.split(",");
const peerSecret = Deno.env.get("PEER_SECRET");
if (address === undefined || peers === undefined || peerSecret === undefined) {
  throw new Error(
    "Usage: PEERS=URL,… PEER_SECRET=… cluster.ts NAME HOST:PORT [--restore FILE]",
  );
}
const { origin, hostname, port } = new URL(`http://${address}`);
const self = { name, peerUrls: [origin], clientUrls: [origin] };
const path = `cluster-data/${name}/member.kv`;
await Deno.mkdir(`cluster-data/${name}`, { recursive: true });

let clusterId = Deno.env.get("CLUSTER_ID") || undefined;
if (restore !== undefined) {
  const storage = await openDenoKvLogStore(path);
  await restoreMember(Deno.readFile(restore), {
    ...self,
    storage,
    onClusterId: (id) => clusterId = id,
  });
  // deno-lint-ignore no-console -- the operator must pin the new ID
  console.warn(`Restored a new cluster with the ID ${clusterId}. Give it to every member.`);
}

const member = await InProcessMember.open({
  ...self,
  storage: await openDenoKvLogStore(path),
  peerSecret,
  peers,
  clusterId,
  rootPassword: Deno.env.get("ROOT_PASSWORD"),
  // Keys and history. With this quota, a member fits a machine of 512 MiB.
  maintenance: { quotaBytes: 64 * 2 ** 20 },
});
Deno.serve(
  { hostname, port: Number(port) },
  (request, info) => servePage(request) ?? member.fetch(request, info),
);
Deno.addSignalListener("SIGINT", () => member.close());
if (Deno.build.os !== "windows") Deno.addSignalListener("SIGTERM", () => member.close());
Deno.exit(await member.closed === undefined ? 0 : 1);
