/** The npm command's launcher, around the bundled command. */
import {
  assertArrayIncludes,
  assertEquals,
  assertExists,
  assertFalse,
  assertStringIncludes,
} from "@std/assert";
import { constants, cpSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "../support/free_ports.ts";
import { LocalCluster, ServerProcess } from "../support/local_cluster.ts";
import { kvorumCommand } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { bun, node, runtimesIgnored } from "./runtimes.ts";
import { LocalMember } from "../support/local_member.ts";
import { ServedMember } from "../support/served_member.ts";

const PATH_WITH_DENO = `${dirname(Deno.execPath())}:${Deno.env.get("PATH")}`;
const ignore = runtimesIgnored;

async function bundledLauncher(): Promise<string> {
  const main = (await kvorumCommand("node")).at(-1)!;
  return `${dirname(main)}/../../bin/kvorum.js`;
}

/** Lays out an unpacked package with no `node_modules`, and returns the path of its command. */
async function unpackedCommand(): Promise<string> {
  const directory = tempDirectory();
  const main = (await kvorumCommand("node")).at(-1)!;
  cpSync(dirname(dirname(main)), `${directory}/src`, { recursive: true });
  await Deno.writeTextFile(`${directory}/package.json`, '{ "type": "module" }');
  await Deno.mkdir(`${directory}/bin`);
  await Deno.copyFile(await bundledLauncher(), `${directory}/bin/kvorum.mjs`);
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
  await Deno.copyFile(await bundledLauncher(), `${directory}/kvorum.mjs`);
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
    await Deno.copyFile(await bundledLauncher(), `${directory}/bin/kvorum.mjs`);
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
    await using cluster = new LocalCluster(
      1,
      ["--storage=memory"],
      ["env", ...variables, await launcher(), await unpackedCommand(), "serve"],
    );
    await cluster.start();
    const [member] = cluster.members;
    Deno.kill(member.pid, "SIGUSR1");
    assertExists(await member.call("/v3/kv/put", { key: "YQ==" }, 60_000));
    // This waits for the log to close, which every process of the server holds open.
    assertEquals((await member.end("SIGKILL")).signal, "SIGKILL");
    assertFalse(member.lines.some((line) => line.includes("Debugger")));
  });
}

Deno.test(
  "the command forwards signals to its child, and ends as that does",
  { ignore },
  async () => {
    const directory = tempDirectory();
    await Deno.mkdir(`${directory}/src/server`, { recursive: true });
    await Deno.mkdir(`${directory}/bin`);
    await Deno.copyFile(await bundledLauncher(), `${directory}/bin/kvorum.mjs`);
    await Deno.writeTextFile(
      `${directory}/src/server/confined.js`,
      `const [signal, reaction] = process.argv.slice(2);
    if (reaction === "exits") process.on(signal, () => process.exit(7));
    process.kill(process.ppid, signal);
    setTimeout(() => {}, 60_000);`,
    );
    const PATH = `${dirname(await node())}:${Deno.env.get("PATH")}`;
    for (const launcher of [[await bun()], [Deno.execPath(), "run", "-A"]]) {
      for (
        const [signal, fatalCode] of Object.entries({
          SIGHUP: 129,
          SIGINT: 130,
          SIGQUIT: 131,
          SIGTERM: 143,
        })
      ) {
        for (const [reaction, expected] of Object.entries({ exits: 7, dies: fatalCode })) {
          const line = [...launcher, "bin/kvorum.mjs", signal, reaction];
          const { code } = await new Deno.Command("sh", {
            args: ["-c", 'ulimit -c 0 && exec "$@"', "sh", ...line],
            cwd: directory,
            env: { PATH, KVORUM_RUNTIME: "node" },
          }).output();
          assertEquals(code, expected, line.join(" "));
        }
      }
    }
  },
);

