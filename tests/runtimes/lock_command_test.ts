/** `kvorum lock` and the processes of its program, on the runtime of `KVORUM_TEST_RUNTIME`. */
import {
  assert,
  assertEquals,
  assertFalse,
  assertRejects,
  assertStringIncludes,
  fail,
} from "@std/assert";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { connect, lock } from "../../src/client/mod.ts";
import { ProcessTree } from "../../src/server/cli/programs/process_tree.ts";
import { StartedProgram } from "../../src/server/runtime/started_program.ts";
import { Watchdog } from "../../src/server/cli/programs/watchdog.ts";
import { listFromPs, listProcesses } from "../../src/server/runtime/process_table.ts";
import { LocalMember } from "../support/local_member.ts";
import { lacks } from "../support/programs.ts";
import { ServedMember } from "../support/served_member.ts";
import { kvorumCommand, SERVER_RUNTIME } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { TcpProxy } from "../support/tcp_proxy.ts";
import { LocalCluster } from "../support/local_cluster.ts";

const COMMAND = await kvorumCommand(SERVER_RUNTIME);
/** The command's ID, in a program's script. Node.js and Bun put a shell between the two. */
const COMMAND_PID = SERVER_RUNTIME !== "deno" && Deno.build.os === "linux"
  ? "$(cut -d ' ' -f 4 /proc/$PPID/stat)"
  : "$PPID";

/** Records its signals in `$1.signals`, and exits only once the file `finish` exists. */
const TOOL = `
trap 'echo TERM >> $1.signals' TERM
trap 'echo INT >> $1.signals' INT
echo $$ > $1.tmp; mv $1.tmp $1.pid
while [ ! -e finish ] && [ -e tool.sh ]; do sleep 0.1; done
`;

/** A tool that is no shell. It records its signals, and runs until the file `finish` exists. */
const NODE_TOOL = `
const fs = require("fs");
for (const name of ["INT", "TERM", "HUP", "QUIT"]) {
  process.on("SIG" + name, () => fs.appendFileSync("node.signals", name + "\\n"));
}
require("child_process").spawn("sh", ["tool.sh", "helper"], { stdio: "ignore" });
`;

async function isRunning(pid: number) {
  return (await listProcesses("none")).some((entry) => entry.pid === pid);
}

/** Waits until a process has reaped another child. Ref: `cminflt` in proc_pid_stat(5). */
async function untilChildExits(pid: number): Promise<void> {
  const childFaults = () => Deno.readTextFileSync(`/proc/${pid}/stat`).split(") ")[1].split(" ")[8];
  const before = childFaults();
  await until(() => childFaults() !== before);
}

