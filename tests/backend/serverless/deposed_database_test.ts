/** Reads that reach a former primary, after the instance has followed the new one. */
import { assertEquals } from "@std/assert";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { MemoryDatabase } from "./memory_database.ts";

const OUTDATED_TIPS = {
  shorter: (tip) => ({ ...tip, index: tip.index - 1 }),
  different: (tip) => ({ ...tip, entryId: "unreplicated" }),
};

for (const [name, outdated] of Object.entries(OUTDATED_TIPS)) {
  Deno.test(`an instance outlasts a read of a deposed primary with a ${name} log`, async () => {
    const database = new MemoryDatabase();
    await using store = await openStore({ database, onEvent() {} });
    await store.client.put("k", "new");
    const read = database.read.bind(database);
    let deposedCount = 0;
    database.read = async (index) => {
      const tail = await read(index);
      if (deposedCount++ > 0) return tail;
      return { ...tail, tip: outdated(tail.tip), mayBeDeposed: true };
    };
    assertEquals((await store.client.get("k"))?.text(), "new");
    assertEquals((await store.client.put("k", "newer")).revision, 3);
  });
}
