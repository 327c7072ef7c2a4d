/**
 * One member of `../embedded.ts`. It takes the flags of `kvorum serve`. A request to its client URL
 * makes it run a workload with its in-process client.
 */
import { InProcessMember } from "@kvorum/kvorum/embedded";
import { fileLogStore } from "@kvorum/kvorum/storage/file";
import process from "node:process";
import { flag } from "../../tools/program.ts";
import type { Workload } from "./go_load.ts";

const KEY_COUNT = 10_000;
const VALUE = crypto.getRandomValues(new Uint8Array(256));

const member = await InProcessMember.open({
  storage: fileLogStore(flag("data-dir", "")),
  name: flag("name", ""),
  members: flag("initial-cluster", "").split(",").map((pair) => pair.split("="))
    .map(([name, url]) => ({ name, peerUrls: [url] })),
  peerSecret: "the secret of the embedded benchmark",
});
const client = member.connect();

function listen(urlFlag: string, handler: (request: Request) => Promise<Response>): void {
  const { hostname, port } = new URL(flag(urlFlag, ""));
  Deno.serve({ hostname, port: Number(port) }, handler);
}

async function send(method: Workload["method"], number: number): Promise<void> {
  if (method === "put") return void await client.put(`bench/${number % KEY_COUNT}`, VALUE);
  const found = await client.get("bench", { serializable: method === "local-get" });
  if (found?.value.length !== VALUE.length) throw new Error("get returned the wrong value");
}

listen("listen-peer-urls", member.fetch);
await client.put("bench", VALUE);
listen("listen-client-urls", async (request) => {
  const { method, clients, requests }: Workload = await request.json();
  let sent = 0;
  await Promise.all(Array.from({ length: clients }, async () => {
    while (sent < requests) await send(method, sent++);
  }));
  return Response.json({});
});
process.stderr.write("serving client traffic\n");
