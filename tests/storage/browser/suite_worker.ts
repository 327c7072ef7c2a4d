/**
 * Runs the storage conformance suite on IndexedDB and OPFS in a dedicated worker. The test that
 * starts the browser sends the name of a test or an action.
 */
import { FileMedium } from "../../../src/storage/file_log/file_medium.ts";
import type { OpenFile } from "../../../src/storage/file_log/file_system.ts";
import { CachedWatermark } from "../../../src/storage/indexeddb/cached_watermark.ts";
import { IndexedDbMedium } from "../../../src/storage/indexeddb/indexeddb_medium.ts";
import { indexedDbLogStore } from "../../../src/storage/indexeddb/indexeddb_log_store.ts";
import type { Medium } from "../../../src/storage/frame_log/medium.ts";
import { FrameLogStore } from "../../../src/storage/frame_log/frame_log_store.ts";
import type { LogStore } from "../../../src/storage/log_store.ts";
import { OpfsFileSystem } from "../../../src/storage/opfs/opfs_file_system.ts";
import { opfsLogStore } from "../../../src/storage/opfs/opfs_log_store.ts";
import {
  batchOf,
  entriesOf,
  manifestOf,
  segmentOf,
} from "../../../src/storage/conformance/fixtures.ts";
import {
  logStoreSuite,
  type StorePlace,
} from "../../../src/storage/conformance/log_store_suite.ts";
import { until } from "../../support/until.ts";
import { registerIndexedDbTests } from "./indexeddb_tests.ts";

const SEGMENT_BYTES = 64 * 1024;
const FILL_ENTRIES_MAX = 20_000;
const SEED_BATCHES = 40;
const tests = new Map<string, () => Promise<void>>();
let placeCount = 0;

abstract class BrowserPlace implements StorePlace {
  readonly name: string = `place-${placeCount++}`;
  #media: Medium[] = [];

  abstract newMedium(): Medium;
  abstract failWrites(): void | Promise<void>;
  abstract removeData(): Promise<void>;

  store(): LogStore {
    const medium = this.newMedium();
    this.#media.push(medium);
    return new FrameLogStore(medium);
  }

  async kill(): Promise<void> {
    for (const medium of this.#media.splice(0)) await medium.close();
  }

  async remove(): Promise<void> {
    await this.kill();
    await this.removeData();
  }
}

class IndexedDbPlace extends BrowserPlace {
  newMedium(): Medium {
    return new IndexedDbMedium(this.name);
  }

  /** The user clears the site's data while the tab is open. */
  failWrites(): Promise<void> {
    return this.removeData();
  }

  removeData(): Promise<void> {
    return new Promise((resolve, reject) => {
      const request = indexedDB.deleteDatabase(this.name);
      request.onsuccess = () => resolve();
      request.onerror = () => reject(request.error);
    });
  }
}

class FailingOpfs extends OpfsFileSystem {
  isFailing = false;

  override async open(name: string): Promise<OpenFile> {
    const file = await super.open(name);
    return {
      write: (bytes, offset) => file.write(bytes, offset),
      sync: () => this.isFailing ? Promise.reject(new Error("EIO")) : file.sync(),
      close: () => file.close(),
    };
  }
}

class OpfsPlace extends BrowserPlace {
  #fileSystems: FailingOpfs[] = [];

  newMedium(): Medium {
    const fileSystem = new FailingOpfs(this.name);
    this.#fileSystems.push(fileSystem);
    return new FileMedium(fileSystem, SEGMENT_BYTES);
  }

