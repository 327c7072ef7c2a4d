import { assert, assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { denoKvLogStore } from "../../../src/storage/deno_kv/deno_kv_log_store.ts";
import type { LogStore, RecoveredLog } from "../../../src/storage/log_store.ts";
import { type BoundedRun, ENTRY_BYTES } from "../bounded_writer.ts";
import { batchOf, entriesOf } from "../../../src/storage/conformance/fixtures.ts";
import { sleep } from "../../support/sleep.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

const WRITER = fileURLToPath(new URL("../bounded_writer.ts", import.meta.url));
const ROUNDS = 3;
const POLL_INTERVAL_MS = 10;
const ATTEMPTS_MAX = 6_000;

/** Starts a process that appends to the database until a write fails. */
function startWriter(path: string): Deno.ChildProcess {
  return new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--unstable-kv", WRITER, "deno_kv_unlocked", path, "1000000000"],
    stdout: "piped",
    stderr: "inherit",
  }).spawn();
}

/** Polls until the record exists. `Deno.Kv.watch` does not see the writes of other processes. */
async function waitForRecord(kv: Deno.Kv, sequence: number): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    if ((await kv.get(["kvorum", "journal", sequence, 0])).value !== null) return;
    await sleep(POLL_INTERVAL_MS);
  }
  throw new Error(`The other process has not written record ${sequence}`);
}

/** Opens the log, retrying while the other process holds the write lock. */
async function openWithRetry(path: string): Promise<[LogStore, RecoveredLog]> {
  for (let attempt = 0;; attempt++) {
    try {
      const store = denoKvLogStore(await Deno.openKv(path));
      return [store, await store.open()];
    } catch (error) {
      assert(attempt < ATTEMPTS_MAX && /locked|is using/.test(String(error)), String(error));
      await sleep(POLL_INTERVAL_MS);
    }
  }
}

Deno.test("denoKvLogStore() fences another process, whose later writes fail", async () => {
  const directory = tempDirectory();
  const path = `${directory}/data.kv`;
  let durable = 0;
  for (let round = 0; round < ROUNDS; round++) {
    // Opened first, because Deno.openKv() can fail if two processes create the file at once.
    const kv = await Deno.openKv(path);
    const output = startWriter(path).output();
    await waitForRecord(kv, durable + 20);
    kv.close();
    const [store, { entries }] = await openWithRetry(path);
    const run: BoundedRun = JSON.parse(new TextDecoder().decode((await output).stdout));
    assertMatch(run.error ?? "", /^Storage\w+Error: .*another process has opened/);
    assertEquals(run.found, durable);
    // The log holds exactly the entries that were acknowledged to the other process.
    assertEquals(entries, entriesOf(1, durable + run.acknowledged, 1, ENTRY_BYTES));
    await store.append(batchOf(entriesOf(entries.length + 1, 1, 1, ENTRY_BYTES)));
    durable = entries.length + 1;
    await store.close();
  }
  const [last, { entries }] = await openWithRetry(path);
  assertEquals(entries, entriesOf(1, durable, 1, ENTRY_BYTES));
  await last.close();
});
