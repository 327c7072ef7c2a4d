/** This checkout opens the committed data of each release's members. */
import { assertEquals } from "@std/assert";
import { cpSync } from "node:fs";
import { LocalCluster } from "../support/local_cluster.ts";
import { call, contentsOf, contentsOfBackup, FLAGS, metricsOf, STORAGES } from "./member_data.ts";
import { RELEASES } from "./releases.ts";
import { extract } from "./stored/archive.ts";

for (const version of Object.keys(RELEASES)) {
  Deno.test(`the committed members and backup of ${version} open whole`, async () => {
    using stored = await extract(version);
    const { folder, expected } = stored;
    for (const storage of STORAGES) {
      await using cluster = new LocalCluster(1, FLAGS);
      const [member] = cluster.members;
      cpSync(`${folder}/${storage}`, cluster.dataDir(member), { recursive: true });
      await cluster.start();
      const contents = await contentsOf(member);
      assertEquals([contents.kvs.length, contents], [27, expected[storage]], storage);
      await call(member, "kv/put", { key: "YQ==" });
      const metrics = new Set(expected[`${storage} metrics`]);
      assertEquals([...metrics.difference(await metricsOf(member))], []);
    }
    assertEquals(await contentsOfBackup(`${folder}/backup`), expected.backup);
  });
}
