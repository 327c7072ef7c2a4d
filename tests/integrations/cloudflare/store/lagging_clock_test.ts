/**
 * A deployed Worker's clock stands still while it computes, so a lease can end without a sign of
 * it. The clock of local workerd runs, so the Worker causes that state by other means.
 */
import { assertEquals } from "@std/assert";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { startReporting } from "../reporting_worker.ts";

Deno.test("a Worker does not rely on its clock for a lease", { ignore }, async (t) => {
  const { workerd, run } = await startReporting(
    new URL("./lagging_clock_worker.js", import.meta.url),
    ["Store"],
  );
  await using _ = workerd;

  await t.step("lock() rejects if the store has ended its lease", async () => {
    assertEquals(await run("hold", "Store/app", true), "SessionLostError");
    assertEquals(await run("hold", "Store/app", false), "exclusive");
  });

  await t.step("leasing() reads from the store", async () => {
    assertEquals(await run("readTwice", "Store/app"), ["old", "new"]);
  });
});
