import { assertEquals, assertRejects } from "@std/assert";
import { CompactedError, connect, FetchTransport, revert } from "../../src/client/mod.ts";
import { KV } from "../../src/proto/kv.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";

Deno.test("revert() on etcd detects a concurrent delete", { ignore: lacks("etcd") }, async () => {
  await using etcd = await LocalCluster.startEtcd();
  await using client = connect([], {
    transport: new FetchTransport([etcd.clientUrl]),
    deadlineMs: 60_000,
  });
  await client.put("f/same", "old");
  const { revision: to } = await client.put("f/changed", "old");
  await client.put("f/changed", "new");
  const call = client.transport.call.bind(client.transport);
  client.transport.call = async (method, ...rest) => {
    if (method !== KV.Txn) return await call(method, ...rest);
    client.transport.call = call;
    await client.delete("f/same");
    return await call(method, ...rest);
  };
  const { revision, put } = await revert(client, { prefix: "f/" }, { to });
  assertEquals([revision, put.map(({ name }) => name)], [to + 3, ["f/changed", "f/same"]]);
  await client.compact(revision);
  await assertRejects(() => revert(client, { prefix: "f/" }, { to }), CompactedError, "no journal");
});
