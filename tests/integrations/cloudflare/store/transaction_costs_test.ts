import { assert, assertEquals } from "@std/assert";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { startReporting } from "../reporting_worker.ts";

Deno.test("a transaction that uses localClient() has a bounded cost", { ignore }, async (t) => {
  const worker = new URL("./transaction_costs_worker.js", import.meta.url);
  const { workerd, call, failures } = await startReporting(worker, ["Store"]);
  await using _ = workerd;

  await t.step("in a burst with rollbacks", async () => {
    const [[keyCount, rowsRead]] = await call("Store/burst", ["burst", 400]);
    assertEquals(keyCount, 360);
    assert(rowsRead < 100, `${rowsRead} rows per transaction`);
  });

  await t.step("beside a backlog of expired keys", async () => {
    assertEquals(await call("Store/backlog", ["fill", 2_000]), [null]);
    const [before] = await call("Store/backlog", ["put", "first"]);
    await workerd.restart();
    await call("Store/backlog", ["skipTime", 1_800_000]);
    const [[after, sawKey]] = await call("Store/backlog", ["readExpired", "1999"]);
    assertEquals(sawKey, false);
    assert(after - before < 1_000, `${after - before} keys expired in the transaction`);
  });

  assertEquals(failures(), []);
});
