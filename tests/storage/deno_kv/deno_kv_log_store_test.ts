import { DatabaseSync } from "node:sqlite";
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import {
  denoKvLogStore,
  openDenoKvLogStore,
} from "../../../src/storage/deno_kv/deno_kv_log_store.ts";
import { layOutNewFile } from "../../../src/storage/deno_kv/new_file.ts";
import {
  StorageCorruptedError,
  StorageError,
  StorageFailedError,
  StorageLockedError,
  StorageTakenError,
  StorageVersionError,
} from "../../../src/storage/errors.ts";
import { encodeObject, META } from "../../../src/storage/frame_log/object_record.ts";
import {
  batchOf,
  bytesOf,
  entriesOf,
  hardStateOf,
  manifestOf,
  segmentOf,
} from "../../../src/storage/conformance/fixtures.ts";
import type { LogStore, RecoveredLog } from "../../../src/storage/log_store.ts";
import { logStoreSuite } from "../../../src/storage/conformance/log_store_suite.ts";
import { KvPlace } from "./kv_place.ts";
import { registerSized } from "../register.ts";

logStoreSuite("deno_kv", () => new KvPlace(), registerSized);
logStoreSuite("deno_kv, laid out", () => new KvPlace(layOutNewFile), registerSized);

async function openStore(place: KvPlace): Promise<[LogStore, RecoveredLog]> {
  const store = await place.store();
  return [store, await store.open()];
}

async function withPlace(run: (place: KvPlace) => Promise<void>): Promise<void> {
  const place = new KvPlace();
  try {
    await run(place);
  } finally {
    place.remove();
  }
}

/** Writes five batches and a snapshot to `place`, then closes the store. */
async function fill(place: KvPlace): Promise<void> {
  const [store] = await openStore(place);
  for (let i = 1; i <= 5; i++) await store.append(batchOf(entriesOf(i, 1), hardStateOf(1)));
  await store.saveSnapshot(manifestOf(2, 1, [segmentOf(1)]), [segmentOf(1)]);
  await store.close();
}

async function editKv(place: KvPlace, edit: (kv: Deno.Kv) => Promise<unknown>): Promise<void> {
  const kv = await Deno.openKv(place.path);
  await edit(kv);
  kv.close();
}

Deno.test("openDenoKvLogStore() locks a file and releases it", () =>
  withPlace(async (place) => {
    const store = await openDenoKvLogStore(place.path);
    await assertRejects(() => openDenoKvLogStore(place.path), StorageLockedError, place.path);
    await store.open();
    await store.append(batchOf(entriesOf(1, 3)));
    await store.close();
    const unused = await openDenoKvLogStore(place.path);
    await unused.close();
    const again = await openDenoKvLogStore(place.path);
    assertEquals((await again.open()).entries, entriesOf(1, 3));
    await again.close();
  }));

Deno.test("openDenoKvLogStore() creates a new file with its own schema, and keeps that of an existing file", () =>
  withPlace(async (place) => {
    const tables = () => {
      using database = new DatabaseSync(place.path, { readOnly: true });
      return database.prepare("SELECT name, sql FROM sqlite_schema ORDER BY name").all();
    };
    await (await openDenoKvLogStore(place.path)).close();
    const laidOut = tables();
    Deno.removeSync(place.path);
    await fill(place);
    const usual = tables();
    const store = await openDenoKvLogStore(place.path);
    assertEquals((await store.open()).entries.length, 5);
    await store.close();
    assertEquals(tables(), usual);
    // Apart from these two changes, the schema must equal the one that Deno creates.
    const asUsual = laidOut.filter(({ name }) => name !== "sqlite_autoindex_kv_1").map((made) => ({
      ...made,
      sql: made.name === "kv"
        ? `${made.sql} without rowid`
        : String(made.sql ?? "").replace(" WHERE expiration_ms >= 0", "") || null,
    }));
    assertEquals(asUsual, usual.map((made) => ({ ...made })));
  }));

Deno.test("layOutNewFile() creates a database in which keys still expire", () =>
  withPlace(async (place) => {
    await layOutNewFile(place.path);
    await editKv(place, async (kv) => {
      await kv.set(["kept"], 1);
      await kv.set(["expired"], 2, { expireIn: 1 });
    });
    // Deno removes expired keys when it opens the database.
    await editKv(place, async (kv) => {
      const left = await Array.fromAsync(kv.list({ prefix: [] }), ({ value }) => value);
      assertEquals(left, [1]);
    });
  }));

Deno.test("openDenoKvLogStore() refuses the path of an unset or empty variable", async () => {
  for (const path of [undefined, null, ""]) {
    await assertRejects(() => openDenoKvLogStore(path), TypeError, "await Deno.openKv()");
  }
});

