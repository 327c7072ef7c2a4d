/** The npm command's launcher, around the bundled command. */
import { assertEquals, assertExists, assertFalse, assertStringIncludes } from "@std/assert";
import { dirname } from "node:path";
import { LocalCluster } from "../support/local_cluster.ts";
import { kvorumCommand } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { bun, node, runtimesIgnored } from "./runtimes.ts";

const LAUNCHER = new URL("../../tools/release/command/kvorum.js", import.meta.url);
const ignore = runtimesIgnored;

/** Lays out an unpacked package with no `node_modules`, and returns the path of its command. */
async function unpackedCommand(): Promise<string> {
  const directory = tempDirectory();
  const main = (await kvorumCommand("node")).at(-1)!;
  await Deno.symlink(dirname(dirname(main)), `${directory}/src`);
  await Deno.mkdir(`${directory}/bin`);
  await Deno.copyFile(LAUNCHER, `${directory}/bin/kvorum.mjs`);
  return `${directory}/bin/kvorum.mjs`;
}

Deno.test("on Bun the command does not download Deno", { ignore }, async () => {
  const requested: string[] = [];
  await using registry = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    (request) => {
      requested.push(request.url);
      return new Response(null, { status: 404 });
    },
  );
  const home = tempDirectory();
  const { stdout } = await new Deno.Command(await bun(), {
    args: [await unpackedCommand(), "version"],
    cwd: home,
    clearEnv: true,
    env: { HOME: home, BUN_CONFIG_REGISTRY: `http://127.0.0.1:${registry.addr.port}` },
  }).output();
  assertStringIncludes(new TextDecoder().decode(stdout), "Runtime: Bun");
  assertEquals(requested, []);
});

Deno.test("the command starts Deno without its check for updates", { ignore }, async () => {
  const directory = tempDirectory();
  const deno = '#!/bin/sh\necho "deno 9.0.0 with DENO_NO_UPDATE_CHECK=$DENO_NO_UPDATE_CHECK"\n';
  await Deno.writeTextFile(`${directory}/deno`, deno, { mode: 0o755 });
  await Deno.copyFile(LAUNCHER, `${directory}/kvorum.mjs`);
  // Node.js replaces itself with Deno, and Bun starts it as a child.
  for (const launcher of [node, bun]) {
    const { stdout } = await new Deno.Command(await launcher(), {
      args: [`${directory}/kvorum.mjs`, "version"],
      clearEnv: true,
      env: { PATH: directory, HOME: directory },
    }).output();
    assertStringIncludes(new TextDecoder().decode(stdout), "DENO_NO_UPDATE_CHECK=1");
  }
});

for (const launcher of [node, bun]) {
  const title = `launched by ${launcher.name}, a server on Bun reaches its disk while threads hang`;
  Deno.test(title, { ignore }, async () => {
    const directory = tempDirectory();
    await Deno.mkdir(`${directory}/src/server`, { recursive: true });
    await Deno.mkdir(`${directory}/bin`);
    await Deno.copyFile(LAUNCHER, `${directory}/bin/kvorum.mjs`);
    await new Deno.Command("mkfifo", { args: [`${directory}/pipe`] }).output();
    // Opening a pipe without a writer blocks a thread, as a lookup that hangs does.
    await Deno.writeTextFile(
      `${directory}/src/server/confined.js`,
      `import { open, writeFile } from "node:fs/promises";
      for (let i = 0; i < 8; i++) open("pipe", "r");
      setTimeout(() => process.exit(1), 60_000);
      await new Promise((resolve) => setTimeout(resolve, 100));
      await writeFile("data", process.argv.slice(2).join());
      process.exit(0);`,
    );
    const { code } = await new Deno.Command(await launcher(), {
      args: [`${directory}/bin/kvorum.mjs`, "serve", "--name=a"],
      cwd: directory,
      clearEnv: true,
      env: { KVORUM_RUNTIME: "bun", PATH: dirname(await bun()), HOME: directory },
    }).output();
    assertEquals([code, await Deno.readTextFile(`${directory}/data`)], [0, "serve,--name=a"]);
  });
}

for (const [launcher, runtime] of [[node, "node"], [node, "bun"], [bun, "deno"]] as const) {
  const title = `launched by ${launcher.name}, a server on ${runtime}`;
  Deno.test(`${title} ignores SIGUSR1 and does not outlive the command`, { ignore }, async () => {
    const path = [Deno.execPath(), await bun()].map((program) => dirname(program)).join(":");
    const variables = [`KVORUM_RUNTIME=${runtime}`, `PATH=${path}`];
    await using cluster = new LocalCluster(1, ["--storage=memory"], [
      "env",
      ...variables,
      await launcher(),
      await unpackedCommand(),
      "serve",
    ]);
    await cluster.start();
    const [member] = cluster.members;
    Deno.kill(member.pid, "SIGUSR1");
    assertExists(await member.call("/v3/kv/put", { key: "YQ==" }, 60_000));
    // This waits for the log to close, which every process of the server holds open.
    assertEquals((await member.end("SIGKILL")).signal, "SIGKILL");
    assertFalse(member.lines.some((line) => line.includes("Debugger")));
  });
}
