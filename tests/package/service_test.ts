/** The files of deploy/, and the code that loads on demand, from the installed tarball. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { hash } from "bcryptjs";
import fs from "node:fs";
import { dirname, resolve } from "node:path";
import { run } from "../../tools/release/npm_package.ts";
import { sourceFiles } from "../../tools/source_files.ts";
import { postgresIgnored, PostgresServer } from "../backend/serverless/postgres_server.ts";
import { type Machine, machines, runOn } from "../e2e/documented_commands.ts";
import { bun, node, runtimesIgnored } from "../runtimes/runtimes.ts";
import { installedEnvironment, installedTarball } from "./installed.ts";
import { ROOT } from "./project.ts";

const TITLES = { deno: "Deno", node: "Node.js", bun: "Bun" };
const ignore = runtimesIgnored;

/** Gives a machine deploy/kvorum.yaml with its own settings, and returns the unit's command. */
function deploy(machine: Machine): string {
  const config = fs.readFileSync(`${ROOT}/deploy/kvorum.yaml`, "utf8")
    .replace(/^# initial-cluster: .*/m, "")
    .replace(/^name: .*/m, `name: ${machine.name}`);
  const cluster = `initial-cluster: ${machine.env.CLUSTER}`;
  const path = `${machine.dir}/kvorum.yaml`;
  fs.writeFileSync(path, machine.localize(config).replace(/^initial-cluster: .*/m, cluster));
  const unit = fs.readFileSync(`${ROOT}/deploy/kvorum.service`, "utf8");
  machine.env.DENO_DIR = `${machine.dir}/cache`;
  return /^ExecStart=\/usr\/local\/bin\/(.*)/m.exec(unit)![1].replace("/etc/kvorum", machine.dir);
}

async function machinesOn(runtime, count: number) {
  const all = machines(count);
  for (const { env } of all) Object.assign(env, await installedEnvironment(runtime));
  return all;
}

/** The flags that make a server listen on the machine's client port. */
const LISTEN = "--listen-client-urls http://$HOST:2379";

async function servesBackend(machine: Machine, backend: string): Promise<void> {
  await machine.run(`kvorum snapshot restore saved --backend ${backend}`);
  await runOn([machine], `kvorum serve --backend ${backend} ${LISTEN}`);
  await machine.put("b");
  assertEquals(await machine.keys(), ["a", "b"]);
  await machine.kill();
}

/** Leaves a backup with the key `a` in the file `saved`. */
async function saveBackup(machine: Machine): Promise<void> {
  await runOn([machine], deploy(machine));
  await machine.put("a");
  await machine.run("kvorum snapshot save saved");
  await machine.kill();
}

for (const [runtime, title] of Object.entries(TITLES)) {
  Deno.test(`the systemd unit's command starts three members on ${title}`, { ignore }, async () => {
    await using all = await machinesOn(runtime, 3);
    await Promise.all(all.map((machine) => runOn([machine], deploy(machine))));
    assertEquals(await all[0].run("kvorum put greeting hello"), "OK\n");
    for (const machine of all) {
      assertStringIncludes(await machine.server.line("starting a Kvorum"), `"runtime":"${title} `);
      assertEquals(await machine.keys(), ["greeting"]);
    }
    for (const { server } of all) assertEquals((await server.end("SIGTERM")).code, 0);
  });

  Deno.test(`the features that load on demand work on ${title}`, { ignore }, async (t) => {
    await using all = await machinesOn(runtime, 2);
    const [machine, other] = all;
    machine.env.CLUSTER = `n1=${machine.peerUrl}`;
    await saveBackup(machine);

    await t.step("help, and the diagnosis of a connection", async () => {
      assertStringIncludes(await machine.run("kvorum help serve"), "--config-file");
      assertMatch(await machine.run("kvorum get a --command-timeout 2s 2>&1", 1), /refused/i);
    });
    await t.step("a SQLite backend", () => servesBackend(machine, "sqlite:app.db"));
    await t.step("a restore with --config-file", async () => {
      await machine.run("rm -r data; kvorum snapshot restore saved --config-file kvorum.yaml");
      await runOn([machine], deploy(machine));
      assertEquals(await machine.keys(), ["a"]);
    });
    await t.step("the dashboard", async () => {
      assertStringIncludes(await (await fetch(`${machine.url}/dashboard.js`)).text(), "/kvorum/v1");
    });
    await t.step("a read replica and a gateway", async () => {
      for (
        const command of [
          `replica --endpoints ${machine.url} ${LISTEN}`,
          `gateway start --endpoints ${new URL(machine.url).host} --listen-addr $HOST:2379`,
        ]
      ) {
        await other.run(`kvorum ${command}`);
        assertEquals(await other.run("kvorum get a --print-value-only"), "<a>\n");
        await other.kill();
      }
    });
    await t.step("a Deno KV file", async () => {
      assertMatch(await machine.run("kvorum kv create shop\nkvorum kv export shop f"), /sha256/);
    });
    await t.step("a bcrypt hash", async () => {
      const hashedPassword = btoa(await hash("secret", 4));
      await machine.run("kvorum user add root --new-user-password replaced");
      await machine.server.call("/v3/auth/user/changepw", { name: "root", hashedPassword });
      await machine.run("kvorum auth enable");
      assertEquals(await machine.run("kvorum put b 1 --user root:secret"), "OK\n");
    });
  });

  Deno.test(`a PostgreSQL backend works on ${title}`, {
    ignore: ignore || postgresIgnored,
  }, async () => {
    await using postgres = await PostgresServer.create("fsync=off");
    await using all = await machinesOn(runtime, 1);
    await saveBackup(all[0]);
    await servesBackend(all[0], postgres.url);
  });
}

Deno.test("every dynamic import of the package finds named exports", { ignore }, async () => {
  const { project } = await installedTarball();
  const root = `${project}/node_modules/@kvorum/kvorum/dist/package`;
  const scripts = ["command/src", "library"].flatMap((part) => sourceFiles(root, part, /\.js$/));
  const targets = new Set(
    scripts.flatMap((script) =>
      [...fs.readFileSync(`${root}/${script}`, "utf8").matchAll(/\bimport\(\s*"([^"]+)"\s*\)/g)]
        // The bundler breaks long lines, also within a string.
        .map(([, specifier]) => specifier.replaceAll("\\\n", ""))
        .filter((specifier) => !specifier.startsWith("node:"))
        .map((specifier) =>
          specifier.startsWith(".") ? resolve(root, dirname(script), specifier) : specifier
        )
    ),
  );
  assert(targets.size >= 20, `Only ${targets.size} dynamic imports were found`);
  // This import runs the command, and uses no export.
  assert(targets.delete(`${root}/command/src/server/main.js`));
  // A bundled CommonJS package has only a default export.
  const program = `for (const target of ${JSON.stringify([...targets])}) {
    if (Object.keys(await import(target)).every((name) => name === "default")) console.log(target);
  }`;
  for (
    const [runtime, ...flags] of [
      [Deno.execPath(), "eval", "--no-config", "--no-lock", "--node-modules-dir=manual"],
      [await node(), "--input-type=module", "--eval"],
      [await bun(), "--no-install", "--eval"],
    ]
  ) assertEquals(await run(runtime, [...flags, program], { cwd: root }), "", runtime);
});
