/** Each release runs, and this checkout opens its data. The gate has that data in `stored/`. */
import { assertEquals } from "@std/assert";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import {
  call,
  contentsOf,
  contentsOfBackup,
  fill,
  FLAGS,
  metricsOf,
  saveBackup,
  STORAGES,
} from "./member_data.ts";
import { cachedRelease, hasHistory, RELEASES } from "./releases.ts";

for (const [version, commit] of Object.entries(RELEASES)) {
  for (const storage of STORAGES) {
    Deno.test(`the ${storage} data of ${version} opens whole, and its metrics remain`, {
      ignore: !hasHistory,
    }, async () => {
      const { program } = await cachedRelease(commit);
      await using cluster = new LocalCluster(1, FLAGS, [...program, "--storage", storage]);
      await cluster.start();
      const [member] = cluster.members;
      await fill(member);
      const [written, metrics] = [await contentsOf(member), await metricsOf(member)];
      assertEquals([written.kvs.length, written.revision], [27, "52"]);
      await member.end("SIGKILL");

      member.start(KVORUM);
      await member.line("serving client traffic", member.lines.length);
      assertEquals(await contentsOf(member), written);
      await call(member, "kv/put", { key: "YQ==" });
      assertEquals([...metrics.difference(await metricsOf(member))], []);
    });
  }

  Deno.test(
    `a cluster of ${version} upgrades by a restart of all members`,
    { ignore: !hasHistory },
    async () => {
      await using cluster = new LocalCluster(3, FLAGS, (await cachedRelease(commit)).program);
      await cluster.start();
      const members = cluster.members;
      await fill(members[0]);
      const written = await contentsOf(members[0]);
      await Promise.all(members.map((member) => member.end("SIGTERM")));
      for (const member of members) member.start(KVORUM);
      await Promise.all(
        members.map((member) => member.line("serving client traffic", member.lines.length)),
      );
      for (const member of members) assertEquals(await contentsOf(member), written);
    },
  );

  Deno.test(`a snapshot file of ${version} restores whole`, { ignore: !hasHistory }, async () => {
    const file = `${tempDirectory()}/backup`;
    const written = await saveBackup(version, file);
    assertEquals(await contentsOfBackup(file), written);
  });
}
