/**
 * The client outside the Workers runtime, with the stub that a framework's development server gets.
 */
import { assertEquals } from "@std/assert";
import { basename } from "node:path";
import { run } from "../../../../tools/release/npm_package.ts";
import { npmPackage } from "../../../runtimes/npm_program.ts";
import { node, runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

Deno.test(
  "connectObject() calls and watches from Node.js through Miniflare",
  { ignore },
  async () => {
    const directory = tempDirectory();
    for (const path of ["../costs_worker.js", "./miniflare_program.js"]) {
      const name = basename(path);
      await Deno.writeTextFile(
        `${directory}/${name}`,
        await bundleProgram(new URL(path, import.meta.url)),
      );
    }
    await Deno.writeTextFile(`${directory}/package.json`, '{ "type": "module" }');
    const wrangler = await npmPackage("wrangler", "4.180.0");
    const output = await run(await node(), ["miniflare_program.js", wrangler], { cwd: directory });
    assertEquals(output.trim(), "value");
  },
);
