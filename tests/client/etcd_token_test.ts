import { assertEquals } from "@std/assert";
import { authEnable, connect, FetchTransport, Users } from "../../src/client/mod.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";

Deno.test("a watch over fetch replaces a token that etcd no longer accepts", {
  ignore: lacks("etcd"),
}, async () => {
  await using etcd = await LocalCluster.startEtcd(["--bcrypt-cost=4"]);
  const open = (login) =>
    connect([], { transport: new FetchTransport([etcd.clientUrl], login), deadlineMs: 60_000 });
  await using anonymous = open({});
  await new Users(anonymous).add("root", "secret");
  await new Users(anonymous).grant("root", "root");
  await authEnable(anonymous);
  await using client = open({ user: "root", password: "secret" });
  // This ends the user's tokens, as their expiry does.
  await new Users(client).setPassword("root", "secret");
  await using watch = client.watch("k");
  assertEquals(await watch.opened(), 2);
});

Deno.test("a password over fetch works on etcd before and after authentication is enabled", {
  ignore: lacks("etcd"),
}, async () => {
  await using etcd = await LocalCluster.startEtcd(["--bcrypt-cost=4"]);
  const transport = new FetchTransport([etcd.clientUrl], { user: "root", password: "secret" });
  await using client = connect([], { transport, deadlineMs: 60_000 });
  await client.put("k", "before");
  await new Users(client).add("root", "secret");
  await new Users(client).grant("root", "root");
  await authEnable(client);
  await client.put("k", "after");
  assertEquals((await client.get("k"))?.version, 2);
});
