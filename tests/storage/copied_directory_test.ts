/** Data directories that were copied with file tools, and corruption that loses no needed entry. */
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
import { directoryMedium, fileLogStore } from "../../src/storage/file/file_log_store.ts";
import { readStoredLog, salvageLog } from "../../src/storage/frame_log/stored_log.ts";
import { tempDirectory } from "../support/temp_directory.ts";

const ENTRY_BYTES = 600;
const STORES = {
  "file": (dir) => fileLogStore(dir, { segmentBytes: 4_096 }),
  "deno-kv": (dir) => openDenoKvLogStore(`${dir}/db`),
};

/**
 * Copies like `rsync -a`. Another process does it: closing a file here would drop SQLite's locks.
 */
function copyOver(from, to) {
  assert(new Deno.Command("cp", { args: ["-a", `${from}/.`, to] }).outputSync().success);
}

async function create(kind, dir) {
  const store = await STORES[kind](dir);
  await store.open();
  return store;
}

async function append(store, from, through) {
  for (let i = from; i <= through; i++) {
    await store.append(batchOf(entriesOf(i, 1, 1, ENTRY_BYTES), hardStateOf(1, 1n, i - 1)));
  }
}

async function compact(store, through) {
  await store.saveSnapshot(manifestOf(through, 1, []), []);
  await store.compact(through);
}

async function recover(kind, dir) {
  const store = await STORES[kind](dir);
  const recovered = await store.open();
  await store.close();
  return recovered;
}

function logFiles(dir) {
  return fs.readdirSync(dir).filter((name) => name.startsWith("log-")).sort();
}

for (const kind of Object.keys(STORES)) {
  Deno.test(`${kind}: a copy made while running and again after a clean stop opens whole`, async () => {
    for (const passes of [[3], [6], [9], [27], [3, 15]]) {
      for (const last of [30, 33]) {
        const [live, copy] = [tempDirectory(), tempDirectory()];
        const store = await create(kind, live);
        for (let i = 1; i <= 30; i++) {
          await append(store, i, i);
          if (i % 10 === 0) await compact(store, i - 1);
          if (passes.includes(i)) copyOver(live, copy);
        }
        await append(store, 31, last);
        await store.close();
        copyOver(live, copy);
        const { entries, hardState, snapshot } = await recover(kind, copy);
        assertEquals(snapshot.manifest.index, 29);
        assertEquals(entries.slice(29 - last), entriesOf(30, last - 29, 1, ENTRY_BYTES));
        assertEquals(hardState, hardStateOf(1, 1n, last - 1));
        assertEquals((await recover(kind, copy)).notes, []);
      }
    }
  });
}

Deno.test("file: a leftover file does not hide the loss of a needed one", async () => {
  const [live, copy] = [tempDirectory(), tempDirectory()];
  const store = await create("file", live);
  await append(store, 1, 3);
  copyOver(live, copy);
  await append(store, 4, 40);
  await compact(store, 20);
  await store.close();
  copyOver(live, copy);
  fs.rmSync(`${copy}/${logFiles(live)[0]}`);
  const before = logFiles(copy);
  await assertRejects(() => recover("file", copy), StorageCorruptedError, "records are missing");
  assertEquals(logFiles(copy), before);
});

Deno.test("file: files of an earlier store in the directory never replace the current log", async () => {
  const [earlier, current] = [tempDirectory(), tempDirectory()];
  for (const [dir, first, last] of [[earlier, 1, 30], [current, 29, 29]]) {
    const store = await create("file", dir);
    if (dir === current) await compact(store, 28);
    await append(store, first, last);
    if (dir === earlier) await compact(store, 28);
    await store.close();
  }
  copyOver(current, earlier);
  await assertRejects(() => recover("file", earlier), StorageCorruptedError);
});

Deno.test("file: the error for a copy of a running member names that cause", async () => {
  const [live, copy] = [tempDirectory(), tempDirectory()];
  const store = await create("file", live);
  await append(store, 1, 3);
  copyOver(live, copy);
  await append(store, 4, 4);
  fs.copyFileSync(`${live}/watermark`, `${copy}/watermark`);
  await store.close();
  const { message } = await assertRejects(() => recover("file", copy), StorageCorruptedError);
  assertStringIncludes(message, "copied while the member was running");
  assertStringIncludes(message, "kvorum data");
});

/** Writes 12 entries, one record without entries after entry 8, and a snapshot at entry 5. */
async function salvageAfterCorrupting(kind, sequence) {
  const dir = tempDirectory();
  const store = kind === "file"
    ? fileLogStore(dir, { segmentBytes: 65_536 })
    : await STORES[kind](dir);
  await store.open();
  await append(store, 1, 8);
  await store.append(batchOf([], hardStateOf(1, 1n, 8)));
  await append(store, 9, 12);
  await store.saveSnapshot(manifestOf(5, 1, []), []);
  await store.close();
  const flip = (bytes, offset = 0) => {
    for (let skipped = 1; kind === "file" && skipped < sequence; skipped++) {
      offset += Math.ceil((24 + bytes.readUInt32LE(offset) + 1) / 8) * 8;
    }
    bytes[offset + 25] ^= 1;
    return bytes;
  };
  if (kind === "file") {
    const path = `${dir}/${logFiles(dir)[0]}`;
    fs.writeFileSync(path, flip(fs.readFileSync(path), 32));
  } else {
    using database = new DatabaseSync(`${dir}/db`);
    const rows = database.prepare("SELECT k, v FROM kv WHERE instr(k, 'journal') ORDER BY k").all();
    const { k, v } = rows[sequence - 1];
    database.prepare("UPDATE kv SET v = ? WHERE k = ?").run(flip(v), k);
  }
  const medium = kind === "file"
    ? directoryMedium(dir)
    : await openLocalDatabase(`${dir}/db`, "inspect");
  try {
    await medium.lock();
    const stored = await readStoredLog(medium);
    assert(stored.corruption !== null);
    return (await salvageLog(medium, stored))?.entries.filter(({ index }) => index > 5) ?? null;
  } finally {
    await medium.close();
  }
}

for (const kind of Object.keys(STORES)) {
  Deno.test(`${kind}: salvageLog() reads past a corrupted record only if no needed entry is lost`, async () => {
    for (const sequence of [1, 3, 5, 9]) {
      const entries = await salvageAfterCorrupting(kind, sequence);
      assertEquals(entries, entriesOf(6, 7, 1, ENTRY_BYTES), `record ${sequence}`);
    }
    for (const sequence of [6, 8, 10, 13]) {
      assertEquals(await salvageAfterCorrupting(kind, sequence), null, `record ${sequence}`);
    }
  });
}
