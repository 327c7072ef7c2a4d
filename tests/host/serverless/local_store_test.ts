import { assertEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import { lock, openLocalStore, openStore, tryLock } from "../../../src/entries/serverless.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("openLocalStore() shares keys and locks with an instance of openStore()", async () => {
  using kv = await Deno.openKv(":memory:");
  await using local = await openLocalStore({ kv });
  await using full = await openStore({ kv });
  await full.client.put("a", "1");
  assertEquals((await local.client.get("a")).text(), "1");
  const attempt = await lock(local.client, "l", () => tryLock(full.client, "l", () => {}));
  assertEquals(attempt.isAcquired, false);
});

Deno.test("A bundle of openLocalStore() has no HTTP protocol", async () => {
  const traces = ["text/event-stream", "x-denokv-database-id", "access-control-allow", "/readyz"];
  for (const [name, expected] of [["openStore", traces], ["openLocalStore", []]]) {
    const path = `${tempDirectory()}/page.js`;
    await Deno.writeTextFile(path, `export { ${name} } from "@kvorum/kvorum/serverless";`);
    const script = await bundleProgram(pathToFileURL(path));
    assertEquals(traces.filter((trace) => script.includes(trace)), expected);
  }
});
