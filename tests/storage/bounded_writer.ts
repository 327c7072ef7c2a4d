/**
 * A program that opens a log, appends up to a given number of entries, and prints a `BoundedRun` as
 * JSON. Arguments: storage kind, path, entry count.
 */
import { denoKvLogStore, openDenoKvLogStore } from "../../src/storage/deno_kv/deno_kv_log_store.ts";
import { fileLogStore } from "../../src/storage/file/file_log_store.ts";
import { openStorage } from "../../src/server/serve/data/data_directory.ts";
import type { LogStore } from "../../src/storage/log_store.ts";
import { batchOf, entriesOf } from "../../src/storage/conformance/fixtures.ts";

/** The entries that a run found at startup, and the entries that it appended. */
export interface BoundedRun {
  found: number;
  acknowledged: number;
  /** The name and message of the error that ended the run, or null. */
  error: string | null;
}

/** The size of an entry. */
export const ENTRY_BYTES = 900;
const SEGMENT_BYTES = 32 * 1024;

async function makeStore(storage: string, path: string): Promise<LogStore> {
  if (storage === "file") return fileLogStore(path, { segmentBytes: SEGMENT_BYTES });
  if (storage === "server") return await openStorage("file", path);
  // No lock file, as with processes that share a database but no file system.
  if (storage === "deno_kv_unlocked") return denoKvLogStore(await Deno.openKv(path));
  return await openDenoKvLogStore(path);
}

async function main(storage: string, path: string, count: number): Promise<BoundedRun> {
  const run: BoundedRun = { found: 0, acknowledged: 0, error: null };
  try {
    const store = await makeStore(storage, path);
    run.found = (await store.open()).entries.length;
    while (run.acknowledged < count) {
      const index = run.found + run.acknowledged + 1;
      await store.append(batchOf(entriesOf(index, 1, 1, ENTRY_BYTES)));
      run.acknowledged++;
    }
    await store.close();
  } catch (error) {
    run.error = String(error);
  }
  return run;
}

if (import.meta.main) {
  const [storage, path, count] = Deno.args;
  const line = JSON.stringify(await main(storage, path, Number(count)));
  Deno.stdout.writeSync(new TextEncoder().encode(`${line}\n`));
  Deno.exit(0);
}