Deno.test("the command refuses endless input within 2 GB of memory", { ignore }, async () => {
  const command = [await node(), await unpackedCommand()];
  const cases = [
    ['"$@" put key < /dev/zero', "32 MiB"],
    ['"$@" user add ann --interactive=false < /dev/zero', "32 MiB"],
    ['tr "\\0" x < /dev/zero | "$@" txn', "128 MiB"],
    ['yes | "$@" txn', "50000 lines"],
    ['"$@" serve --config-file /dev/zero', "1 MiB"],
    ['yes | "$@" serve --config-file /dev/stdin', "512 KiB"],
  ];
  await using served = new ServedMember(new LocalMember());
  for (const runtime of ["node", "deno"]) {
    for (const [script, limit] of cases) {
      const { code, stderr } = await new Deno.Command("sh", {
        args: ["-c", `ulimit -d 2000000 && ${script}`, "sh", ...command],
        cwd: tempDirectory(),
        env: { PATH: PATH_WITH_DENO, KVORUM_RUNTIME: runtime, KVORUM_ENDPOINTS: served.url },
      }).output();
      assertStringIncludes(new TextDecoder().decode(stderr), limit);
      assertEquals(code, 1);
    }
  }
});

Deno.test("a lock runs its program on Node.js in a removed directory", { ignore }, async () => {
  await using served = new ServedMember(new LocalMember());
  const script = 'mkdir old && cd old && rmdir ../old && exec "$@" lock job -- echo ran';
  const { code, stdout } = await new Deno.Command("sh", {
    args: ["-c", script, "sh", await node(), await unpackedCommand()],
    cwd: tempDirectory(),
    env: { KVORUM_RUNTIME: "node", KVORUM_ENDPOINTS: served.url },
  }).output();
  assertEquals([code, new TextDecoder().decode(stdout)], [0, "ran\n"]);
});

Deno.test("the command adds only the lock's variables to a program's", { ignore }, async () => {
  for (const runtime of ["node", "deno"]) {
    const env = { PATH: PATH_WITH_DENO, HOME: tempDirectory(), KVORUM_RUNTIME: runtime };
    const { stdout } = await new Deno.Command(await node(), {
      args: [await unpackedCommand(), "lock", `--backend=sqlite:${env.HOME}/a.db`, "job", "env"],
      clearEnv: true,
      env,
    }).output();
    assertEquals(
      new Set(new TextDecoder().decode(stdout).match(/^\w+/gm)),
      new Set([...Object.keys(env), "ETCD_LOCK_KEY", "ETCD_LOCK_REV", "KVORUM_LOCK_RUN"]),
    );
  }
});

/** The process at the end of a chain of only children, with its arguments and variables. */
function innermostProcess(pid: number): { pid: number; args: string[]; env: string[] } {
  const read = (path) => Deno.readTextFileSync(`/proc/${pid}/${path}`);
  const child = [...Deno.readDirSync(`/proc/${pid}/task`)]
    .map(({ name }) => read(`task/${name}/children`)).join("");
  if (child !== "") return innermostProcess(Number(child));
  const [args, env] = ["cmdline", "environ"].map((file) => read(file).split("\0").slice(0, -1));
  return { pid, args, env: env.sort() };
}

Deno.test("Node.js becomes the member, in the sandbox that a parent on Deno gives it", {
  ignore: ignore || Deno.build.os !== "linux",
}, async () => {
  const directory = tempDirectory();
  const [client, peer] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  await Deno.writeTextFile(
    `${directory}/config.yaml`,
    `{ data-dir: ${directory}/data, listen-client-urls: "${client}", listen-peer-urls: "${peer}" }`,
  );
  const command = await unpackedCommand();
  const variables = [`PATH=${PATH_WITH_DENO}`, `HOME=${directory}`, "ETCD_MISSPELT=1"];
  const startWith = async (...launcher: string[]) => {
    const program = ["env", "-i", ...variables, ...launcher, command, "serve"] as const;
    const server = new ServerProcess(
      "a",
      client,
      [`--config-file=${directory}/config.yaml`],
      program,
    );
    server.start();
    try {
      await server.line("ready to serve");
      const { pid, args, env } = innermostProcess(server.pid);
      return { isAlone: pid === server.pid, args, env };
    } finally {
      assertEquals((await server.end("SIGTERM")).code, 0);
    }
  };
  const replaced = await startWith(await node());
  const child = await startWith(Deno.execPath(), "run", "-A");
  assertEquals([replaced.isAlone, child.isAlone], [true, false]);
  assertArrayIncludes(replaced.args, ["--no-prompt", `--allow-write=${directory}/data`]);
  assertEquals([...replaced.args, "--exit-with-stdin"], child.args);
  assertEquals(replaced.env, child.env);
});

