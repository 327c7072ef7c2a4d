/** Feature level 5 beside release 0.5.0, the last one without it. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { connect, FetchTransport, KvorumError, namespaced, status } from "../../src/client/mod.ts";
import { openStore } from "../../src/host/serverless/mod.ts";
import { EtcdProcess } from "../support/etcd_process.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { onceCapable } from "./once_capable.ts";
import { cachedRelease, hasHistory, RELEASES } from "./releases.ts";

const ignore = !hasHistory;
const TTL = { ttlSeconds: 600 };
const deadlineMs = 60_000;

async function replace(member, program) {
  const seen = member.lines.length;
  assertEquals((await member.end("SIGTERM")).code, 0);
  member.start(program);
  await member.line("serving client traffic", seen);
}

Deno.test("a cluster rolls back until its first increment, which waits for every member", {
  ignore,
}, async () => {
  const old = await cachedRelease(RELEASES["0.5.0"]);
  await using cluster = new LocalCluster(3, ["--storage", "file"], old.program);
  await cluster.start();
  const [first, , last] = cluster.members;
  for (const member of cluster.members) await replace(member, KVORUM);
  await using client = connect(first.clientUrl, { deadlineMs });
  await client.put("before", "v", TTL);
  assertEquals((await client.getWithTtl("before")).kv.text(), "v");

  await replace(last, old.program);
  await using throughOld = connect(last.clientUrl, { deadlineMs });
  await throughOld.put("mixed", "v", TTL);
  await assertRejects(() => throughOld.increment("n"), KvorumError, "requires Kvorum 0.6.0");
  await assertRejects(() => client.increment("n"), KvorumError, "not capable");

  await replace(last, KVORUM);
  assertEquals((await onceCapable(() => throughOld.increment("n", TTL))).value, 1);
  assertEquals([await client.touch("mixed", TTL), (await status(client)).level], [true, 5]);
  const oldLibrary = await import(`${old.root}/src/client/mod.ts`);
  await using oldClient = oldLibrary.connect(first.clientUrl, { deadlineMs });
  const { lease } = await oldClient.get("n");
  await oldClient.put("n", "7", TTL);
  assertEquals((await oldClient.leases.state(lease)).remainingSeconds, -1);

  // The old namespace would not prefix the new calls.
  const wrapped = namespaced(oldLibrary.namespaced(oldClient, "a/"), "b/");
  await wrapped.put("k", "v", TTL);
  await assertRejects(() => wrapped.increment("n"), KvorumError, "earlier release");
  assertEquals((await client.get("a/b/k")).text(), "v");

  assertEquals((await last.end("SIGTERM")).code, 0);
  last.start(old.program);
  assert((await last.exited()).code !== 0);
  await last.line("requires feature level 5", 0);
});

Deno.test(
  "an old instance shares a store until the first increment, and then stops",
  { ignore },
  async () => {
    const { root } = await cachedRelease(RELEASES["0.5.0"]);
    using kv = await Deno.openKv(":memory:");
    await using old = await (await import(`${root}/src/host/serverless/mod.ts`)).openStore({
      kv,
      onEvent() {},
    });
    await using store = await openStore({ kv });
    await store.client.put("k", "v", TTL);
    assertEquals((await old.client.get("k")).text(), "v");
    await store.client.increment("n");
    await assertRejects(() => old.client.put("n", "lost"), Error, "feature level 5");
    assertEquals((await store.client.increment("n")).value, 2);
  },
);

Deno.test(
  "on etcd, expiring puts work and an increment names its cause",
  { ignore: lacks("etcd") },
  async () => {
    await using etcd = await EtcdProcess.start();
    await using client = connect([], {
      transport: new FetchTransport([etcd.clientUrl]),
      deadlineMs,
    });
    await client.put("k", "v", TTL);
    assertEquals(await client.leases.list(), [(await client.get("k")).lease]);
    await assertRejects(() => client.increment("n"), KvorumError, "requires Kvorum 0.6.0");
  },
);
