/**
 * `own_copy_program.ts hold PATH shared|paged COMMAND…` copies its folder in a write transaction,
 * as a parallel copy would, and runs the command before it commits.
 * `own_copy_program.ts write PATH` tries to write. Both print how that write has ended. A copy of
 * this program named `worker.mjs` does so in a worker.
 */
import { execFileSync } from "node:child_process";
import { isMainThread, Worker, workerData } from "node:worker_threads";
import { readdirSync, readFileSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import process from "node:process";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";

const [mode, path, kind, other, ...args] = isMainThread ? process.argv.slice(2) : workerData;

async function write() {
  const driver = new FileDriver(path, kind === "paged");
  const outcome = await driver.transaction("write", (query) => {
    query(`CREATE TABLE ${mode} (id INTEGER)`);
    if (mode === "write") return "written\n";
    for (const name of readdirSync(dirname(path))) readFileSync(`${dirname(path)}/${name}`);
    return execFileSync(other, [...args, "write", path], { encoding: "utf8" });
  }).catch(String);
  writeSync(1, outcome);
  driver.close();
}

if (isMainThread && import.meta.url.endsWith("worker.mjs")) {
  new Worker(new URL(import.meta.url), { workerData: process.argv.slice(2) });
} else await write();
