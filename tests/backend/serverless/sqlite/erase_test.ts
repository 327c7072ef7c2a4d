import { assertEquals } from "@std/assert";
import fs from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { openStore } from "../../../../src/host/serverless/mod.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const PROGRAM = fileURLToPath(new URL("erase_program.ts", import.meta.url));
const SECRET = "long and secret";

/** Deno forbids `VACUUM` without all permissions, as under `kvorum serve`. */
const PERMISSIONS = {
  "all permissions": ["-A"],
  "some permissions": ["--allow-read", "--allow-write", "--allow-env", "--allow-sys"],
};

const SIZES = [
  { keyCount: 0, repeatCount: 1 },
  { keyCount: 100, repeatCount: 1 },
  { keyCount: 100, repeatCount: 2_000 },
];
const CASES = [false, true].flatMap((paged) =>
  [false, true].flatMap((isShared) => SIZES.map((size) => ({ paged, isShared, ...size })))
);

for (const [name, permissions] of Object.entries(PERMISSIONS)) {
  Deno.test(`the steps to erase a secret leave it in no SQLite file, with ${name}`, async () => {
    const directory = tempDirectory();
    for (const [i, one] of CASES.entries()) {
      fs.mkdirSync(`${directory}/${i}`);
      fs.writeFileSync(`${directory}/${i}/case.json`, JSON.stringify(one));
      if (!one.isShared) continue;
      using file = new DatabaseSync(`${directory}/${i}/store.db`);
      file.exec("CREATE TABLE orders (item); INSERT INTO orders (rowid, item) VALUES (7, 'tea')");
    }
    const args = ["run", "--no-check", ...permissions, PROGRAM, directory, SECRET];
    const { success, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
    assertEquals(success, true, new TextDecoder().decode(stderr));

    for (const [i, one] of CASES.entries()) {
      const path = `${directory}/${i}/store.db`;
      const holders = fs.readdirSync(`${directory}/${i}`)
        .filter((file) => fs.readFileSync(`${directory}/${i}/${file}`).includes(SECRET));
      assertEquals({ ...one, holders }, { ...one, holders: [] });
      if (one.isShared) {
        using file = new DatabaseSync(path);
        const order = file.prepare("SELECT rowid, item FROM orders").get();
        assertEquals({ ...order }, { rowid: 7, item: "tea" });
      }
      await using store = await openStore({ database: sqliteDatabase(path, { paged: one.paged }) });
      assertEquals((await store.client.range({ all: true })).count, 2 * one.keyCount);
    }
  });
}
