/** The contract of `SharedDatabase`, as checks. */
import { assert } from "../../../../base/assert.ts";
import { sleep } from "../../../../base/sleep.ts";
import { PLATFORM_CLOCK } from "../../../../platform/clock.ts";
import { assertEquals } from "../../../../storage/conformance/expect.ts";
import {
  EMPTY_TIP,
  type LogTip,
  type Mail,
  type SharedDatabase,
  type StoredEntry,
} from "../../database.ts";
import { seal } from "../../entry.ts";
import { LogFullError, StoreDataError } from "../../errors.ts";

const WAIT_MS_MAX = 20_000;

/** A check. `a` and `b` are connections to the new store `name`, and `other` to a second one. */
export type Check = (
  a: SharedDatabase,
  b: SharedDatabase,
  other: SharedDatabase,
  name: string,
) => Promise<void>;

function bytesOf(length: number, seed = 1): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = (i + seed) % 251;
  return bytes;
}

function append(database: SharedDatabase, after: LogTip, bytes = bytesOf(8), entryId = "") {
  return database.append({ after, entryId: entryId || `e${after.index}`, bytes, takenMail: [] });
}

async function fill(database: SharedDatabase, count: number, tip = EMPTY_TIP): Promise<LogTip> {
  for (let i = 0; i < count; i++) tip = (await append(database, tip))!.tip;
  return tip;
}

async function entriesFrom(database: SharedDatabase, index: number): Promise<StoredEntry[]> {
  const { entries, tip } = await database.read(index);
  if (tip !== null) return [...entries];
  assert(entries.length > 0, "A read without a tip must return entries");
  return [...entries, ...await entriesFrom(database, entries[entries.length - 1].index + 1)];
}

async function indexesFrom(database: SharedDatabase, index: number): Promise<number[]> {
  return (await entriesFrom(database, index)).map((entry) => entry.index);
}

async function until(failure: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineAtMs = PLATFORM_CLOCK.nowMs() + WAIT_MS_MAX;
  while (!await condition()) {
    assert(PLATFORM_CLOCK.nowMs() < deadlineAtMs, `${failure} within ${WAIT_MS_MAX} ms`);
    await sleep(PLATFORM_CLOCK, 5);
  }
}

