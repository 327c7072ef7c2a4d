import { assert, assertEquals, assertRejects } from "@std/assert";
import { equalBytes } from "../../src/base/bytes.ts";
import { connect, hashKv, type KvorumClient, KvorumError } from "../../src/client/mod.ts";
import { create, encodeToBytes } from "../../src/proto/codec.ts";
import { PutRequest } from "../../src/proto/kv.ts";
import { LocalCluster, type ServerProcess } from "../support/local_cluster.ts";
import { SERVER_RUNTIME } from "../support/server_runtime.ts";
import { sized } from "../support/size.ts";
import { sleep } from "../support/sleep.ts";

const MIB = 1_048_576;
const DEADLINE_MS = 60_000;

function valueOf(mebibytes: number, seed: number): Uint8Array<ArrayBuffer> {
  const value = new Uint8Array(mebibytes * MIB);
  for (let i = 0; i < value.length; i += 4_093) value[i] = i / 4_093 + seed;
  return value;
}

async function putByJson({ clientUrl }: ServerProcess, key: string, value: Uint8Array) {
  const body = JSON.stringify({ key: btoa(key), value: value.toBase64() });
  const response = await fetch(`${clientUrl}/v3/kv/put`, { method: "POST", body });
  const reply = await response.text();
  assert(response.ok, reply);
}

async function putByGrpc({ clientUrl }: ServerProcess, name: string, value: Uint8Array) {
  using client = Deno.createHttpClient({ http1: false, http2: true });
  const key = new TextEncoder().encode(name);
  const message = encodeToBytes(PutRequest, create(PutRequest, { key, value }));
  const body = new Uint8Array(5 + message.length);
  new DataView(body.buffer).setUint32(1, message.length);
  body.set(message, 5);
  const headers = { "content-type": "application/grpc" };
  const url = `${clientUrl}/etcdserverpb.KV/Put`;
  const response = await fetch(url, { method: "POST", client, headers, body });
  // An error response has no body.
  assert((await response.bytes()).length > 0, response.headers.get("grpc-message") ?? "");
}

/** Transfers leadership repeatedly until `done` settles. */
async function whileLeadersChange(cluster: LocalCluster, done: Promise<unknown>): Promise<void> {
  let isDone = false;
  const settle = () => isDone = true;
  done.then(settle, settle);
  for (let i = 0; !isDone; i++) {
    const leader = await cluster.leader();
    const next = cluster.members.filter((member) => member !== leader)[i % 2];
    const status = await next.call<{ header: { member_id: string } }>(
      "/v3/maintenance/status",
      {},
    );
    const targetID = status?.header.member_id;
    await leader.call("/v3/maintenance/transfer-leadership", { targetID });
    await sleep(300);
  }
  await done;
}

const STORAGES = ["file", "memory", ...SERVER_RUNTIME === "deno" ? ["deno-kv"] : []];

for (const storage of sized(["file"], STORAGES)) {
  Deno.test(`kvorum serve accepts 32 MiB requests over every protocol and across leader changes, on ${storage}`, async () => {
    const flags = ["--storage", storage, "--snapshot-count", "20"];
    await using cluster = new LocalCluster(3, flags, undefined, (name) =>
      // n3 rejects large client requests, but must still replicate them.
      name === "n3" ? [] : ["--max-request-bytes", String(32 * MIB)]);
    await cluster.start();
    const [n1, n2, n3] = cluster.members;
    const clients = cluster.members.map(({ clientUrl }) =>
      connect(clientUrl, { deadlineMs: DEADLINE_MS })
    );
    const [one, two, three] = clients;
    const largest = valueOf(32, 1).subarray(0, 32 * MIB - 100);
    await one.put("largest", largest);
    await putByJson(n2, "json", valueOf(10, 2));
    await putByGrpc(n1, "grpc", valueOf(20, 3));
    await assertRejects(() => three.put("large", valueOf(3, 4)), KvorumError, "too large");
    const watch = three.watch("moved/3");

    const writing = (async (client: KvorumClient) => {
      for (let i = 0; i < 4; i++) await client.put(`moved/${i}`, valueOf(6, i));
    })(two);
    await whileLeadersChange(cluster, writing);
    for await (const { events } of watch) {
      assert(equalBytes(events[0].kv.value, valueOf(6, 3)));
      break;
    }
    if (storage !== "memory") {
      await n3.end("SIGKILL");
      await one.put("while it was away", valueOf(6, 5));
      const seen = n3.lines.length;
      n3.start();
      await n3.line("ready to serve", seen);
    }
    const { revision } = await one.range("largest", { countOnly: true });
    const hashes = [];
    for (const client of clients) {
      const kv = await client.get("largest");
      assert(kv !== null && equalBytes(kv.value, largest));
      hashes.push((await hashKv(client, revision)).hash);
    }
    assertEquals(new Set(hashes).size, 1);
    for (const client of clients) client.close();
  });
}
