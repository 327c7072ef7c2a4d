/** The tarball under the package managers other than npm, each with its default settings. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { dirname } from "node:path";
import { run } from "../../tools/release/npm_package.ts";
import { npmProgram } from "../runtimes/npm_program.ts";
import { bun, node, runtimesIgnored } from "../runtimes/runtimes.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { installedTarball } from "./installed.ts";
import { Project } from "./project.ts";

const PROGRAM = `import { lock, openStore } from "@kvorum/kvorum/serverless";
import { sqliteDatabase } from "@kvorum/kvorum/serverless/sqlite";
import "@kvorum/kvorum/serverless/postgres";
const store = await openStore({ database: sqliteDatabase("app.db") });
await lock(store.client, "report", () => console.log("locked"));
await store.close();
`;

const MANAGERS = {
  Yarn: async () => [await node(), await npmProgram("@yarnpkg/cli-dist", "4.19.0", "bin/yarn.js")],
  pnpm: async () => [await node(), await npmProgram("pnpm", "12.32.0", "bin/pnpm.mjs")],
  Bun: async () => [await bun()],
};

for (const [name, commandOf] of Object.entries(MANAGERS)) {
  Deno.test(
    `${name} installs the library and the command`,
    { ignore: runtimesIgnored },
    async () => {
      const manager = await commandOf();
      const directory = tempDirectory();
      const project = new Project(`${directory}/project`, {
        PATH: `${dirname(await node())}:/usr/bin:/bin`,
        YARN_NPM_REGISTRY_SERVER: (await run("npm", ["config", "get", "registry"])).trim(),
        YARN_ENABLE_TELEMETRY: "0",
        YARN_GLOBAL_FOLDER: `${directory}/yarn`,
      });
      const scripts = { report: "node report.mjs > report.txt", runtime: "kvorum version" };
      await project.write("package.json", JSON.stringify({ scripts }));
      await project.write("report.mjs", PROGRAM);
      const { tarball } = await installedTarball();
      await project.run(...manager, "add", `@kvorum/kvorum@file:${tarball}`);
      await project.run(...manager, "run", "report");
      assertEquals(await Deno.readTextFile(`${project.directory}/report.txt`), "locked\n");
      assertStringIncludes(await project.run(...manager, "run", "runtime"), "Runtime: Deno");
    },
  );
}
