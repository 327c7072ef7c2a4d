import { assertEquals } from "@std/assert";
import { run } from "../../tools/release/npm_package.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { bundleForAll, RUNTIMES, runtimesIgnored as ignore } from "./runtimes.ts";

Deno.test("twenty live views on one client cause no warning", { ignore }, async () => {
  const script = `${tempDirectory()}/program.mjs`;
  await bundleForAll(new URL("many_views.ts", import.meta.url).href, script);
  for (const [name, executable] of RUNTIMES) {
    assertEquals(await run(await executable(), [script]), "[]", name);
  }
});
