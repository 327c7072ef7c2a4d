/** A Worker's client after a framework's bundler, which may rewrite a dynamic import. */
import { assertEquals, assertMatch } from "@std/assert";
import { run } from "../../../../tools/release/npm_package.ts";
import { npmPackage } from "../../../runtimes/npm_program.ts";
import { node, runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { until } from "../../../support/until.ts";
import { Workerd } from "../workerd.ts";

/** Programs that bundle `in.mjs` into `dist/out.mjs`. */
const BUILDS = {
  webpack: async () => `require("${await npmPackage("webpack", "5.114.6")}")({
      mode: "production",
      target: "es2022",
      entry: "./in.mjs",
      externals: [/^cloudflare:/],
      optimization: { minimize: false },
      experiments: { outputModule: true },
      output: { filename: "out.mjs", library: { type: "module" } },
    }, (error, stats) => {
      if (error || stats.hasErrors()) throw error ?? new Error(stats.toString());
    });`,
  Vite: async () => `import("${await npmPackage(
    "vite",
    "8.4.6",
  )}/dist/node/index.js").then(({ build }) => build({
      build: {
        ssr: "in.mjs",
        minify: true,
        target: "es2022",
        rolldownOptions: { external: [/^cloudflare:/], output: { entryFileNames: "out.mjs" } },
      },
    }));`,
};

const bundled = () => bundleProgram(new URL("./bundlers_worker.js", import.meta.url));

async function rebundle(bundler: string, script: string): Promise<string> {
  const directory = tempDirectory();
  await Deno.writeTextFile(`${directory}/in.mjs`, script);
  await run(await node(), ["--eval", await BUILDS[bundler]()], { cwd: directory });
  return await Deno.readTextFile(`${directory}/dist/out.mjs`);
}

async function start(script: string) {
  const workerd = await Workerd.start(script, { Store: "Store" });
  const act = (action, ...input) => workerd.run(action, "Store/app", JSON.stringify(input));
  return { workerd, act };
}

for (const bundler of ["esbuild", "webpack", "Vite"]) {
  Deno.test(
    `connectObject() finishes and retries writes after ${bundler}`,
    { ignore },
    async () => {
      const script = bundler === "esbuild" ? bundled() : rebundle(bundler, await bundled());
      const { workerd, act } = await start(await script);
      await using _ = workerd;
      for (let n = 0; n < 5; n++) await act("forget", n);
      await act("trace");
      for (let n = 5; n < 10; n++) await act("forget", n);
      await until(async () => await act("count") === 20);
      assertEquals(await act("putAroundRestart"), "stored");
      assertEquals(workerd.log.match(/kvorum: .*/g), null);
    },
  );
}

Deno.test("connectObject() says what it cannot do after a broken import", { ignore }, async () => {
  // A minifier that runs before webpack removes the comment.
  const script = (await bundled()).replace("/* webpackIgnore: true */", "");
  const { workerd, act } = await start(await rebundle("webpack", script));
  await using _ = workerd;
  assertEquals(await act("putAroundRestart"), "UNAVAILABLE");
  await until(() => workerd.log.includes("Cannot renew a stub"));
  assertMatch(workerd.log, /Cannot import cloudflare:workers.*Await every write/s);
});
