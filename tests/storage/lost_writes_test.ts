import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import fs from "node:fs";
import { DatabaseSync } from "node:sqlite";
import {
  batchOf,
  entriesOf,
  hardStateOf,
  manifestOf,
} from "../../src/storage/conformance/fixtures.ts";
import { openDenoKvLogStore } from "../../src/storage/deno_kv/deno_kv_log_store.ts";
import { openLocalDatabase } from "../../src/storage/deno_kv/local_database.ts";
import { StorageCorruptedError } from "../../src/storage/errors.ts";
import { fileLogStore } from "../../src/storage/file/file_log_store.ts";
import { cutLog } from "../../src/storage/frame_log/cut_log.ts";
import { readStoredLog } from "../../src/storage/frame_log/stored_log.ts";
import { MemoryDisk } from "../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../src/storage/memory/memory_log_store.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { FAULTS } from "../torture/corruption.ts";

const STORES = {
  "file": { open: (dir) => fileLogStore(dir, { segmentBytes: 65_536 }), mark: "watermark" },
  "deno-kv": { open: (dir) => openDenoKvLogStore(`${dir}/db`), mark: "db.watermark" },
};

/**
 * Returns a directory with `count` entries as a crash leaves it. `last` runs just before the crash.
 */
async function crashed(kind, count, last = async (_store, _dir) => {}) {
  const [live, copy] = [tempDirectory(), tempDirectory()];
  const store = await STORES[kind].open(live);
  await store.open();
  for (let i = 1; i <= count; i++) await store.append(batchOf(entriesOf(i, 1, 1, 600)));
  await last(store, live);
  // Another process copies: closing a file here would release SQLite's locks.
  assert(new Deno.Command("cp", { args: ["-a", `${live}/.`, copy] }).outputSync().success);
  await store.close();
  return copy;
}

async function recover(kind, dir) {
  const store = await STORES[kind].open(dir);
  const recovered = await store.open();
  await store.close();
  return recovered;
}

/** Cuts the last write short. */
function tear(kind, dir) {
  const path = kind === "file" ? `${dir}/log-000000000001` : `${dir}/db-wal`;
  FAULTS["zeroed tail"](path, Deno.readFileSync(path).findLastIndex((byte) => byte !== 0) - 100);
}

for (const [kind, { mark }] of Object.entries(STORES)) {
  Deno.test(`${kind}: open() drops a torn final write, but refuses if it was acknowledged`, async () => {
    let before;
    const dir = await crashed(kind, 9, async (store, live) => {
      before = Deno.readFileSync(`${live}/${mark}`);
      await store.append(batchOf(entriesOf(10, 1, 1, 600)));
    });
    tear(kind, dir);
    const error = await assertRejects(() => recover(kind, dir), StorageCorruptedError);
    assertStringIncludes(error.message, kind === "file" ? "log-000000000001" : "db-wal");
    assertStringIncludes(error.message, "ends at record 9, but record 10 was acknowledged");
    Deno.writeFileSync(`${dir}/${mark}`, before);
    assertEquals((await recover(kind, dir)).entries, entriesOf(1, 9, 1, 600));
  });

  Deno.test(`${kind}: open() refuses when an installed snapshot is lost`, async () => {
    const dir = await crashed(kind, 0, (store) => store.saveSnapshot(manifestOf(50, 2, []), []));
    if (kind === "file") Deno.removeSync(`${dir}/manifest.obj`);
    else tear(kind, dir);
    await assertRejects(() => recover(kind, dir), StorageCorruptedError, "snapshot at index 50");
  });

  Deno.test(`${kind}: open() accepts intact data without a usable watermark, and writes one`, async () => {
    for (const fault of ["deleted", "emptied", "flipped bit"]) {
      const dir = await crashed(kind, 3);
      FAULTS[fault](`${dir}/${mark}`, 30);
      const { entries, notes, incarnation } = await recover(kind, dir);
      assertEquals([entries.length, incarnation], [3, 2]);
      assertEquals(notes.some((note) => note.includes("watermark")), fault === "flipped bit");
      assertEquals(Deno.statSync(`${dir}/${mark}`).size, 56);
      assertEquals((await recover(kind, dir)).notes, []);
    }
  });
}