/** Runs the command from Node.js with only these variables, and returns its output. */
async function outputOf(args: readonly string[], env: Record<string, string>): Promise<string> {
  const command = new Deno.Command(await node(), { args: [...args], clearEnv: true, env });
  const { stdout, stderr } = await command.output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

Deno.test("a command for keys stays on Node.js, unless Deno would act differently", {
  ignore,
}, async () => {
  await using served = new ServedMember(new LocalMember());
  const [command, directory] = [await unpackedCommand(), tempDirectory()];
  await Deno.writeTextFile(`${directory}/deno`, "#!/bin/sh\necho deno 9.0.0\n", { mode: 0o755 });
  const env = { PATH: directory, HOME: directory, KVORUM_ENDPOINTS: served.url };
  const run = (line, more = {}) => outputOf([command, ...line.split(" ")], { ...env, ...more });
  assertEquals(await run("put k v"), "OK\n");
  assertEquals(await run("--command-timeout=60s get k", { HTTP_PROXY: "" }), "k\nv\n");
  assertEquals(await run("get k", { KVORUM_RUNTIME: "node", DENO_CERT: "ca.crt" }), "k\nv\n");
  assertStringIncludes(await run("lease grant 60"), "60");
  assertStringIncludes(await run("journal --help"), "Usage: kvorum journal");
  assertStringIncludes(await run("revert --help"), "Usage: kvorum revert");
  assertStringIncludes(await run("get --help"), "Usage: kvorum get");

  await using other = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(),
  );
  const getAt = (scheme) =>
    run(`get k --endpoints ${scheme}://127.0.0.1:${other.addr.port} --command-timeout 5s`);
  const [plain, secure] = await Promise.all([getAt("http"), getAt("https")]);
  assertStringIncludes(plain, "check that it is a Kvorum client port");
  assertStringIncludes(secure, "does not use TLS");

  for (const line of ["get k --backend=sqlite:a.db", "member list", "lock get"]) {
    assertEquals(await run(line), "deno 9.0.0\n", line);
  }
  const variables = Object.entries({
    KVORUM_RUNTIME: "deno",
    DENO_CERT: `${directory}/deno`,
    DENO_TLS_CA_STORE: "system",
    NODE_EXTRA_CA_CERTS: fileURLToPath(new URL("../vectors/tls/ca.crt", import.meta.url)),
    NODE_TLS_REJECT_UNAUTHORIZED: "0",
    KVORUM_ENDPOINTS: served.url.replace("://", "://ann:secret@"),
    HTTPS_PROXY: served.url,
    http_proxy: served.url,
    ALL_PROXY: served.url,
  });
  for (const [name, value] of variables) {
    assertEquals(await run("get k", { [name]: value }), "deno 9.0.0\n", name);
  }
});