/** The checks that every adapter must pass, by title. */
export const CHECKS: Record<string, Check> = {
  async "a new store is empty"(a) {
    const { entries, tip, mail } = await a.read(1);
    assertEquals([entries, tip, mail], [[], EMPTY_TIP, []]);
    assertEquals([await a.listObjects(), await a.getObjects(["1/none"])], [[], [null]]);
  },

  async "another connection reads an append at once, with the same time"(a, b) {
    const { tip, ...time } = (await append(a, EMPTY_TIP, bytesOf(5), "first"))!;
    const tail = await b.read(1);
    assertEquals([tip.index, tip.entryId], [1, "first"]);
    assertEquals(tail.tip, tip);
    assertEquals(tail.entries, [{ index: 1, bytes: bytesOf(5), ...time }]);
    assertEquals(tail.nowMs === undefined, time.timeMs === undefined);
    assertEquals((await b.read(2)).entries, []);
  },

  async "exactly one of concurrent appends wins"(a, b) {
    for (let tip = EMPTY_TIP; tip.index < 5;) {
      const results = await Promise.all(
        [a, b, a, b].map((database, i) =>
          append(database, tip, bytesOf(9, i), `e${i}.${tip.index}`)
        ),
      );
      assertEquals(results.filter((result) => result !== null).length, 1);
      const winner = results.findIndex((result) => result !== null);
      tip = results[winner]!.tip;
      assertEquals((await a.read(tip.index)).entries[0].bytes, bytesOf(9, winner));
    }
  },

  async "an append after another entry at the same index is refused"(a, b) {
    const tip = await fill(a, 1);
    if (tip.version !== null) return; // The adapter compares versions instead of IDs.
    assertEquals(await append(b, { ...tip, entryId: "other" }), null);
  },

  async "only the bytes of a view are stored"(a, b) {
    const view = bytesOf(100).subarray(10, 20);
    await append(a, EMPTY_TIP, view);
    await a.putObject("1/view", view);
    assertEquals((await b.read(1)).entries[0].bytes, view);
    assertEquals(await b.getObjects(["1/view"]), [view]);
  },

  async "a repeated append is refused"(a) {
    await append(a, EMPTY_TIP);
    assertEquals(await append(a, EMPTY_TIP), null);
    assertEquals(await indexesFrom(a, 1), [1]);
  },

  async "entries keep their bytes at every size up to the limit"(a, b) {
    const largest = Math.min(a.entryBytesMax, 2_000_000);
    const sizes = [1, 63_999, 64_000, 64_001, 128_000, largest].filter((size) => size <= largest);
    let tip = EMPTY_TIP;
    for (const size of sizes) tip = (await append(a, tip, bytesOf(size, size)))!.tip;
    const entries = await entriesFrom(b, 1);
    assertEquals(entries.map(({ bytes }) => bytes.length), sizes);
    for (const { bytes } of entries) {
      assertEquals(bytes, bytesOf(bytes.length, bytes.length));
      assert(bytes.constructor === Uint8Array, "Entries must be plain Uint8Arrays, not Buffers");
    }
  },

  async "mail reaches an instance that appends back to back, and its sender then gets a turn"(
    a,
    b,
  ) {
    let tip = await fill(a, 1);
    assertEquals(await append(b, EMPTY_TIP), null);
    const mail = { id: "waiting", bytes: seal((writer) => writer.bytes(bytesOf(3))) };
    await b.post(mail);
    let takenMail: readonly Mail[] = [];
    await until("The mail did not arrive", async () => {
      const [appended, tail] = await Promise.all([append(a, tip), a.read(tip.index + 1)]);
      [tip, takenMail] = [appended!.tip, tail.mail];
      return takenMail.length > 0;
    });
    assertEquals(takenMail, [mail]);
    ({ tip } = (await a.append({ after: tip, entryId: "taking", bytes: bytesOf(3), takenMail }))!);
    assertEquals((await a.read(tip.index + 1)).mail, []);
    await b.read(tip.index);
    await until("The sender could not append", async () => await append(b, tip) !== null);
  },

  async "each snapshot generation is published once, in order"(a, b) {
    const pointer = (generation: number, manifest = "m") => ({ generation, index: 7, manifest });
    assertEquals(await a.publishSnapshot(pointer(2)), false);
    for (const generation of [1, 2]) {
      const results = await Promise.all(
        [a, b].map((database, i) => database.publishSnapshot(pointer(generation, `m${i}`))),
      );
      assertEquals(results.toSorted(), [false, true]);
      assertEquals(await b.readSnapshot(), pointer(generation, `m${results.indexOf(true)}`));
    }
    assertEquals(
      [await a.publishSnapshot(pointer(1)), await a.publishSnapshot(pointer(2))],
      [false, false],
    );
  },

  async "objects of any size are written, listed and deleted"(a, b) {
    const sizes = { "1/empty": 0, "1/page": 64_000, "2/large": 2_500_000 };
    for (const [name, size] of Object.entries(sizes)) {
      await Promise.all([a, b].map((database) => database.putObject(name, bytesOf(size))));
      assertEquals(await b.getObjects([name]), [bytesOf(size)]);
    }
    assertEquals((await b.listObjects()).sort(), Object.keys(sizes));
    await a.deleteObjects(["2/large", "1/empty", "9/unknown"]);
    assertEquals(await b.listObjects(), ["1/page"]);
    const objects = await b.getObjects(["2/large", "1/page", "1/empty"]);
    assertEquals(objects.map((bytes) => bytes?.length), [undefined, 64_000, undefined]);
  },

  async "stores of different names share nothing"(a, _b, other) {
    await fill(a, 2);
    await a.post({ id: "m", bytes: bytesOf(1) });
    await a.putObject("1/x", bytesOf(1));
    await a.publishSnapshot({ generation: 1, index: 0, manifest: "1/x" });
    await other.trim(2);
    await other.deleteObjects(["1/x"]);
    const { entries, tip, mail } = await other.read(1);
    assertEquals([entries, tip, mail, await other.readSnapshot()], [[], EMPTY_TIP, [], null]);
    assertEquals([await indexesFrom(a, 1), await a.listObjects()], [[1, 2], ["1/x"]]);
  },
};

