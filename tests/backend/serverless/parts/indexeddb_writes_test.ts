import { assertEquals } from "@std/assert";
import { appendEntry } from "../../../../src/backend/serverless/adapters/indexeddb/conditional_writes.ts";
import { EMPTY_TIP } from "../../../../src/backend/serverless/database.ts";
import { replaceTimers } from "../../../support/virtual_time.ts";

// The connection is a fake, because a real tab would have to stay frozen for over a thousand
// snapshots.
Deno.test("appendEntry() writes nothing on the strength of a read from before a freeze", async () => {
  using time = replaceTimers();
  let tip = EMPTY_TIP;
  // Trimming has removed every key that the write would conflict with.
  const table = { add() {}, put() {}, delete() {} };
  const connection = {
    read: () => Promise.resolve({ tip, pointer: null, isReserved: true }),
    write(requests) {
      time.advance(60_000);
      tip = { ...tip, index: 20_000, entryId: "later" };
      return Promise.resolve(requests({ head: table, log: table, mail: table }));
    },
  };
  const append = { after: EMPTY_TIP, entryId: "a", bytes: Uint8Array.of(1), takenMail: [] };
  assertEquals(await appendEntry(connection, append), null);
});
