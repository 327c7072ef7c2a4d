import { assertEquals } from "@std/assert";
import { DenoKvDatabase } from "../../../../src/backend/serverless/adapters/deno_kv_database.ts";
import { EMPTY_TIP } from "../../../../src/backend/serverless/database.ts";

Deno.test("DenoKvDatabase.read() returns one state of the log, although it is trimmed meanwhile", async () => {
  using kv = await Deno.openKv(":memory:");
  const database = new DenoKvDatabase(kv, "default");
  // More entries than Deno KV's default batch holds.
  for (let after = EMPTY_TIP; after.index < 120;) {
    const append = { after, entryId: `${after.index}`, bytes: Uint8Array.of(1), takenMail: [] };
    after = (await database.append(append)).tip;
  }
  const whole = await database.read(1);
  const list = kv.list.bind(kv);
  kv.list = async function* (...args) {
    kv.list = list;
    const rows = list(...args);
    yield (await rows.next()).value;
    await database.trim(110);
    yield* rows;
  };
  assertEquals([whole.entries.length, await database.read(1)], [120, whole]);
});
