/** The files of the manual's page on Next.js, in a production build. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { cpSync } from "node:fs";
import { dirname } from "node:path";
import { connect } from "../../mod.ts";
import { fetchWhenReady } from "../../tools/release/fetch_when_ready.ts";
import { untilEquals } from "../host/browser/life_site.ts";
import { blocksOf } from "../integrations/cloudflare/guide.ts";
import { npmPackage, npmProgram } from "../runtimes/npm_program.ts";
import { node, runtimesIgnored } from "../runtimes/runtimes.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { freePorts } from "../support/free_ports.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { installedTarball } from "./installed.ts";
import { Project } from "./project.ts";

const [provider, layout, page, replicaProvider] = blocksOf("build/react.md", "jsx").slice(-4);
const { scripts } = JSON.parse(blocksOf("build/react.md", "json")[0]);

Deno.test("the manual's Next.js application edits a key through a client and a replica", {
  ignore: runtimesIgnored || lacks("chromium"),
}, async () => {
  await using cleanup = new AsyncDisposableStack();
  const [port] = freePorts(1);
  const origin = `http://127.0.0.1:${port}`;
  const cluster = cleanup.use(new LocalCluster(1, ["--cors", origin]));
  await cluster.start();
  const [{ clientUrl }] = cluster.members;
  const next = await npmPackage("next", "16.5.3");
  // The bundler follows no link out of its root, so the application lives beside the installation.
  const root = dirname(dirname(next));
  const project = new Project(await Deno.makeTempDir({ dir: root }), {
    NEXT_TELEMETRY_DISABLED: "1",
    NEXT_PUBLIC_KVORUM_URL: clientUrl,
  });
  const { directory } = project;
  cleanup.defer(() => Deno.remove(directory, { recursive: true }));
  const installed = `${(await installedTarball()).project}/node_modules/@kvorum`;
  cpSync(installed, `${directory}/node_modules/@kvorum`, { recursive: true });
  await project.write(
    "next.config.mjs",
    `export default ${JSON.stringify({ turbopack: { root } })}`,
  );
  // Each variant is a root layout of its own, so that one build covers both.
  const variants = { client: provider, replica: replicaProvider };
  for (const [name, kvorum] of Object.entries(variants)) {
    await Deno.mkdir(`${directory}/app/${name}`, { recursive: true });
    for (const [file, text] of Object.entries({ kvorum, layout, page })) {
      await project.write(`app/${name}/${file}.jsx`, text);
    }
  }
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  await project.run(esbuild, ...scripts.worker.split(" ").slice(1));
  const [program, script] = [await node(), `${next}/dist/bin/next`];
  await project.run(program, script, "build");
  const application = new Deno.Command(program, {
    args: [script, "start", "--hostname=127.0.0.1", `--port=${port}`],
    cwd: directory,
    env: project.env,
    stdin: "null",
    stdout: "null",
  }).spawn();
  cleanup.defer(async () => {
    application.kill("SIGKILL");
    await application.status;
  });

  const client = cleanup.use(connect(clientUrl, { deadlineMs: 60_000 }));
  const tab = cleanup.use(await ChromiumPage.open(tempDirectory(), "about:blank")).page;
  const errors: string[] = [];
  tab.on("pageerror", ({ message }) => errors.push(message));
  for (const name of Object.keys(variants)) {
    assertStringIncludes(await fetchWhenReady(`${origin}/${name}`), "<input disabled");
    await client.put("title", '"stored"');
    await tab.goto(`${origin}/${name}`);
    await untilEquals(tab, 'document.querySelector("input").value', "stored");
    await tab.locator("input").fill(name);
    await until(async () => (await client.get("title")).json() === name);
  }
  assertEquals(errors, []);
});
