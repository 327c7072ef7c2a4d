import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { cachedRelease, hasHistory, RELEASES } from "./releases.ts";

for (const storage of ["file", "deno-kv"]) {
  Deno.test(
    `a new, pinned and defragmented ${storage} directory rolls back to 0.2.0 and forward again`,
    {
      ignore: !hasHistory,
    },
    async () => {
      const { program } = await cachedRelease(RELEASES["0.2.0"]);
      await using cluster = new LocalCluster(1);
      const [member] = cluster.members;
      let version = 0;
      const runAndWrite = async (command) => {
        member.start(command);
        await member.line("ready to serve", member.lines.length);
        await member.call("/v3/kv/put", { key: "YQ==", value: "AAAA".repeat(1e5) });
        const { kvs } = await member.call("/v3/kv/range", { key: "YQ==", keys_only: true });
        assertEquals(kvs[0].version, `${++version}`);
      };
      const pinned = [...KVORUM, "--feature-level", "3"];
      await runAndWrite(storage === "file" ? pinned : [...pinned, "--storage", storage]);
      for (const path of ["kv/put", "maintenance/defragment", "kv/deleterange"]) {
        assert(
          await member.call(`/v3/${path}`, { key: "Yg==", value: "AAAA".repeat(3e5) }, 60_000),
        );
      }
      assert(await member.call("/v3/kv/compaction", { revision: 4, physical: true }));
      assert(await member.call("/v3/maintenance/defragment", {}, 60_000));
      await member.end("SIGKILL");

      if (storage === "file") {
        member.start(program);
        assertEquals((await member.exited()).code, 1);
        assertStringIncludes(member.lines.at(-1), "start with --storage file");
      }
      for (const command of [[...program, "--storage", storage], KVORUM]) {
        await runAndWrite(command);
        await member.end("SIGKILL");
      }
    },
  );
}
