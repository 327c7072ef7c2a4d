import { fileURLToPath } from "node:url";
import { openDenoKvLogStore } from "../../src/storage/deno_kv/deno_kv_log_store.ts";
import { fileLogStore } from "../../src/storage/file/file_log_store.ts";
import type { LogStore } from "../../src/storage/log_store.ts";
import { killWriters } from "./kill_writers.ts";
import { tempDirectory } from "../support/temp_directory.ts";

const ROUNDS = 4;
const SCRIPT = fileURLToPath(new URL("endless_writer.ts", import.meta.url));
const WRITER = [Deno.execPath(), "run", "-A", "--unstable-kv", SCRIPT];

Deno.test("fileLogStore() keeps what it acknowledged before a SIGKILL", async () => {
  const directory = tempDirectory();
  const open = (): Promise<LogStore> =>
    Promise.resolve(fileLogStore(`${directory}/data`, { segmentBytes: 32 * 1024 }));
  await killWriters([...WRITER, "file", `${directory}/data`], ROUNDS, open);
});

Deno.test("openDenoKvLogStore() keeps what it acknowledged before a SIGKILL", async () => {
  const directory = tempDirectory();
  const path = `${directory}/data.kv`;
  await killWriters([...WRITER, "deno_kv", path], ROUNDS, () => openDenoKvLogStore(path));
});
