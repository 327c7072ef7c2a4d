import { assertRejects } from "@std/assert";
import { VERSIONS_MIN } from "../../src/server/runtime/runtime.ts";
import { npmProgram } from "../runtimes/npm_program.ts";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { Project, ROOT } from "./project.ts";

const DENO_MIN = VERSIONS_MIN.deno;
const CLI = `${ROOT}/src/server/confined.ts`;

/** `deno run` of that version, and a project whose cache only that version uses. */
async function setUp(version: string) {
  const deno = await npmProgram("@deno/linux-x64-glibc", version, "deno");
  return {
    run: [deno, "run", "-qA", "--no-lock", `--config=${ROOT}/deno.json`],
    project: new Project(tempDirectory(), {
      DENO_DIR: `${deno}.cache`,
      // Older versions ignore the CAs of the system, which a company's npm mirror needs.
      DENO_TLS_CA_STORE: "mozilla,system",
    }),
  };
}

Deno.test(`the command and the library work on Deno ${DENO_MIN}`, {
  ignore: runtimesIgnored,
}, async () => {
  const { run, project } = await setUp(DENO_MIN);
  await project.assertWorks([...run, CLI], run, { hasDashboard: false });
});

Deno.test("on Deno 2.5 the command and ./server name the minimum version", {
  ignore: runtimesIgnored,
}, async () => {
  const { run, project } = await setUp("2.5.6");
  await project.write("embed.ts", `import "@kvorum/kvorum/server";`);
  for (const args of [[CLI, "start", "--help"], [CLI, "serve", "--help"], ["embed.ts"]]) {
    await assertRejects(() => project.run(...run, ...args), Error, `Deno ${DENO_MIN} or later`);
  }
});
