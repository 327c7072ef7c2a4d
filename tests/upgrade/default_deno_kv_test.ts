/** `openDenoKvLogStore()` of 0.15.0 took no path. The changelog's upgrade step finds its data. */
import { assertEquals } from "@std/assert";
import { tempDirectory } from "../support/temp_directory.ts";
import { cachedRelease, hasHistory, RELEASES, ROOT } from "./releases.ts";

Deno.test("denoKvLogStore() opens the default database of a member of 0.15.0", {
  ignore: !hasHistory,
}, async () => {
  const env = { DENO_KV_DEFAULT_PATH: `${tempDirectory()}/kv.sqlite3` };
  const visit = async (root: string, storage: string) => {
    const script = `import { InProcessMember } from "@kvorum/kvorum/embedded";
      import * as kv from "@kvorum/kvorum/storage/deno-kv";
      await using member = await InProcessMember.open({ storage: ${storage} });
      await using client = member.connect();
      console.log(String((await client.put("visits", "")).revision));`;
    const args = ["eval", "--quiet", `--config=${root}/deno.json`, script];
    const { stdout, stderr } = await new Deno.Command(Deno.execPath(), { args, env, cwd: root })
      .output();
    return new TextDecoder().decode(stdout.length > 0 ? stdout : stderr);
  };
  const { root } = await cachedRelease(RELEASES["0.15.0"]);
  assertEquals(await visit(root, "await kv.openDenoKvLogStore()"), "2\n");
  assertEquals(await visit(ROOT, "kv.denoKvLogStore(await Deno.openKv())"), "3\n");
});
