/** Packages that look for the global `Deno` must work on Node.js after `installDenoKv`. */
import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { run } from "../../../tools/release/npm_package.ts";
import { npmPackage } from "../../runtimes/npm_program.ts";
import { bundleForAll, node, runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

/** One package for each way of using the global: its module, and a result of that module `it`. */
const PACKAGES = [
  ["chalk", "6.0.1", "source/index.js", "it.default.level", 2],
  ["environment", "1.1.0", "index.js", "[it.isDeno, it.isNode]", [false, true]],
  ["browser-or-node", "3.0.0", "dist/index.mjs", "[it.isDeno, it.isNode]", [false, true]],
  ["std-env", "4.3.0", "dist/index.mjs", "it.env.GREETING", "hello"],
];

Deno.test(
  "installDenoKv() leaves packages that detect their runtime working",
  { ignore },
  async () => {
    const directory = tempDirectory();
    const entry = fileURLToPath(new URL("../../../src/extras/deno_kv/mod.ts", import.meta.url));
    await bundleForAll(entry, `${directory}/kv.mjs`);
    const probes = await Promise.all(
      PACKAGES.map(async ([name, version, path, probe]) =>
        `await import("${await npmPackage(name, version)}/${path}").then((it) => ${probe})`
      ),
    );
    await Deno.writeTextFile(
      `${directory}/main.mjs`,
      `import { installDenoKv } from "./kv.mjs";
     installDenoKv(() => {});
     const { env } = Deno;
     env.set("ADDED", "1");
     env.delete("REMOVED");
     const variables = [env.get("GREETING"), env.toObject().ADDED, process.env.ADDED, env.has("REMOVED")];
     console.log(JSON.stringify([variables, ${probes}]));`,
    );
    const output = await run(await node(), ["main.mjs", "--color=256"], {
      cwd: directory,
      clearEnv: true,
      env: { GREETING: "hello", REMOVED: "1" },
    });
    const expected = PACKAGES.map((row) => row.at(-1));
    assertEquals(JSON.parse(output), [["hello", "1", "1", false], ...expected]);
  },
);
