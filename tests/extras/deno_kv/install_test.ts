import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { run } from "../../../tools/release/npm_package.ts";
import { bun, bundleForAll, node, runtimesIgnored } from "../../runtimes/runtimes.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("installDenoKv() provides Deno KV", { ignore: runtimesIgnored }, async (t) => {
  const script = `${tempDirectory()}/program.mjs`;
  await bundleForAll(fileURLToPath(new URL("install_program.ts", import.meta.url)), script);
  const commands = {
    "Node.js": [await node()],
    "Bun": [await bun()],
    "Deno": [Deno.execPath(), "run", "--no-config"],
    "Deno with its own KV": [Deno.execPath(), "run", "--no-config", "--unstable-kv"],
  };
  for (const [name, [program, ...args]] of Object.entries(commands)) {
    await t.step(`on ${name}`, async () => {
      assertEquals(JSON.parse(await run(program, [...args, script])), {
        visits: "3",
        classes: [true, true, true],
        isOneClass: true,
        range: true,
        unnamedPath: true,
        unknownPath: true,
        named: "app",
      });
    });
  }
});