/** The checks of adapters that delete entries and mail at once. */
export const TRIM_CHECKS: Record<string, Check> = {
  async "a stale append cannot fill a trimmed slot"(a, b) {
    const stale = await fill(a, 2);
    const tip = await fill(b, 3, stale);
    await b.trim(4);
    assertEquals([await append(a, stale), await append(a, EMPTY_TIP)], [null, null]);
    assertEquals(await indexesFrom(a, 1), [5]);
    await b.trim(5);
    assertEquals([await indexesFrom(a, 1), (await a.read(1)).tip], [[], tip]);
  },

  async "a long log is read in pages and trimmed"(a) {
    // In Deno KV, the first page ends inside the entry of several rows.
    const tip =
      (await append(a, await fill(a, 498), bytesOf(Math.min(a.entryBytesMax, 200_000))))!.tip;
    await fill(a, 511, tip);
    assertEquals(await indexesFrom(a, 1), Array.from({ length: 1_010 }, (_, i) => i + 1));
    await a.trim(1_008);
    assertEquals(await indexesFrom(a, 1), [1_009, 1_010]);
  },

  async "only a successful append deletes mail"(a, b) {
    const size = Math.min(a.entryBytesMax, 1_000_000);
    const large = { id: "large", bytes: bytesOf(size) };
    const small = { id: "small", bytes: bytesOf(3) };
    for (const mail of [large, small, small]) await b.post(mail);
    const tip = await fill(a, 1);
    const taking = { entryId: "taking", bytes: bytesOf(size), takenMail: [large] };
    assertEquals(await a.append({ ...taking, after: EMPTY_TIP }), null);
    const { mail } = await a.read(2);
    assertEquals(mail.map(({ bytes }) => bytes.length).sort((x, y) => x - y), [3, size]);
    assert(await a.append({ ...taking, after: tip }) !== null, "An append at the tip must succeed");
    assertEquals((await b.read(3)).mail, [small]);
  },
};

/** The checks of an adapter whose log holds `entriesMax` entries, and replaces the oldest. */
export function limitedLogChecks(entriesMax: number): Record<string, Check> {
  const isFull = (database: SharedDatabase, tip: LogTip) =>
    append(database, tip).then(() => false, (error) => error instanceof LogFullError);
  return {
    async "a full log replaces only entries that a snapshot covers"(a, b) {
      const stale = await fill(b, 1);
      let tip = await fill(a, entriesMax - 1, stale);
      assert(await isFull(a, tip), "A full log must throw LogFullError");
      assertEquals((await indexesFrom(a, 1)).length, entriesMax);
      await b.publishSnapshot({ generation: 1, index: 3, manifest: "m" });
      tip = await fill(a, 3, tip);
      assert(await isFull(a, tip), "The log must be full again");
      assertEquals([await append(b, stale), await append(b, EMPTY_TIP)], [null, null]);
      assertEquals(await indexesFrom(b, 2), Array.from({ length: entriesMax }, (_, i) => i + 4));
    },
  };
}

/** The checks of an adapter whose stores `erase` can delete. */
export function erasureChecks(erase: (name: string) => Promise<unknown>): Record<string, Check> {
  const nullIfErased = (error: unknown) => {
    if (error instanceof StoreDataError) return null;
    throw error;
  };
  return {
    async "an erased store takes no append, and no longer reports its tip"(a, _b, _other, name) {
      await a.publishSnapshot({ generation: 1, index: 0, manifest: "m" });
      const tip = await fill(a, 2);
      await erase(name);
      assertEquals(await append(a, tip).catch(nullIfErased), null);
      const tail = await a.read(3).catch(nullIfErased);
      assertEquals(tail?.tip?.index ?? 0, 0);
    },
  };
}

/** The checks of adapters whose `subscribe` reports changes. */
export const NOTIFICATION_CHECKS: Record<string, Check> = {
  async "a subscriber learns the current tip and each new one"(a, b) {
    const tip = await fill(a, 1);
    const tips: string[] = [];
    const errors: unknown[] = [];
    const subscription = b.subscribe(
      ({ index, entryId }) => tips.push(`${index} ${entryId}`),
      (error) => errors.push(error),
    );
    try {
      await until("No notification", () => tips.includes("1 e0"));
      await fill(a, 2, tip);
      await until("No notification", () => tips.includes("3 e2"));
    } finally {
      subscription.stop();
    }
    assertEquals(errors, []);
  },
};
