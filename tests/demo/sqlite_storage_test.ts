import { logStoreSuite } from "@kvorum/kvorum/storage/conformance";
import { DatabaseSync } from "node:sqlite";
import { sqliteLogStore } from "../../demo/sqlite_storage.ts";
import { registerSized } from "../storage/register.ts";

logStoreSuite("sqlite", async () => {
  const directory = await Deno.makeTempDir();
  const opened: DatabaseSync[] = [];
  const end = (db: DatabaseSync): void => {
    if (db.isOpen) db.close();
  };
  return {
    store() {
      opened.push(new DatabaseSync(`${directory}/log.sqlite`));
      return sqliteLogStore(opened.at(-1)!);
    },
    kill: () => end(opened.at(-1)!),
    failWrites: () => opened.at(-1)!.exec("PRAGMA query_only = ON"),
    async remove() {
      opened.forEach(end);
      await Deno.remove(directory, { recursive: true });
    },
  };
}, registerSized);
