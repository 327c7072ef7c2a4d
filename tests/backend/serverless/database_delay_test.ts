import { assertEquals } from "@std/assert";
import { GuardedDatabase } from "../../../src/backend/serverless/log/guarded_database.ts";
import { track, VirtualTime } from "../../support/virtual_time.ts";

Deno.test("GuardedDatabase reports a hung call and an outage as its delay, but no transfer", async () => {
  const clock = new VirtualTime();
  const hang = () => new Promise(() => {});
  const adapter = { kind: "test", read: hang, putObject: hang };
  const database = new GuardedDatabase(adapter as never, clock, () => {});
  const delayAfter = async (ms: number) => (await clock.pass(ms), Object.values(database.delay));
  track(database.putObject("snapshot", new Uint8Array()));
  assertEquals(await delayAfter(3_000), [0, 0]);
  track(database.read(1));
  assertEquals(await delayAfter(2_000), [2_000, 2_000]);
  assertEquals(await delayAfter(2_500), [4_000, 4_000]);
  adapter.read = () => Promise.resolve({});
  await database.read(1);
  assertEquals(await delayAfter(0), [0, 4_000]);
  assertEquals(await delayAfter(8_000), [0, 0]);
});
