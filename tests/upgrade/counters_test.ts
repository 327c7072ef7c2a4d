/** Counters and expiring puts beside a server without them. */
import { assertEquals, assertRejects } from "@std/assert";
import { connect, FetchTransport, KvorumError } from "../../src/client/mod.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";

Deno.test("on etcd, expiring puts work and an increment names its cause", {
  ignore: lacks("etcd"),
}, async () => {
  await using etcd = await LocalCluster.startEtcd();
  const transport = new FetchTransport([etcd.clientUrl]);
  await using client = connect([], { transport, deadlineMs: 60_000 });
  await client.put("k", "v", { ttlSeconds: 600 });
  assertEquals(await client.leases.list(), [(await client.get("k")).lease]);
  await assertRejects(() => client.increment("n"), KvorumError, "requires a Kvorum server");
});
