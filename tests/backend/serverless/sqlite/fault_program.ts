/** `fault_program.ts put|fill|paged|crash|sync PATH` writes to a store and prints the outcome. */
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { setTimeout } from "node:timers/promises";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { defragment, type KvorumClient, openStore } from "../../../../src/entries/serverless.ts";

const [mode, path] = process.argv.slice(2);
if (mode === "crash") {
  // With a cache of one page, SQLite writes to the file before the commit, which makes the journal
  // hot.
  new DatabaseSync(path).exec(`PRAGMA journal_mode = TRUNCATE; PRAGMA cache_size = 1;
    BEGIN; CREATE TABLE unfinished AS SELECT zeroblob(1000000)`);
  process.kill(process.pid, "SIGKILL");
}
if (mode === "sync") {
  const driver = new FileDriver(path);
  // SQLite reports a failed sync with this message, as it does a failed write.
  const failSync = () => {
    throw new Error("disk I/O error");
  };
  for (const work of [failSync, () => {}]) {
    await driver.transaction("write", work).catch(({ name }) => process.stdout.write(`${name}\n`));
  }
  process.exit();
}
const failure = (error: { code?: string; message: string }) => `${error.code}: ${error.message}\n`;
try {
  const database = sqliteDatabase(path, { paged: mode === "paged" });
  await using store = await openStore({ database, openTimeoutMs: 5_000, onEvent() {} });
  const put = () => store.client.put("key", new Uint8Array(20_000)).then(() => "", failure);
  if (mode === "paged") await fillAndEmpty(store.client);
  while (await put() === "" && mode === "fill");
  process.stdout.write(await put() || "written\n");
} catch (error) {
  process.stdout.write(failure(error as Error));
}

async function fillAndEmpty(client: KvorumClient): Promise<void> {
  const put = (i: number) => client.put(`${i}`, new Uint8Array(100_000)).then(() => "", failure);
  // A refused write frees the reserve, which the store then tries to set aside again.
  for (let [i, refusals] = [0, 0]; refusals < 3;) {
    if (await put(i) === "") i++;
    else await setTimeout(600 * ++refusals);
  }
  process.stdout.write(`${(await client.get("0"))?.value.length}\n`);
  await client.delete({ prefix: "1" });
  await client.compact((await client.delete("0")).revision);
  await defragment(client);
  while (await put(0) !== "") await setTimeout(200);
}