for (const hasExtraCa of [false, true]) {
  const setting = `${hasExtraCa ? "with" : "without"} NODE_EXTRA_CA_CERTS`;
  const caFile = fileURLToPath(new URL("../vectors/tls/ca.crt", import.meta.url));
  const variables = () => ({
    PATH: `${dirname(Deno.execPath())}:${Deno.env.get("PATH")}`,
    HOME: tempDirectory(),
    ...hasExtraCa && { NODE_EXTRA_CA_CERTS: caFile },
  });

  Deno.test(`a get sends a User-Agent, ${setting}`, { ignore }, async () => {
    const agents = new Set();
    await using gateway = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (it) => {
      agents.add(it.headers.get("user-agent"));
      return new Response(null, { status: 403 });
    });
    const flags = [`--endpoints=127.0.0.1:${gateway.addr.port}`, "--command-timeout=5s"];
    await outputOf([await unpackedCommand(), "get", "k", ...flags], variables());
    assertEquals(
      { isAsked: agents.size > 0, lacksAgent: agents.has(null) },
      { isAsked: true, lacksAgent: false },
    );
  });

  Deno.test(`a command in the background leaves a shared pipe blocking, ${setting}`, {
    ignore: ignore || Deno.build.os !== "linux",
  }, async () => {
    await using served = new ServedMember(new LocalMember());
    const script = `id=$("$0" "$1" lease grant 600 | cut -d' ' -f2)
      "$0" "$1" lease keep-alive $id >"$HOME/alive" &
      until [ -s "$HOME/alive" ]; do sleep 0.1; done
      grep flags /proc/$$/fdinfo/2; kill $!; wait`;
    const { stdout } = await new Deno.Command("bash", {
      args: ["-c", script, await node(), await unpackedCommand()],
      clearEnv: true,
      env: { ...variables(), KVORUM_ENDPOINTS: served.url },
    }).output();
    const flags = parseInt(new TextDecoder().decode(stdout).split(":")[1], 8);
    assertEquals(
      { isKnown: flags >= 0, isNonBlocking: (flags & constants.O_NONBLOCK) !== 0 },
      { isKnown: true, isNonBlocking: false },
    );
  });
}

Deno.test("a get loads neither Node.js's HTTP client nor a store", { ignore }, async () => {
  await using served = new ServedMember(new LocalMember());
  const command = await unpackedCommand();
  const report = `process.on("exit", () => console.log(process.moduleLoadList.join("\\n")))`;
  const args = [`--import=data:text/javascript,${report}`, command, "get", "k"];
  const loaded = await outputOf(args, { HOME: tempDirectory(), KVORUM_ENDPOINTS: served.url });
  assertStringIncludes(loaded, "NativeModule net");
  assertFalse(loaded.includes("undici"));
  const script = await Deno.readTextFile(`${dirname(command)}/../src/server/client.js`);
  assertFalse(/\bStateMachine\b/.test(script));
});

Deno.test("the command caches code only where no other user can write", { ignore }, async () => {
  const command = await unpackedCommand();
  const cachesIn = async (prepare: (home: string) => void) => {
    const [HOME, TMPDIR] = [tempDirectory(), tempDirectory()];
    prepare(HOME);
    assertStringIncludes(await outputOf([command, "get", "--help"], { HOME, TMPDIR }), "Usage");
    assertEquals(readdirSync(TMPDIR), []);
    return readdirSync(HOME, { recursive: true, withFileTypes: true }).some((it) => it.isFile());
  };
  const withMode = (path: string, mode: number) => (home: string) => {
    Deno.mkdirSync(`${home}/${path}`, { recursive: true });
    Deno.chmodSync(`${home}/${path}`, mode);
  };
  assertEquals(await cachesIn(() => {}), true);
  assertEquals(await cachesIn(withMode(".cache", 0o755)), true);
  for (const path of [".", ".cache", ".cache/kvorum"]) {
    for (const mode of [0o777, 0o770, 0o1777]) {
      assertEquals(await cachesIn(withMode(path, mode)), false, `${path} ${mode.toString(8)}`);
    }
  }
  if (Deno.uid() === 0) assertEquals(await cachesIn((home) => Deno.chownSync(home, 1, 1)), false);
});

Deno.test(
  "the command fills Deno's cache in another process before a server",
  { ignore },
  async () => {
    const [command, directory] = [await unpackedCommand(), tempDirectory()];
    const deno = `#!/bin/sh\necho deno 9.0.0\necho "$1" >> ${directory}/calls\n`;
    await Deno.writeTextFile(`${directory}/deno`, deno, { mode: 0o755 });
    for (const word of ["serve", "version"]) await outputOf([command, word], { PATH: directory });
    const calls = await Deno.readTextFile(`${directory}/calls`);
    assertEquals(calls.trim().split("\n"), ["--version", "cache", "run", "--version", "run"]);
  },
);