Deno.test("openDenoKvLogStore() keeps a log in memory", async () => {
  // Only the handle that created a database in memory can read it.
  const { openKv } = Deno;
  const original = Object.getOwnPropertyDescriptor(Deno, "openKv");
  let kv;
  Object.defineProperty(Deno, "openKv", { value: async (path) => kv = await openKv(path) });
  const store = await openDenoKvLogStore(":memory:")
    .finally(() => Object.defineProperty(Deno, "openKv", original));
  await store.open();
  await store.append(batchOf(entriesOf(1, 3)));
  const reader = denoKvLogStore(kv);
  assertEquals((await reader.open()).entries, entriesOf(1, 3));
  await reader.close();
});

Deno.test("openDenoKvLogStore() reports a missing directory in one line", () =>
  withPlace(async (place) => {
    const missing = await openDenoKvLogStore(`${place.directory}/no/data.kv`).catch((e) => e);
    assertEquals(missing.constructor, StorageError);
    assertStringIncludes(missing.message, "there is no such directory");
    assertEquals(missing.message.includes("\n"), false);
  }));

Deno.test("openDenoKvLogStore() refuses a file that is not a database and leaves it unchanged", () =>
  withPlace(async (place) => {
    const garbage = bytesOf(9000);
    Deno.writeFileSync(place.path, garbage);
    await assertRejects(() => openDenoKvLogStore(place.path), StorageCorruptedError, place.path);
    assertEquals(Deno.readFileSync(place.path), garbage);
  }));

Deno.test("openDenoKvLogStore() refuses a truncated database", () =>
  withPlace(async (place) => {
    const [store] = await openStore(place);
    for (let i = 0; i < 20; i++) await store.append(batchOf(entriesOf(1 + i, 1, 1, 60_000)));
    await store.close();
    const bytes = Deno.readFileSync(place.path);
    Deno.writeFileSync(place.path, bytes.subarray(0, bytes.length >> 1));
    const error = await openDenoKvLogStore(place.path).then((again) => again.open()).catch((e) =>
      e
    );
    assertEquals(error.constructor, StorageCorruptedError);
    assertStringIncludes(error.message, "move its data away");
  }));

Deno.test("denoKvLogStore() fences a store when another one opens the same data", () =>
  withPlace(async (place) => {
    const first = denoKvLogStore(await Deno.openKv(place.path));
    await first.open();
    await first.append(batchOf(entriesOf(1, 3)));
    const second = denoKvLogStore(await Deno.openKv(place.path));
    await first.checkOwnership();
    assertEquals((await second.open()).entries, entriesOf(1, 3));
    await assertRejects(async () => await first.checkOwnership(), StorageTakenError);
    await assertRejects(() => first.append(batchOf(entriesOf(4, 1, 9))), StorageTakenError);
    await second.checkOwnership();
    await second.append(batchOf(entriesOf(4, 2)));
    await first.close();
    await second.close();
    const [third, recovered] = await openStore(place);
    assertEquals(recovered.entries, entriesOf(1, 5));
    assertEquals(recovered.incarnation, 3);
    await third.close();
  }));

Deno.test("denoKvLogStore() discards a multi-commit batch unless all commits succeeded", () =>
  withPlace(async (place) => {
    const [store] = await openStore(place);
    await store.append(batchOf(entriesOf(1, 2)));
    // The batch takes three commits.
    place.commitsLeft = 2;
    await assertRejects(
      () => store.append(batchOf(entriesOf(3, 8, 1, 250_000))),
      StorageFailedError,
      "the process has died",
    );
    place.kill();
    const [again, recovered] = await openStore(place);
    assertEquals(recovered.entries, entriesOf(1, 2));
    assertEquals(recovered.notes, ["Discarded the incomplete record 2"]);
    await again.append(batchOf(entriesOf(3, 8, 1, 250_000)));
    place.kill();
    const [last, whole] = await openStore(place);
    assertEquals(whole.entries, [...entriesOf(1, 2), ...entriesOf(3, 8, 1, 250_000)]);
    await last.close();
  }));

Deno.test("denoKvLogStore() deletes old pages in small commits, so that appends can interleave", () =>
  withPlace(async (place) => {
    const [store] = await openStore(place);
    for (let i = 1; i <= 600; i++) await store.append(batchOf(entriesOf(i, 1)));
    await store.saveSnapshot(manifestOf(600, 1, []), []);
    place.removals.length = 0;
    const compacting = store.compact(600);
    await store.append(batchOf(entriesOf(601, 1)));
    await compacting;
    assertEquals(place.removals, [256, 256, 87]);
    await store.close();
  }));