/** Runs a script under the lock `job`, in a process group of its own or on a pseudo-terminal. */
function startJob(
  script: string,
  { hasTerminal = false, flags = [] as string[], env = {}, serverUrl = "" } = {},
) {
  const served = new ServedMember(new LocalMember());
  const link = new TcpProxy(Number(new URL(serverUrl || served.url).port));
  const client = connect(serverUrl || served.url);
  const cwd = tempDirectory();
  Deno.writeTextFileSync(`${cwd}/tool.sh`, TOOL);
  Deno.writeTextFileSync(`${cwd}/tool.cjs`, NODE_TOOL);
  Deno.writeTextFileSync(`${cwd}/job.sh`, script);
  const line = [...COMMAND, "lock", `--endpoints=${link.url}`, ...flags, "job", "sh", "job.sh"];
  const [file, ...args] = hasTerminal
    ? ["script", "-qec", `exec ${line.map((word) => `'${word}'`).join(" ")}`, "/dev/null"]
    : line;
  const child = spawn(file, args, { cwd, detached: true, env: { ...Deno.env.toObject(), ...env } });
  const read = (name: string) =>
    existsSync(`${cwd}/${name}`) ? Deno.readTextFileSync(`${cwd}/${name}`) : "";
  let stopped: Promise<void> | undefined;
  const job = {
    client,
    link,
    read,
    pid: child.pid!,
    output: "",
    code: new Promise((resolve) => child.on("exit", (code, signal) => resolve(code ?? signal))),
    type: (keys: string) => child.stdin.write(keys),
    finish: () => Deno.writeTextFileSync(`${cwd}/finish`, ""),
    stopServer: () => stopped ??= served[Symbol.asyncDispose](),
    holder: async () => (await client.range({ prefix: "job/" })).kvs[0] ?? null,
    async pidOf(tool: string) {
      await until(() => read(`${tool}.pid`) !== "");
      return Number(read(`${tool}.pid`));
    },
    /** Waits until a tool has recorded a signal, and returns all that it has recorded. */
    async signalsOf(tool: string) {
      await until(() => read(`${tool}.signals`) !== "");
      return read(`${tool}.signals`);
    },
    /** Waits until the command has noticed processes that outlast its signal. */
    untilWaiting: () =>
      until(() => {
        assertEquals(child.exitCode, null, job.output);
        return job.output.includes("Waiting for the program to stop");
      }),
    async [Symbol.asyncDispose]() {
      job.finish();
      child.stdin.destroy();
      await closed;
      await client.close();
      await link[Symbol.asyncDispose]();
      await job.stopServer();
    },
  };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (it) => job.output += it);
  const closed = new Promise((resolve) => child.on("close", resolve));
  return job;
}

Deno.test("a cancelled lock is held until all processes of its program have exited", async () => {
  await Promise.all(["command", "group"].map(async (target) => {
    await using job = startJob(`
      (sh tool.sh orphan &)
      env -i sh tool.sh bare &
      sh tool.sh child
      echo continued
    `);
    // Only its ancestry shows that the second belongs to the program.
    const tools = target === "command" ? ["orphan", "bare", "child"] : ["orphan", "child"];
    for (const tool of tools) await job.pidOf(tool);
    // After its first process listing, the command can tell whether a signal went to its whole
    // group.
    await untilChildExits(job.pid);
    Deno.kill(target === "command" ? job.pid : -job.pid, "SIGTERM");
    await job.untilWaiting();
    assert(await job.holder() !== null);
    for (const tool of tools) assertEquals(await job.signalsOf(tool), "TERM\n", tool);
    job.finish();
    assertEquals(await job.code, 143);
    assertEquals(await job.holder(), null);
    assertFalse(job.output.includes("continued"));
  }));
});

Deno.test("a cancelled lock signals a tool once, and not its helper processes", async () => {
  const cases = [
    ["exec node tool.cjs", "TERM", "command"],
    ["node tool.cjs; echo continued", "TERM", "command"],
    ["trap 'kill $!; wait' TERM; node tool.cjs & wait", "TERM", "command"],
    ["exec node tool.cjs", "TERM", "group"],
    ["exec node tool.cjs", "INT", "group"],
    ["exec bash -c 'node tool.cjs; echo continued'", "INT", "group"],
  ];
  await Promise.all(cases.map(async ([script, name, target]) => {
    await using job = startJob(script);
    await job.pidOf("helper");
    await untilChildExits(job.pid);
    Deno.kill(target === "command" ? job.pid : -job.pid, `SIG${name}`);
    await job.untilWaiting();
    await job.signalsOf("node");
    assert(await job.holder() !== null);
    job.finish();
    assertEquals(await job.code === "SIGINT", name === "INT", script);
    assertEquals(job.read("node.signals"), `${name}\n`, script);
    assertEquals(job.read("helper.signals"), target === "command" ? "" : `${name}\n`, script);
    assertFalse(job.output.includes("continued"));
    assertEquals(await job.holder(), null);
  }));
});

