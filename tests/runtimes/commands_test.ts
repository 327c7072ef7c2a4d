/** The commands that touch the operating system, on the runtime of `KVORUM_TEST_RUNTIME`. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { freePortBlock, freePorts } from "../support/free_ports.ts";
import { kvorumOutput, runKvorum } from "../support/kvorum_command.ts";
import { KVORUM, LocalCluster, ServerProcess } from "../support/local_cluster.ts";
import { lacks, programPath } from "../support/programs.ts";
import { kvorumCommand, SERVER_RUNTIME } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { withTypedPassword } from "../support/typed_password.ts";
import { until } from "../support/until.ts";

const COMMAND = await kvorumCommand(SERVER_RUNTIME);
/** The command for a shell script. */
const QUOTED = COMMAND.map((word) => `'${word}'`).join(" ");
const TITLE = { deno: "Deno", node: "Node.js", bun: "Bun" }[SERVER_RUNTIME];

function kvorum(...args: string[]): Promise<string> {
  return kvorumOutput(SERVER_RUNTIME, ...args);
}

async function startMember(...flags: string[]) {
  const cluster = new LocalCluster(1, flags);
  await cluster.start();
  const [member] = cluster.members;
  const endpoint = `--endpoints=${member.clientUrl}`;
  return { member, endpoint, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

async function shell(script: string): Promise<string> {
  const { stdout, stderr } = await new Deno.Command("sh", { args: ["-c", script] }).output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

Deno.test("the version, the log and the metrics name the runtime", async () => {
  assertMatch(await kvorum("version"), new RegExp(`^kvorum \\S+\nRuntime: ${TITLE} \\d`));
  await using server = await startMember("--storage=memory");
  assertStringIncludes(await server.member.line("starting a Kvorum"), `"runtime":"${TITLE} `);
  const metrics = await (await fetch(`${server.member.clientUrl}/metrics`)).text();
  assertStringIncludes(metrics, `runtime="${SERVER_RUNTIME}"`);
  assertEquals((await server.member.end("SIGTERM")).code, 0);
  for (const line of server.member.lines) JSON.parse(line);
});

Deno.test("commands read and write pipes completely, and pass on a program's exit code", async () => {
  await using server = await startMember("--storage=memory");
  const command = `${QUOTED} ${server.endpoint}`;
  assertEquals(await shell(`head -c 900000 /dev/zero | ${command} put big`), "OK\n");
  // The reader starts late, so the pipe fills up.
  const counted = await shell(`${command} get big 2>&1 | (sleep 1; wc -c)`);
  assertEquals(Number(counted), "big\n".length + 900_001);
  assertEquals(await shell(`${command} get big | head -c 3`), "big");
  if (Deno.build.os === "linux") {
    assertMatch(
      await shell(`${command} get big > /dev/full`),
      /^kvorum: Cannot write to standard output: .*no space.*\n$/i,
    );
    // The command warns that it creates the store, and the warning cannot be written.
    const creating = `${command} lock --backend sqlite:${tempDirectory()}/db job -- echo ran`;
    assertEquals(await shell(`${creating} 2> /dev/full`), "ran\n");
  }
  assertEquals(await shell(`${command} lock job -- sh -c 'echo ran; exit 7'; echo $?`), "ran\n7\n");
  assertStringIncludes(await shell(`${command} lock job -- /nowhere`), "Cannot run /nowhere");
  assertStringIncludes(await shell(`${command} lock job -- /dev/null/x`), "Cannot run /dev/null/x");
});

Deno.test("a password is typed without echo", { ignore: lacks("script") }, async () => {
  await using server = await startMember("--storage=memory");
  for (const line of ["user add root:secret-word", "user grant-role root root", "auth enable"]) {
    await kvorum(...line.split(" "), server.endpoint);
  }
  const command = `${QUOTED} ${server.endpoint} --user root`;
  // The first prompts on standard input, the second on the controlling terminal.
  for (const line of [`${command} put a 1`, `echo 1 | ${command} put a`]) {
    assertEquals(await withTypedPassword(line, "secret-word"), "Password: \nOK\n");
  }
});

Deno.test("kv import and kv export keep the bytes of every value", async () => {
  await using server = await startMember("--storage=memory");
  const directory = tempDirectory();
  {
    using kv = await Deno.openKv(`${directory}/from`);
    await kv.atomic().set(["old"], "text").set(["count"], new Deno.KvU64(7n))
      .set(["empty"], new Uint8Array()).commit();
    for (let i = 0; i < 60; i++) await kv.set(["long", "k".repeat(1_900), i], i);
  }
  const rowsOf = (name: string) => {
    using database = new DatabaseSync(`${directory}/${name}`);
    // Format 15 is what Node.js writes and reads; a newer Deno would encode the value as 16.
    if (name === "from") database.exec("UPDATE kv SET v = x'ff0f22026869' WHERE v LIKE '%text'");
    return database.prepare("SELECT hex(k), hex(v), v_encoding FROM kv ORDER BY k").all();
  };
  const rows = rowsOf("from");
  await kvorum("kv", "create", "shop", server.endpoint);
  await kvorum("kv", "import", "shop", `${directory}/from`, server.endpoint);
  await kvorum("kv", "export", "shop", `${directory}/to`, server.endpoint);
  assertEquals(rowsOf("to"), rows);
  using copy = await Deno.openKv(`${directory}/to`);
  assertEquals((await copy.get(["old"])).value, "hi");
  assert((await copy.atomic().sum(["count"], 1n).commit()).ok);
  assertEquals((await copy.get(["count"])).value, new Deno.KvU64(8n));
  const args = ["kv", "import", "shop", `${directory}/none`, server.endpoint];
  assertStringIncludes((await runKvorum(SERVER_RUNTIME, args)).stderr, "does not exist");
});

Deno.test("serve --backend sqlite: keeps a write across a restart", async () => {
  const url = `http://127.0.0.1:${freePorts(1)[0]}`;
  const flags = [`--backend=sqlite:${tempDirectory()}/store`, `--listen-client-urls=${url}`];
  const instance = new ServerProcess("instance", url, flags);
  for (const [line, expected] of [["put a 1", "OK\n"], ["get a", "a\n1\n"]]) {
    instance.start();
    try {
      await instance.line("serving client traffic", instance.lines.length);
      assertEquals(await kvorum(...line.split(" "), `--endpoints=${url}`), expected);
    } finally {
      await instance.end("SIGTERM");
    }
  }
});

Deno.test("members reach each other over private Unix sockets", async () => {
  const directory = tempDirectory();
  const peerUrl = (name: string) => `unix://${directory}/${name}:1`;
  const members = freePorts(2).map((port, i) => {
    const name = `n${i}`;
    const url = `http://127.0.0.1:${port}`;
    return new ServerProcess(name, url, [
      `--name=${name}`,
      "--storage=memory",
      `--listen-client-urls=${url}`,
      `--listen-peer-urls=${peerUrl(name)}`,
      `--initial-advertise-peer-urls=${peerUrl(name)}`,
      `--initial-cluster=n0=${peerUrl("n0")},n1=${peerUrl("n1")}`,
    ]);
  });
  for (const member of members) member.start();
  try {
    await Promise.all(members.map((member) => member.line("ready to serve")));
    assertEquals(Deno.statSync(`${directory}/n0:1`).mode! & 0o777, 0o600);
    assertEquals(await kvorum("put", "a", "1", `--endpoints=${members[1].clientUrl}`), "OK\n");
  } finally {
    await Promise.all(members.map((member) => member.isRunning && member.end("SIGKILL")));
  }
});

Deno.test("kvorum start serves behind a gateway, and its members end with it", async () => {
  const port = freePortBlock([0, 1, 5]);
  const spawn = (...args: string[]) =>
    new Deno.Command(COMMAND[0], {
      args: [...COMMAND.slice(1), ...args],
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn();
  const isHealthy = (port: number) =>
    fetch(`http://127.0.0.1:${port}/health`)
      .then(async (response) => (await response.json()).health === "true", () => false);
  const isListening = (port: number) =>
    Deno.connect({ hostname: "127.0.0.1", port })
      .then((connection) => (connection.close(), true), () => false);
  await using start = spawn("start", "--members=1", `--port=${port}`, `--data=${tempDirectory()}`);
  const addresses = [`--listen-addr=127.0.0.1:${port + 5}`, `--endpoints=127.0.0.1:${port}`];
  await using gateway = spawn("gateway", "start", ...addresses);
  await until(() => isHealthy(port + 5));
  gateway.kill("SIGTERM");
  assertEquals((await gateway.status).code, 0);
  start.kill("SIGKILL");
  // The client port closes first, while the member may still write to its data directory.
  for (const each of [port, port + 1]) await until(async () => !await isListening(each));
});

Deno.test("a member reports its readiness to systemd", {
  ignore: lacks("python", "systemd-notify"),
}, async () => {
  const path = `${tempDirectory()}/notify`;
  const script = `import os, socket, sys
manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
manager.bind(sys.argv[1])
os.write(1, b"bound")
os.write(1, manager.recv(100))`;
  await using manager = new Deno.Command(programPath("python"), {
    args: ["-c", script, path],
    stdout: "piped",
  })
    .spawn();
  const output = manager.stdout.pipeThrough(new TextDecoderStream()).getReader();
  await output.read();
  // Without this flag Deno has no datagram sockets.
  const program = SERVER_RUNTIME === "deno" ? KVORUM.toSpliced(2, 0, "--unstable-net") : KVORUM;
  await using cluster = new LocalCluster(
    1,
    ["--storage=memory"],
    ["env", `NOTIFY_SOCKET=${path}`, ...program],
  );
  await cluster.start();
  assertStringIncludes((await output.read()).value!, "READY=1");
  await output.cancel();
});