  failWrites(): void {
    for (const fileSystem of this.#fileSystems) fileSystem.isFailing = true;
  }

  async removeData(): Promise<void> {
    const root = await navigator.storage.getDirectory();
    await root.removeEntry(this.name, { recursive: true });
  }
}

const register = (name: string, run: () => Promise<void>): void => void tests.set(name, run);
logStoreSuite("indexeddb", () => new IndexedDbPlace(), register);
logStoreSuite("opfs", () => new OpfsPlace(), register);
registerIndexedDbTests(register);
register("OpfsFileSystem.create() returns files whose sync yields to the event loop", async () => {
  const fileSystem = new OpfsFileSystem("turns");
  await fileSystem.lock();
  const file = await fileSystem.create("large");
  for (let step = 0; step < 3; step++) {
    let hadTurn = false;
    setTimeout(() => hadTurn = true);
    file.write(new Uint8Array(1_048_576), step * 1_048_576);
    await file.sync();
    if (!hadTurn) throw new Error(`No timer ran after step ${step}`);
  }
  file.close();
  await fileSystem.close();
});
register("OpfsFileSystem.rename() replaces a file", async () => {
  const fileSystem = new OpfsFileSystem("renames");
  await fileSystem.lock();
  const directory = await (await navigator.storage.getDirectory()).getDirectoryHandle("renames");
  for (const name of ["old", "new"]) await directory.getFileHandle(name, { create: true });
  await fileSystem.rename("old", "new");
  const names = (await fileSystem.list()).map(({ name }) => name).join();
  await fileSystem.close();
  if (names !== "new") throw new Error(`Found ${names}`);
});
for (const storage of ["indexeddb", "opfs"]) {
  register(`LogStore.open() waits for a closing page, ${storage}`, async () => {
    const [before, after] = [openStore(storage), openStore(storage)];
    await before.open();
    const opening = after.open();
    await before.close();
    await opening;
    await after.close();
  });
}

function openStore(storage: string): LogStore {
  return storage === "indexeddb"
    ? indexedDbLogStore("killed")
    : opfsLogStore("killed", { segmentBytes: SEGMENT_BYTES });
}

/** Appends until the browser is killed, and reports each acknowledged index. */
async function write(storage: string): Promise<void> {
  const store = openStore(storage);
  const { entries } = await store.open();
  let index = entries.at(-1)?.index ?? 0;
  for (;;) {
    await store.append(batchOf(entriesOf(index + 1, 2, 1, 700)));
    index += 2;
    postMessage({ acknowledged: index });
    if (index % 100 !== 0) continue;
    const segment = segmentOf(index, 100_000);
    await store.saveSnapshot(manifestOf(index, 1, [segment]), [segment]);
    await store.compact(index - 50);
  }
}

/** Appends `SEED_BATCHES` batches of two entries, compacts none, and leaves the log open. */
async function seed(storage: string): Promise<string> {
  const store = openStore(storage);
  await store.open();
  for (let i = 0; i < SEED_BATCHES; i++) {
    await store.append(batchOf(entriesOf(2 * i + 1, 2, 1, 700)));
  }
  if (storage === "indexeddb") {
    // Only the watermark reveals lost writes, and it is written in the background.
    const watermark = new CachedWatermark("killed");
    await watermark.open(false);
    await until(async () => (await watermark.read())?.sequence >= SEED_BATCHES);
  }
  return "seeded";
}

/** Appends until the quota is exceeded. Returns the last acknowledged index and the error. */
async function fill(storage: string): Promise<{ acknowledged: number; message: string }> {
  const store = openStore(storage);
  const { entries } = await store.open();
  let acknowledged = entries.at(-1)?.index ?? 0;
  let message = "the quota was never exceeded";
  try {
    for (; acknowledged < FILL_ENTRIES_MAX; acknowledged += 100) {
      await store.append(batchOf(entriesOf(acknowledged + 1, 100, 1, 700)));
    }
  } catch (error) {
    message = `${error}`;
  }
  await store.close();
  return { acknowledged, message };
}

/** Reopens the log and describes its contents as JSON. */
async function recover(storage: string): Promise<string> {
  const store = openStore(storage);
  const { entries, snapshot, incarnation } = await store.open();
  const [first] = entries;
  const expected = entriesOf(first.index, entries.length, 1, 700);
  const isIntact = JSON.stringify(entries) === JSON.stringify(expected);
  if (snapshot !== null) await snapshot.readSegment(snapshot.manifest.segments[0].id);
  await store.close();
  const covered = snapshot?.manifest.index ?? 0;
  return JSON.stringify({
    incarnation,
    last: entries.at(-1)!.index,
    isIntact,
    hasGap: first.index > covered + 1,
  });
}

/** Opens the log and keeps it open. */
async function hold(storage: string): Promise<string> {
  await openStore(storage).open();
  return "held";
}

type Request = { readonly list: true } | { readonly hold: string } | { readonly fill: string } | {
  readonly test: string;
} | {
  readonly write: string;
} | {
  readonly seed: string;
} | {
  readonly recover: string;
};

async function response(request: Request): Promise<unknown> {
  if ("list" in request) return [...tests.keys()];
  if ("fill" in request) return await fill(request.fill);
  if ("hold" in request) return await hold(request.hold);
  if ("write" in request) return await write(request.write);
  if ("seed" in request) return await seed(request.seed);
  if ("recover" in request) return await recover(request.recover);
  try {
    await tests.get(request.test)!();
    return null;
  } catch (error) {
    return error instanceof Error ? `${error}\n${error.stack}` : String(error);
  }
}

onmessage = async ({ data }: MessageEvent<Request>) => {
  try {
    postMessage({ response: await response(data) });
  } catch (error) {
    postMessage({ response: `failed: ${error}` });
  }
};