Deno.test("a lock's program does not outlive the command after SIGHUP, SIGQUIT or SIGKILL", async () => {
  await using job = startJob("exec node tool.cjs");
  const helper = await job.pidOf("helper");
  for (const name of ["HUP", "QUIT"]) {
    Deno.kill(job.pid, `SIG${name}`);
    await until(() => job.read("node.signals").includes(name));
  }
  Deno.kill(job.pid, "SIGTERM");
  await job.untilWaiting();
  Deno.kill(job.pid, "SIGKILL");
  await until(async () => !await isRunning(helper));
});

Deno.test("a signal to a lock's group stops a tool in another session, but no daemon", {
  ignore: lacks("setsid"),
}, async () => {
  await using job = startJob(`
    (setsid sh tool.sh daemon > /dev/null 2>&1 &)
    setsid sh tool.sh child &
    sh tool.sh last; true
  `);
  for (const tool of ["daemon", "child", "last"]) await job.pidOf(tool);
  // The command knows the tool only from a listing. The first may have begun before the tool did,
  // and the third starts once the second is applied.
  for (let i = 0; i < 3; i++) await untilChildExits(job.pid);
  Deno.kill(-job.pid, "SIGTERM");
  await job.untilWaiting();
  assertEquals([await job.signalsOf("child"), job.read("daemon.signals")], ["TERM\n", ""]);
  job.finish();
  assertEquals(await job.code, 143);
});

Deno.test("ProcessTree finds a process whose parent starts it and exits during a listing", async () => {
  for (let round = 0; round < 10; round++) {
    const id = crypto.randomUUID();
    const script = "exec 3<&0; sleep 0.05; (read line <&3) &";
    await using child = new Deno.Command("sh", {
      args: ["-c", script],
      env: { MARK: id },
      stdin: "piped",
    }).spawn();
    const root = new StartedProgram(child.pid, child.status);
    const tree = new ProcessTree(root, `MARK=${id}`, AbortSignal.abort());
    try {
      while (!root.ended.aborted) {
        await tree.refresh();
        assert(tree.pids.length > 0);
      }
    } finally {
      await child.stdin.close();
    }
  }
});

Deno.test("a lost lock, or the death of a script, stops the script's children", async () => {
  await Promise.all(["lost", "killed"].map(async (cause) => {
    const script = "trap : TERM; echo $$ > job.pid; sh tool.sh child; true";
    await using job = startJob(script, { flags: ["--ttl=36"] });
    await job.pidOf("child");
    if (cause === "lost") await job.client.leases.revoke((await job.holder())!.lease!);
    else Deno.kill(await job.pidOf("job"), "SIGKILL");
    assertEquals(await job.signalsOf("child"), "TERM\n");
    // Without the lock, the command kills the tool. With it, the command waits.
    if (cause === "killed") await job.untilWaiting().then(job.finish);
    assertEquals(await job.code, cause === "lost" ? 1 : 137);
  }));
});

Deno.test("a program that survives SIGTERM has ended when the next holder starts", async () => {
  // A `LocalMember` never expires a lease, so this needs a real server.
  await using cluster = new LocalCluster(1);
  await cluster.start();
  await using job = startJob("trap : TERM; sh tool.sh child; true", {
    serverUrl: cluster.members[0].clientUrl,
    flags: ["--ttl=15", "--command-timeout=3s"],
  });
  const pid = await job.pidOf("child");
  job.link.passesRequests = false;
  assertFalse(await lock(job.client, "job", () => isRunning(pid)));
  assertEquals(await job.code, 1);
});

Deno.test("SIGKILL to a lock's group kills a new tool in another group, but no daemon", {
  ignore: lacks("setsid"),
}, async () => {
  await using job = startJob(`
    (setsid sh tool.sh daemon > /dev/null 2>&1 &)
    read line
    timeout 1h sh tool.sh child; true
  `);
  const daemon = await job.pidOf("daemon");
  // The first listing may be older than the daemon's session.
  // The third starts once the watchdog has the second.
  for (let i = 0; i < 3; i++) await untilChildExits(job.pid);
  job.type("\n");
  const child = await job.pidOf("child");
  Deno.kill(-job.pid, "SIGKILL");
  await until(async () => !await isRunning(child));
  assert(await isRunning(daemon));
});

