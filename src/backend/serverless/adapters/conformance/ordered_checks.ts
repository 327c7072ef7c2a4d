/** The contract of `SharedDatabase.appendOrdered`, as checks. */
import { assert } from "../../../../base/assert.ts";
import { concatBytes, latin1Bytes } from "../../../../base/bytes.ts";
import { assertEquals } from "../../../../storage/conformance/expect.ts";
import { type Append, EMPTY_TIP, type LogTip, type SharedDatabase } from "../../database.ts";
import { decodeEntry, encodeEntry } from "../../entry.ts";
import type { Check } from "./checks.ts";

/** An append of a real entry, since an adapter may look for the id in its bytes. */
function entry(id: string, after: LogTip, isOrdered = true): Append {
  const content = { id, previousId: after.entryId, timeMs: 0, offsetMs: 0, batches: [] };
  const bytes = encodeEntry({ ...content, ...(isOrdered && { baseIndex: after.index }) });
  return { after, entryId: id, bytes, takenMail: [] };
}

async function start(database: SharedDatabase): Promise<LogTip> {
  return (await database.append(entry("first", EMPTY_TIP, false)))!.tip;
}

/** The checks of an adapter that orders appends. */
export const ORDERED_CHECKS: Record<string, Check> = {
  async "an ordered append follows the tip, and returns what its writer missed"(a, b) {
    const base = await start(a);
    const missed = (await a.appendOrdered!(entry("missed", base)))!.tip!;
    const late = entry("late", base);
    const { tip, entries, nowMs } = (await b.appendOrdered!(late))!;
    assertEquals([tip?.index, tip?.entryId], [3, `late@${nowMs}`]);
    const bytes = concatBytes([late.bytes, latin1Bytes(missed.entryId)]);
    assertEquals(entries[1], { index: 3, bytes, timeMs: nowMs });
    const tail = await a.read(2);
    assertEquals([tail.entries, tail.tip], [entries, tip]);
    assertEquals(await a.append(entry("stale", missed, false)), null);
    assertEquals((await a.append(entry("next", tip!, false)))?.tip.index, 4);
  },

  async "concurrent and repeated ordered appends form one chain"(a, b) {
    let base = await start(a);
    for (let round = 0; round < 5; round++) {
      const tails = await Promise.all(
        [a, b, a, b].map((it, i) => it.appendOrdered!(entry(`e${round}.${i % 3}`, base))),
      );
      const { entries, tip } = await a.read(base.index + 1);
      assertEquals(entries.length, tails.filter((tail) => tail !== null).length);
      let previousId = base.entryId;
      for (const { bytes, timeMs } of entries) {
        const decoded = decodeEntry(bytes, timeMs);
        assertEquals(decoded.previousId, previousId);
        previousId = decoded.id;
      }
      assertEquals(tip?.entryId, previousId);
      base = tip!;
    }
  },

  async "an ordered append after an entry of another history is refused"(a, b) {
    const first = await start(a);
    const second = (await a.appendOrdered!(entry("second", first)))!.tip!;
    const others = [
      { ...first, entryId: "firs" },
      { ...second, entryId: "second@1" },
      { ...second, entryId: second.entryId.replace("second", "other") },
      { ...second, index: 9 },
    ];
    for (const id of ["third", "fourth"]) {
      for (const after of others) assertEquals(await b.appendOrdered!(entry("lost", after)), null);
      assert(await a.appendOrdered!(entry(id, second)) !== null, "The log holds that entry");
    }
    assertEquals((await b.read(1)).tip?.index, 4);
  },

  async "only a successful ordered append deletes mail, and it returns the rest"(a, b) {
    const base = await start(a);
    const [taken, left] = ["taken", "left"].map((id) => ({ id, bytes: latin1Bytes(id) }));
    for (const mail of [taken, left]) await b.post(mail);
    await a.appendOrdered!({ ...entry("lost", { ...base, entryId: "other" }), takenMail: [left] });
    const tail = await a.appendOrdered!({ ...entry("taking", base), takenMail: [taken] });
    assertEquals(tail?.mail, [left]);
  },
};