Deno.test("denoKvLogStore() recovers the old or the new snapshot after a crash at any commit", async () => {
  const [one, two, three] = [segmentOf(1, 2_000_000), segmentOf(2, 100), segmentOf(3, 900_000)];
  for (let commits = 0, isSaved = false; !isSaved; commits++) {
    await withPlace(async (place) => {
      const [store] = await openStore(place);
      await store.append(batchOf(entriesOf(1, 9)));
      await store.saveSnapshot(manifestOf(2, 1, [one, two]), [one, two]);
      place.commitsLeft = commits;
      const saving = store.saveSnapshot(manifestOf(8, 1, [two, three]), [two, three]);
      isSaved = await saving.then(() => true, () => false);
      place.kill();
      const [again, recovered] = await openStore(place);
      const { manifest, readSegment } = recovered.snapshot!;
      if (isSaved) assertEquals(manifest.index, 8);
      for (const segment of manifest.index === 8 ? [two, three] : [one, two]) {
        assertEquals(await readSegment(segment.id), segment.bytes);
      }
      await again.close();
      await editKv(place, async (kv) => {
        const names = new Set<string>();
        for await (const { key } of kv.list({ prefix: ["kvorum", "object"] })) {
          names.add(key.slice(2, 4).join(" "));
        }
        assertEquals(names.size, 8, [...names].join());
      });
    });
  }
});

Deno.test("denoKvLogStore() refuses corrupted pages", async () => {
  const frameKey = (sequence: number): Deno.KvKey => ["kvorum", "journal", sequence, 0];
  const flip = async (kv: Deno.Kv, key: Deno.KvKey, at: number): Promise<void> => {
    const bytes = (await kv.get<Uint8Array>(key)).value!;
    bytes[(at + bytes.length) % bytes.length] ^= 4;
    await kv.set(key, bytes);
  };
  const corruptions: Array<[string, (kv: Deno.Kv) => Promise<unknown>]> = [
    ["header", (kv) => flip(kv, frameKey(3), 5)],
    ["payload", (kv) => flip(kv, frameKey(3), 30)],
    ["last record", (kv) => flip(kv, frameKey(5), 30)],
    ["lost record", (kv) => kv.delete(frameKey(3))],
    ["lost beginning", (kv) => kv.delete(frameKey(1))],
    ["not bytes", (kv) => kv.set(frameKey(3), "text")],
    ["foreign page", async (kv) => kv.set(frameKey(4), (await kv.get(frameKey(3))).value)],
    ["meta", (kv) => flip(kv, ["kvorum", "object", "page", "meta", 1, 0], 26)],
    ["lost meta", (kv) => kv.delete(["kvorum", "object", "pointer", "meta"])],
    ["manifest", (kv) => flip(kv, ["kvorum", "object", "page", "manifest", 1, 0], 26)],
    ["lost segment", (kv) => kv.delete(["kvorum", "object", "pointer", "segment-s1-100"])],
    ["pointer", (kv) => kv.set(["kvorum", "object", "pointer", "meta"], 7)],
  ];
  for (const [label, corrupt] of corruptions) {
    await withPlace(async (place) => {
      await fill(place);
      await editKv(place, corrupt);
      // The snapshot at index 2 covers record 1, so no data is lost.
      if (label === "lost beginning") {
        const [store, recovered] = await openStore(place);
        assertEquals(recovered.entries, entriesOf(2, 4));
        return await store.close();
      }
      const store = await place.store();
      await assertRejects(() => store.open(), StorageCorruptedError, place.path, label);
    });
  }
});

Deno.test("denoKvLogStore() refuses an incomplete record that is not the last one", () =>
  withPlace(async (place) => {
    const [store] = await openStore(place);
    await store.append(batchOf(entriesOf(1, 8, 1, 250_000)));
    await store.append(batchOf(entriesOf(9, 1)));
    await store.close();
    await editKv(place, async (kv) => {
      for (let page = 12; page < 31; page++) await kv.delete(["kvorum", "journal", 1, page]);
    });
    await assertRejects(
      async () => (await place.store()).open(),
      StorageCorruptedError,
      "record 1",
    );
  }));

Deno.test("denoKvLogStore() refuses a newer format without fencing its owner", () =>
  withPlace(async (place) => {
    await fill(place);
    await editKv(place, async (kv) => {
      const newer = encodeObject(META, (writer) => writer.varint(2));
      await kv.set(["kvorum", "object", "page", "meta", 1, 0], newer.slice());
    });
    const ownerBefore = await ownerOf(place);
    await assertRejects(
      async () => (await place.store()).open(),
      StorageVersionError,
      "it has format 2 and this release supports format 1",
    );
    assertEquals(await ownerOf(place), ownerBefore);
  }));

async function ownerOf(place: KvPlace): Promise<unknown> {
  let value: unknown;
  await editKv(place, async (kv) => value = (await kv.get(["kvorum", "owner"])).value);
  return value;
}

Deno.test("denoKvLogStore() verifies a segment when it is read", () =>
  withPlace(async (place) => {
    await fill(place);
    await editKv(place, async (kv) => {
      const key = ["kvorum", "object", "page", "segment-s1-100", 1, 0];
      const bytes = (await kv.get<Uint8Array>(key)).value!;
      bytes[60] ^= 1;
      await kv.set(key, bytes);
    });
    const [store, recovered] = await openStore(place);
    await assertRejects(
      () => recovered.snapshot!.readSegment("s1-100"),
      StorageCorruptedError,
      "segment-s1-100",
    );
    await store.close();
  }));