Deno.test("openDenoKvLogStore() finds a flipped bit in the WAL without a watermark, and keeps the file", async () => {
  const dir = await crashed("deno-kv", 20);
  Deno.removeSync(`${dir}/db.watermark`);
  const wal = `${dir}/db-wal`;
  FAULTS["flipped bit"](wal, Deno.statSync(wal).size >> 1);
  const bytes = Deno.readFileSync(wal);
  await assertRejects(() => recover("deno-kv", dir), StorageCorruptedError, `${wal} at offset`);

  const inspected = await openLocalDatabase(`${dir}/db`, "inspect");
  await inspected.lock();
  const { log, corruption } = await readStoredLog(inspected);
  await inspected.close();
  assert(corruption !== null && log.entries.length > 0 && log.entries.length < 20);
  assertEquals(Deno.readFileSync(wal), bytes);

  const repaired = await openLocalDatabase(`${dir}/db`, "repair");
  await repaired.lock();
  await cutLog(repaired, await readStoredLog(repaired), log.entries.length + 1);
  await repaired.close();
  assertEquals((await recover("deno-kv", dir)).entries, log.entries);
});

Deno.test("openDenoKvLogStore() creates no database in the place of a missing one", async () => {
  for (const gone of [["db"], ["db", "db-wal"], ["db", "db.watermark"]]) {
    const dir = await crashed("deno-kv", 3);
    for (const name of gone) Deno.removeSync(`${dir}/${name}`);
    await assertRejects(() => recover("deno-kv", dir), StorageCorruptedError, "missing or empty");
    assert(!fs.existsSync(`${dir}/db`));
  }
});

Deno.test("openDenoKvLogStore() reports corrupted rows as corruption, and does not crash Deno", async () => {
  for (const change of ["v_encoding = 2", "v_encoding = 7", "v_encoding = 1", "version = 'x'"]) {
    const dir = await crashed("deno-kv", 3);
    {
      using database = new DatabaseSync(`${dir}/db`);
      database.exec(`UPDATE kv SET ${change} WHERE length(v) > 600`);
    }
    await assertRejects(() => recover("deno-kv", dir), StorageCorruptedError, `${dir}/db`, change);
  }
});

Deno.test("openDenoKvLogStore() refuses variables that redirect the database", async () => {
  const module = new URL("../../src/storage/deno_kv/mod.ts", import.meta.url).href;
  const dir = tempDirectory();
  Deno.writeTextFileSync(
    `${dir}/main.ts`,
    `import { openDenoKvLogStore } from "${module}";
    await (await openDenoKvLogStore("db")).close();`,
  );
  for (const permissions of ["-RWE", "-RW"]) {
    for (const env of [{ DENO_KV_DB_MODE: "memory" }, { DENO_KV_PATH_PREFIX: "other-" }, {}]) {
      const args = [
        "run",
        "--quiet",
        "--no-prompt",
        "--unstable-kv",
        permissions,
        `${dir}/main.ts`,
      ];
      const { success, stderr } = await new Deno.Command(Deno.execPath(), {
        args,
        env,
        cwd: tempDirectory(),
      }).output();
      const [variable] = Object.keys(env);
      const output = new TextDecoder().decode(stderr);
      assertEquals(success, variable === undefined, output);
      assertStringIncludes(output, variable ?? "");
    }
  }
});

Deno.test("the file log refuses when its only file with entries is missing", async () => {
  const disk = new MemoryDisk();
  const store = memoryLogStore(disk, { segmentBytes: 64 });
  await store.open();
  await store.append(batchOf(entriesOf(1, 5)));
  await store.append(batchOf([], hardStateOf(2)));
  await store.close();
  disk.lose("log-000000000001");
  await assertRejects(() => memoryLogStore(disk).open(), StorageCorruptedError, "from 1 to 5");
});
