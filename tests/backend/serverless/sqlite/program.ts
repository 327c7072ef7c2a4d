/**
 * `program.ts suite PATH` runs the adapter suite, and `program.ts count PATH N` counts under a
 * lock. With `paged` in place of `count`, the store is paged.
 */
import process from "node:process";
import { lock, openStore } from "@kvorum/kvorum/serverless";
import { sharedDatabaseSuite } from "@kvorum/kvorum/serverless/conformance";
import { sqliteDatabase } from "@kvorum/kvorum/serverless/sqlite";

const [mode, path, times] = process.argv.slice(2);
if (mode === "suite") {
  const tests: (() => Promise<void>)[] = [];
  const connect = (name: string) => sqliteDatabase(path, { name });
  sharedDatabaseSuite("SQLite", connect, (_title, run) => tests.push(run));
  for (const run of tests) await run();
  process.stdout.write(`${tests.length} passed\n`);
} else {
  const store = await openStore({ database: sqliteDatabase(path, { paged: mode === "paged" }) });
  const { client } = store;
  for (let i = 0; i < Number(times); i++) {
    await lock(client, "lock", { ttlSeconds: 60 }, async () => {
      const count = Number((await client.get("count"))?.text() ?? 0) + 1;
      await client.put("count", `${count}`);
    });
  }
  await store.close();
}
