/**
 * The time from a put until a watcher in another process has it, on one Deno KV database, beside
 * Deno KV's own `watch`. It uses a file, and a Kvorum member as the KV Connect server.
 *
 * deno task bench between_instances [--changes N] [--pause-ms N]
 */
import { openStore } from "../src/host/serverless/mod.ts";
import { startRemoteKv } from "../tests/backend/serverless/remote_kv.ts";
import { sleep } from "../tests/support/sleep.ts";
import { tempDirectory } from "../tests/support/temp_directory.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { median } from "./support/median.ts";

const WRITER = new URL("support/timed_writer.ts", import.meta.url).href;
/** The time allowed for the last change: twice the longest interval between polls. */
const LAST_CHANGE_MS = 2_000;

function summary(delaysMs: readonly number[]): string {
  if (delaysMs.length === 0) return "no change arrived";
  return `${median(delaysMs)} ms (${Math.min(...delaysMs)} to ${Math.max(...delaysMs)})`;
}

async function measure(title: string, path: string): Promise<void> {
  using kv = await Deno.openKv(path);
  await using store = await openStore({ kv });
  const [ownMs, peerMs]: number[][] = [[], []];
  const watch = store.client.watch("changed");
  const reader = kv.watch<[number]>([["changed"]]).getReader();
  const followOwn = async () => {
    for await (const { events } of watch) ownMs.push(Date.now() - events[0].kv.json<number>());
  };
  const followPeer = async () => {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      const [{ value }] = next.value;
      if (value !== null) peerMs.push(Date.now() - value);
    }
  };
  const following = Promise.all([followOwn(), followPeer()]);
  const args = ["run", "-A", WRITER, path, flag("changes", "7"), flag("pause-ms", "9230")];
  const { success } = await new Deno.Command(Deno.execPath(), { args }).spawn().status;
  if (!success) throw new Error("The writer failed; see its output above");
  await sleep(LAST_CHANGE_MS);
  await Promise.all([watch.close(), reader.cancel(), following]);
  say(`${title.padEnd(11)} Kvorum ${summary(ownMs)}; Deno KV ${summary(peerMs)}`);
}

await using remote = await startRemoteKv();
await Promise.all([measure("file", `${tempDirectory()}/kv.db`), measure("KV Connect", remote.url)]);
