import { assertEquals } from "@std/assert";
import { run } from "../../tools/release/npm_package.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { bundleForAll, RUNTIMES, runtimesIgnored as ignore } from "./runtimes.ts";

Deno.test("a closed client does not wait for a silent server", { ignore }, async () => {
  const script = `${tempDirectory()}/program.mjs`;
  await bundleForAll(new URL("silent_close.ts", import.meta.url).href, script);
  for (const [name, executable] of RUNTIMES) {
    assertEquals(await run(await executable(), [script]), "[]", name);
    if (!name.startsWith("Node")) continue;
    assertEquals(await run(await executable(), [script, "shared"]), '["TCPSocketWrap"]', name);
    assertEquals(await run(await executable(), [script, "wrapped"]), '["TCPSocketWrap"]', name);
    const both = '["TCPSocketWrap","TCPSocketWrap"]';
    assertEquals(await run(await executable(), [script, "custom"]), both, name);
  }
});
