/** The oldest Wrangler and compatibility date that the guide names. */
import { assertEquals } from "@std/assert";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { startReporting } from "./reporting_worker.ts";

/** The runtime of Wrangler 4.31.0. */
const OLDEST_VERSION = "1.20250816.0";
const OLDEST_DATE = "2024-04-03";

Deno.test("signals, streams and transactions work in the oldest runtime", { ignore }, async () => {
  const { workerd, run, call, failures } = await startReporting(
    new URL("./store/same_store_worker.js", import.meta.url),
    [
      "Plain",
      "Reading",
    ],
  );
  await using _ = workerd;
  const path = `${workerd.directory}/config.capnp`;
  const config = await Deno.readTextFile(path);
  await Deno.writeTextFile(path, config.replace(/(?<=compatibilityDate = ")[^"]*/, OLDEST_DATE));
  workerd.version = OLDEST_VERSION;
  await workerd.restart();

  const outcomes = await call("Plain/slow", "outlast", "throw");
  assertEquals(outcomes, ["KvorumError", "SessionLostError", null]);
  assertEquals(await run("put", "Reading/source", "settings", "dark"), "done");
  // The backup is a stream over a WebSocket.
  await run("restoreFrom", "Reading/copy", "source");
  await workerd.restart();
  assertEquals(await call("Reading/copy", "read"), ["dark", "dark", 0, null, 1, 9, 0]);
  assertEquals(failures(), []);
});
