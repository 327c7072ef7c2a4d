/**
 * `paged_full_program.ts PATH COUNT` writes until a put fails, then deletes, reopens and writes
 * again.
 */
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { defragment, openStore } from "../../../../src/entries/serverless.ts";

const [path, countMax] = [process.argv[2], Number(process.argv[3])];
const open = () =>
  openStore({ database: sqliteDatabase(path, { paged: true, cacheBytes: 262_144 }), onEvent() {} });
const keyOf = (i: number) => `${i}`.padStart(3, "0");
const value = new Uint8Array(50_000);

let count = 0;
{
  await using store = await open();
  try {
    for (; count < countMax; count++) await store.client.put(keyOf(count), value);
  } catch (error) {
    process.stdout.write(`${(error as { code?: string }).code}\n`);
  }
  count -= (await store.client.delete({ prefix: "0" })).deleted;
}
await using store = await open();
const { client } = store;
const stored = await client.range({ all: true }, { countOnly: true });
process.stdout.write(`${count - stored.count} lost\n`);
await client.compact((await client.delete("100")).revision);
await defragment(client);
// The store tries to set its reserve aside once a second.
for (let i = 0; i < 100 && !await client.put("last", value).catch(() => false); i++) {
  await setTimeout(100);
}
process.stdout.write(`${(await client.get("last"))?.value.length}\n`);