Deno.test("SIGKILL to a lock kills the whole group that one of its tools leads", {
  ignore: lacks("setsid"),
}, async () => {
  // Neither its ancestry nor its environment shows that the orphan belongs to the program.
  await using job = startJob(
    "setsid sh -c '(env -i sh tool.sh orphan &); exec sh tool.sh leader'; true",
  );
  const orphan = await job.pidOf("orphan");
  // The first listing may be older than the leader. The third starts once the watchdog has the
  // second.
  for (let i = 0; i < 3; i++) await untilChildExits(job.pid);
  Deno.kill(job.pid, "SIGKILL");
  await until(async () => !await isRunning(orphan));
});

Deno.test("SIGKILL to a lock kills a new process of a lock inside it", async () => {
  await using inner = new ServedMember(new LocalMember());
  const line = [...COMMAND, "lock", `--endpoints=${inner.url}`, "inner"].map((it) => `'${it}'`);
  // The orphan descends from neither command, and the outer one lists the inner one's watchdog.
  await using job = startJob(
    `${line.join(" ")} -- sh -c '(sh tool.sh orphan &); sh tool.sh child'`,
  );
  const orphan = await job.pidOf("orphan");
  for (let i = 0; i < 2; i++) await untilChildExits(job.pid);
  Deno.kill(job.pid, "SIGKILL");
  await until(async () => !await isRunning(orphan));
});

Deno.test("a lock's program that runs under nohup keeps the lock after a hang-up", async () => {
  await using job = startJob("exec nohup sh tool.sh child");
  const pid = await job.pidOf("child");
  Deno.kill(-job.pid, "SIGHUP");
  for (let i = 0; i < 2; i++) await untilChildExits(job.pid);
  assert(await isRunning(pid) && await job.holder() !== null);
  job.finish();
  assertEquals(await job.code, 0);
});

Deno.test("a lock forwards a signal that arrives as its program starts", async () => {
  await Promise.all(["HUP", "QUIT"].map(async (name) => {
    await using job = startJob(`
      trap 'exit 7' ${name}
      kill -${name} ${COMMAND_PID}
      while [ ! -e finish ]; do sleep 0.1; done
    `);
    assertEquals(await job.code, 7, name);
    assertEquals(await job.holder(), null);
  }));
});

Deno.test("a signal to a lock's group stops a program that is just starting", async () => {
  // The command runs `cat` to observe such signals, so this one is the earliest that it can see.
  const bin = tempDirectory();
  Deno.writeTextFileSync(`${bin}/cat`, "#!/bin/sh\nkill -TERM 0\n", { mode: 0o755 });
  await using job = startJob("while [ ! -e finish ] && [ -e job.sh ]; do sleep 0.1; done", {
    env: { PATH: `${bin}:${Deno.env.get("PATH")}` },
  });
  assertEquals(await job.code, 143);
  assertEquals(await job.holder(), null);
});

Deno.test("a lock is held until its program exits, even if cat cannot start", async () => {
  const bin = tempDirectory();
  Deno.symlinkSync("/bin/sh", `${bin}/sh`);
  // Node.js throws ENOTDIR from `spawn` if the search ends at a file.
  await using job = startJob(`PATH='${Deno.env.get("PATH")}' sh tool.sh child; exit 7`, {
    env: { PATH: `${bin}:${bin}/sh` },
  });
  await job.pidOf("child");
  assert(await job.holder() !== null);
  job.finish();
  assertEquals(await job.code, 7);
});

Deno.test("a lock's program gets the caller's proxy exceptions", async () => {
  const env = { no_proxy: "*", NO_PROXY: "" };
  await using job = startJob('echo "$no_proxy|$NO_PROXY" > seen', { env });
  assertEquals([await job.code, job.read("seen")], [0, "*|\n"]);
});

