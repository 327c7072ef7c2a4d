/** Stores that this release creates, beside the programs and servers of the previous one. */
import { assertEquals, assertRejects } from "@std/assert";
import { LEVEL, LEVEL_BEFORE, OLDEST_PEER_VERSION } from "../../src/base/level.ts";
import { connect, status } from "../../src/client/mod.ts";
import { serveBackend } from "../backend/serverless/serve_backend.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES } from "./releases.ts";

const ignore = !hasHistory;
const deadlineMs = 60_000;

Deno.test(`a client and a read replica of ${PREVIOUS} work against a new cluster`, {
  ignore,
}, async () => {
  await using cluster = new LocalCluster(1);
  await cluster.start();
  const endpoints = [cluster.members[0].clientUrl];
  await using current = connect(endpoints, { deadlineMs });
  assertEquals((await status(current)).level, LEVEL);
  const { root } = await cachedRelease(RELEASES[PREVIOUS]);
  const library = await import(`${root}/src/host/read_replica/mod.ts`);
  await using old = library.connect(endpoints, { deadlineMs });
  await old.put("count", "1", { lease: await current.leases.grant(600).then(({ id }) => id) });
  await current.increment("count");
  assertEquals((await old.get("count")).text(), "2");

  await using replica = await library.ReadReplica.open({ endpoints });
  await current.put("count", "3", { ttlSeconds: 600 });
  await replica.client.put("through", "v");
  const local = () => replica.client.get("count", { serializable: true });
  await until(async () => (await local())?.text() === "3");
});

Deno.test("a client or a server of 0.9.0 is told the oldest supported release", {
  ignore,
}, async () => {
  const { root, program } = await cachedRelease(RELEASES["0.9.0"]);
  const library = await import(`${root}/src/client/mod.ts`);
  for (
    const [side, open, server] of [
      ["client", library.connect, KVORUM],
      ["server", connect, program],
    ]
  ) {
    await using cluster = new LocalCluster(1, [], server);
    await cluster.start();
    await using client = open(cluster.members[0].clientUrl, { deadlineMs });
    const message = `the ${side} is too old: upgrade it to Kvorum ${OLDEST_PEER_VERSION} or later`;
    const { code } = await assertRejects(() => client.put("k", "v"), Error, message);
    assertEquals(code, "PERMISSION_DENIED");
  }
});

Deno.test(`an instance raises a store that one of ${PREVIOUS} pins, and both keep serving`, {
  ignore,
}, async () => {
  const { program } = await cachedRelease(RELEASES[PREVIOUS]);
  const pinned = ["--backend", `sqlite:${tempDirectory()}/store.db`, "--feature-level", "3"];
  await using old = await serveBackend(pinned, program);
  await using throughOld = connect(old.clientUrl, { deadlineMs });
  assertEquals((await status(throughOld)).level, 3);
  await using current = await serveBackend(pinned);
  await using client = connect(current.clientUrl, { deadlineMs });
  assertEquals((await status(client)).level, LEVEL_BEFORE);
  await client.increment("n");
  assertEquals((await throughOld.increment("n")).value, 2);
});
