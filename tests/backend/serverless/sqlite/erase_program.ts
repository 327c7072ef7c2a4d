/** Stores a secret in each case's SQLite file, and follows the manual's steps to erase it. */
import { defragment, eraseJournal, keepChanges } from "../../../../src/client/mod.ts";
import { openStore } from "../../../../src/host/serverless/mod.ts";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";

const [directory, secret] = Deno.args;

for (const { name } of [...Deno.readDirSync(directory)]) {
  const { paged, keyCount, repeatCount } = JSON.parse(
    Deno.readTextFileSync(`${directory}/${name}/case.json`),
  );
  await using store = await openStore({
    database: sqliteDatabase(`${directory}/${name}/store.db`, { paged }),
  });
  const { client } = store;
  const fill = (prefix: string) =>
    Promise.all(
      Array.from({ length: keyCount }, (_, i) => client.put(prefix + i, "x".repeat(500))),
    );
  await keepChanges(client, "flags/");
  await fill("a");
  await client.put("flags/token", secret.repeat(repeatCount));
  await fill("z");
  // The secret then is in a snapshot too.
  if (keyCount > 0) await defragment(client);

  await client.delete("flags/token");
  await eraseJournal(client, "flags/");
  await keepChanges(client, "flags/");
  await client.compact((await client.range("flags/token")).revision);
  await defragment(client);
}
