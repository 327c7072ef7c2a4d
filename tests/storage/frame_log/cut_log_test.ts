import { assert, assertEquals, assertRejects } from "@std/assert";
import { openLocalDatabase } from "../../../src/storage/deno_kv/local_database.ts";
import { StorageCorruptedError } from "../../../src/storage/errors.ts";
import { FileMedium } from "../../../src/storage/file_log/file_medium.ts";
import { cutLog } from "../../../src/storage/frame_log/cut_log.ts";
import { FrameLogStore } from "../../../src/storage/frame_log/frame_log_store.ts";
import type { Medium } from "../../../src/storage/frame_log/medium.ts";
import { readStoredLog, type StoredLog } from "../../../src/storage/frame_log/stored_log.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { MemoryMount } from "../../../src/storage/memory/memory_mount.ts";
import {
  batchOf,
  entriesOf,
  hardStateOf,
  manifestOf,
  segmentOf,
} from "../../../src/storage/conformance/fixtures.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

/** Stored data that a test can corrupt and reopen. */
interface Place {
  medium(): Promise<Medium>;
  /** Flips a bit in the record with this sequence. */
  corrupt(sequence: number): Promise<void>;
}

/** Small files, so that the log spans several. */
const SEGMENT_BYTES = 512;

function onDisk(): Place {
  const disk = new MemoryDisk();
  return {
    medium: () => Promise.resolve(new FileMedium(new MemoryMount(disk), SEGMENT_BYTES)),
    corrupt(sequence) {
      for (const name of disk.fileNames().filter((name) => name.startsWith("log-"))) {
        const bytes = disk.find(name)!.read();
        for (let at = 32; at + 32 < bytes.length; at += 8) {
          const view = new DataView(bytes.buffer, at);
          if (view.getUint32(4, true) !== sequence || view.getUint32(0, true) === 0) continue;
          disk.corrupt(name, (bytes) => bytes.with(at + 26, bytes[at + 26] ^ 4));
          return Promise.resolve();
        }
      }
      throw new Error(`There is no record ${sequence}`);
    },
  };
}

function inDatabase(): Place {
  const directory = tempDirectory();
  const path = `${directory}/data.kv`;
  return {
    medium: () => openLocalDatabase(path, "repair"),
    async corrupt(sequence) {
      using kv = await Deno.openKv(path);
      const key = ["kvorum", "journal", sequence, 0];
      const bytes = (await kv.get<Uint8Array>(key)).value!;
      await kv.set(key, bytes.with(26, bytes[26] ^ 4));
    },
  };
}

/** Ten records of two entries each, and a snapshot at 4. */
async function fill(place: Place): Promise<void> {
  const store = new FrameLogStore(await place.medium());
  await store.open();
  for (let i = 0; i < 10; i++) {
    await store.append(batchOf(entriesOf(1 + 2 * i, 2, 1, 60), hardStateOf(1 + i, 5n, 2 * i)));
  }
  await store.saveSnapshot(manifestOf(4, 1, [segmentOf(1)]), [segmentOf(1)]);
  await store.close();
}

async function withStored<T>(
  place: Place,
  run: (medium: Medium, stored: StoredLog) => Promise<T>,
): Promise<T> {
  const medium = await place.medium();
  try {
    await medium.lock();
    return await run(medium, await readStoredLog(medium));
  } finally {
    await medium.close();
  }
}

for (const [name, newPlace] of Object.entries({ "the file log": onDisk, "Deno KV": inDatabase })) {
  Deno.test(`cutLog() truncates ${name}, and later appends are kept`, async () => {
    const place = newPlace();
    await fill(place);
    await withStored(place, (medium, stored) => cutLog(medium, stored, 12));
    const store = new FrameLogStore(await place.medium());
    const { entries, hardState } = await store.open();
    assertEquals(entries, entriesOf(1, 11, 1, 60));
    assertEquals(hardState, hardStateOf(10, 5n, 11));
    await store.append(batchOf(entriesOf(12, 1, 2)));
    await store.close();
    const again = new FrameLogStore(await place.medium());
    assertEquals((await again.open()).entries, [
      ...entriesOf(1, 11, 1, 60),
      ...entriesOf(12, 1, 2),
    ]);
    await again.close();
  });

  Deno.test(`readStoredLog() reads ${name} up to the corruption, and cutLog() truncates it there`, async () => {
    const place = newPlace();
    await fill(place);
    await place.corrupt(7);
    const store = new FrameLogStore(await place.medium());
    await assertRejects(() => store.open(), StorageCorruptedError, "record 7");
    await withStored(place, async (medium, stored) => {
      assert(stored.corruption !== null);
      assertEquals(stored.log.entries, entriesOf(1, 12, 1, 60));
      await cutLog(medium, stored, 13);
    });
    const again = new FrameLogStore(await place.medium());
    const { entries, hardState, notes, incarnation } = await again.open();
    assertEquals(
      [entries, hardState, notes],
      [entriesOf(1, 12, 1, 60), hardStateOf(6, 5n, 10), []],
    );
    assertEquals(incarnation, 2);
    await again.append(batchOf(entriesOf(13, 1, 2)));
    await again.close();
    const last = new FrameLogStore(await place.medium());
    assertEquals((await last.open()).entries.at(-1), entriesOf(13, 1, 2)[0]);
    await last.close();
  });
}

Deno.test("FrameLogStore reports how many entries it drops for conflicting with the snapshot", async () => {
  const place = onDisk();
  await fill(place);
  const store = new FrameLogStore(await place.medium());
  await store.open();
  await store.saveSnapshot(manifestOf(9, 2, []), []);
  await store.close();
  const again = new FrameLogStore(await place.medium());
  const { entries, notes } = await again.open();
  assertEquals([entries, notes], [[], ["Dropped 20 entries that the snapshot at 9 replaces"]]);
  await again.close();
});