Deno.test("a second interrupt kills the processes of a lock's program", async () => {
  await using job = startJob("sh tool.sh child; true");
  const pid = await job.pidOf("child");
  Deno.kill(job.pid, "SIGTERM");
  await job.untilWaiting();
  Deno.kill(job.pid, "SIGTERM");
  assertEquals(await job.code, 1);
  await until(async () => !await isRunning(pid));
});

Deno.test("a program that succeeds may leave a background process", async () => {
  await using job = startJob("sh tool.sh server > /dev/null 2>&1 &");
  assertEquals(await job.code, 0);
  assertEquals(await job.holder(), null);
  assert(await isRunning(await job.pidOf("server")));
  assertEquals(job.read("server.signals"), "");
});

Deno.test("a failed release fails the command, which prints its program's exit code", async () => {
  await Promise.all([0, 7].map(async (code) => {
    await using job = startJob(`sh tool.sh child; exit ${code}`, {
      flags: ["--command-timeout=10s"],
    });
    await job.pidOf("child");
    await job.stopServer();
    job.finish();
    assertEquals(await job.code, 1);
    await until(() => job.output.includes("kvorum: Cannot release job"));
    await until(() => job.output.includes(`code ${code}`));
  }));
});

Deno.test("a lock's program reads the terminal, and its children get Ctrl-C once", {
  ignore: lacks("script"),
}, async () => {
  await using job = startJob(
    `read first; read second < /dev/tty; echo "got $first $second"
    echo ${COMMAND_PID} > command.pid
    sh tool.sh background &
    sh tool.sh foreground; true`,
    { hasTerminal: true },
  );
  job.type("one\rtwo\r");
  for (const tool of ["background", "foreground"]) await job.pidOf(tool);
  await untilChildExits(await job.pidOf("command"));
  job.type("\x03");
  await job.untilWaiting();
  assertStringIncludes(job.output, "got one two");
  assertEquals(await job.signalsOf("foreground"), "INT\n");
  // A script's background job ignores SIGINT.
  assertEquals(await job.signalsOf("background"), "TERM\n");
  assert(await job.holder() !== null);
  job.finish();
  await job.code;
  assertEquals(await job.holder(), null);
});

Deno.test("ps finds a process by its environment, as /proc does", {
  ignore: lacks("ps"),
}, async () => {
  const id = crypto.randomUUID();
  await using child = new Deno.Command("sleep", { args: ["600"], env: { MARK: id } }).spawn();
  const marked = async (list: typeof listProcesses) =>
    (await list(`MARK=${id}`)).filter(({ isMarked }) => isMarked)
      .map(({ pid, parent, group }) => [pid, parent, group]);
  await until(async () => (await marked(listProcesses)).length > 0);
  const expected = await marked(listProcesses);
  assertEquals(expected.map(([pid, parent]) => [pid, parent]), [[child.pid, Deno.pid]]);
  assertEquals(await marked(listFromPs), expected);
});

Deno.test("Watchdog is not ready until its shell has read the session", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  // The watchdog can be ready before it is stopped, and such a round proves nothing.
  for (let round = 0; round < 20; round++) {
    await using guard = new Watchdog(crypto.randomUUID(), { printError: fail });
    const children = Deno.readTextFileSync("/proc/thread-self/children");
    const watchdog = Number(children.trim().split(" ").at(-1));
    assert(watchdog > 0);
    Deno.kill(watchdog, "SIGSTOP");
    const output = guard.waitUntilReady().then(() => Deno.readLinkSync(`/proc/${watchdog}/fd/1`));
    await new Promise((resolve) => setTimeout(resolve));
    Deno.kill(watchdog, "SIGCONT");
    assertEquals(await output, "/dev/null");
  }
});

Deno.test("Watchdog reports a shell that does not become ready", async () => {
  await using watchdog = new Watchdog(crypto.randomUUID(), { printError: fail });
  await assertRejects(() => watchdog.waitUntilReady(0), Error, "did not start within 0 ms");
});

