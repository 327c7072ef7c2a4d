/**
 * The writer of `../between_instances.ts`. Each value is the wall-clock time of its write.
 *
 * timed_writer.ts PATH_OR_URL COUNT PAUSE_MS
 */
import { openStore } from "../../src/host/serverless/mod.ts";
import { sleep } from "../../tests/support/sleep.ts";

const [path, count, pauseMs] = Deno.args;
using kv = await Deno.openKv(path);
await using store = await openStore({ kv });
for (let i = 0; i < Number(count); i++) {
  await sleep(Number(pauseMs) / 2);
  await kv.set(["changed"], Date.now());
  await sleep(Number(pauseMs) / 2);
  await store.client.put("changed", `${Date.now()}`);
}
