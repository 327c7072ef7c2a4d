/** The history that a cluster has gathered below feature level 7, through its upgrade. */
import { assertEquals, assertRejects } from "@std/assert";
import { LEVEL_BEFORE } from "../../src/base/level.ts";
import { CompactedError, connect, status } from "../../src/client/mod.ts";
import { KVORUM, type Program } from "../support/local_cluster.ts";
import { kvorumCommand } from "../support/server_runtime.ts";
import { sleep } from "../support/sleep.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES } from "./releases.ts";
import { foundedByOlderRelease, replace, restartAll } from "./rolling.ts";

/** Above the default budget of 32 MiB. */
const HISTORY_MIB = 40;

Deno.test("an upgraded cluster reads its oldest revision ten minutes after a restart", {
  ignore: !hasHistory,
}, async () => {
  await using cluster = await foundedByOlderRelease([]);
  const urls = cluster.members.map(({ clientUrl }) => clientUrl);
  await using client = connect(urls, { deadlineMs: 120_000 });
  const { revision } = await client.put("flag", "the only copy");
  await client.delete("flag");
  for (let i = 0; i < HISTORY_MIB; i++) await client.put("filler", new Uint8Array(1_048_576));
  const readOldest = async () => (await client.get("flag", { revision })).text();

  const file = `${tempDirectory()}/skips`;
  await Deno.writeTextFile(file, "");
  const preload = import.meta.resolve(`./programs/skipping_clock.js?file=${file}`);
  const withClock = ([deno, run, ...args]): Program => [deno, run, `--preload=${preload}`, ...args];
  const passHalfMinute = async () => {
    await Deno.writeTextFile(file, ".", { append: true });
    await sleep(300);
  };

  for (const member of cluster.members) await replace(member, KVORUM);
  await until(async () => (await status(client)).level === LEVEL_BEFORE);
  await restartAll(cluster, withClock([...await kvorumCommand("deno"), "serve"]));
  for (let i = 0; i < 20; i++) {
    await passHalfMinute();
    await client.put("tick", `${i}`);
  }
  assertEquals(await readOldest(), "the only copy");

  // The previous release applies its own rule, which also shows that the clock has an effect.
  await restartAll(cluster, withClock((await cachedRelease(RELEASES[PREVIOUS])).program));
  await until(() => passHalfMinute().then(readOldest).then(() => false, () => true));
  await assertRejects(readOldest, CompactedError);
});