Deno.test("a lock reports a program that a real-time signal has killed", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  await using job = startJob("kill -40 $$");
  assertEquals(await job.code, 128 + 40);
  assertEquals(await job.holder(), null);
});

/** Runs a program under a lock until it has ended. */
async function underLock(program: string[], env: Record<string, string> = {}) {
  await using served = new ServedMember(new LocalMember());
  const [file, ...args] = [
    ...COMMAND,
    "lock",
    `--endpoints=${served.url}`,
    "job",
    "--",
    ...program,
  ];
  const { code, stdout, stderr } = await new Deno.Command(file, { args, env }).output();
  const [output, errors] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  return { code, output, errors };
}

Deno.test("a lock passes on every variable unchanged, and shows none on a command line", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const env = {
    "odd.name": "hunter2 'a' ${b}\n",
    "IFS": "x",
    "SHLVL": "7",
    "PWD": "/gone",
    "E": "",
  };
  const { output } = await underLock(["cat", "/proc/self/environ"], env);
  const variables = output.split("\0");
  for (const pair of Object.entries(env)) assert(variables.includes(pair.join("=")), pair[0]);
  assertEquals(variables.filter((variable) => /^KVORUM_(\d|START)/.test(variable)), []);
  const parent = await underLock(["sh", "-c", "cat /proc/$PPID/cmdline"], env);
  assert(parent.output !== "" && !parent.output.includes("hunter2"));
});

Deno.test("a lock adds nothing to its program's errors, and reports a missing program", async () => {
  const killed = await underLock(["sh", "-c", "echo failed >&2; kill -KILL $$"]);
  assertEquals(killed, { code: 137, output: "", errors: "failed\n" });
  const missing = await underLock(["kvorum-missing-program"]);
  assertEquals([missing.code, missing.errors.includes("Cannot run")], [1, true]);
});

Deno.test("a lock leaves the background processes of a program that exits with 137", async () => {
  const { code, output } = await underLock([
    "sh",
    "-c",
    "sleep 600 >/dev/null 2>&1 & echo $!; exit 137",
  ]);
  assertEquals(code, 137);
  // It throws if the process has been stopped.
  Deno.kill(Number(output), "SIGKILL");
});

Deno.test("a lock passes Deno its arguments unchanged", async () => {
  await using served = new ServedMember(new LocalMember());
  const cwd = tempDirectory();
  Deno.writeTextFileSync(
    `${cwd}/job.ts`,
    'console.log(...["net", "write"].map((name) => Deno.permissions.querySync({ name }).state));',
  );
  const deno = [Deno.execPath(), "--allow-net", "job.ts"];
  for (const program of [deno, ["env", ...deno], ["sh", "-c", `"${deno.join('" "')}"`]]) {
    const [file, ...args] = [...COMMAND, "lock", `--endpoints=${served.url}`, "job", "--"];
    const { stdout } = await new Deno.Command(file, { args: [...args, ...program], cwd }).output();
    assertEquals(new TextDecoder().decode(stdout), "granted prompt\n", program[0]);
  }
});

Deno.test("ProcessTree suspends and resumes processes that it had not listed", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const args = ["-c", "sh -c 'echo started; read line'; true"];
  await using child = new Deno.Command("sh", { args, stdin: "piped", stdout: "piped" }).spawn();
  for await (const _started of child.stdout) break;
  const root = new StartedProgram(child.pid, child.status);
  const tree = new ProcessTree(root, crypto.randomUUID(), root.ended);
  try {
    tree.suspend();
    await tree.refresh();
    assertEquals(tree.pids.length, 2);
    const isStopped = (pid) => Deno.readTextFileSync(`/proc/${pid}/stat`).includes(") T ");
    await until(() => tree.pids.every(isStopped));
  } finally {
    tree.resume();
    await child.stdin.close();
  }
  assertEquals((await root.exited).code, 0);
});
