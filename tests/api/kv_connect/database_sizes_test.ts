import { assertEquals } from "@std/assert";
import { DatabaseQuotas, type DatabaseSize } from "../../../src/api/kv_connect/database_sizes.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("DatabaseQuotas.admits() waits for a measurement only if the size is unknown or over quota", async () => {
  const clock = new ManualClock();
  const measuring: ((size: DatabaseSize) => void)[] = [];
  const measure = () => new Promise<DatabaseSize>((resolve) => measuring.push(resolve));
  const quotas = new DatabaseQuotas(clock, { measure }, (error) => assertEquals(error, null));
  const database = { id: new Uint8Array(16), quotaBytes: 100, tokens: [] };
  const size = (sizeBytes: number) => ({ entryCount: 1, sizeBytes });
  const first = quotas.admits(database, 10);
  measuring[0](size(50));
  assertEquals(await first, true);
  clock.advance(31_000);
  // A stale size is refreshed once, in the background.
  assertEquals(
    [await quotas.admits(database, 10), await quotas.admits(database, 10)],
    [true, true],
  );
  assertEquals(measuring.length, 2);
  const full = quotas.admits(database, 30);
  measuring[1](size(60));
  assertEquals(await full, true);
  assertEquals(await quotas.admits(database, 30), false);
  assertEquals(measuring.length, 2);
});
