#!/usr/bin/env node
/**
 * The `kvorum` command of the npm packages, bundled as `bin/kvorum.js`. It runs the program on the
 * runtime that `chooseRuntime` finds. A command that only calls a server stays on Node.js, because
 * Deno would take longer to start.
 *
 * Every command waits for what this file imports. It must also load on an older Node.js, to name
 * the minimum version there.
 */
import { spawnSync } from "node:child_process";
import { fstatSync, readFileSync, statSync } from "node:fs";
import { cpus } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { CommandError } from "../../base/command_error.ts";
import { configPath, configVariables, CONTENT_BYTES_MAX } from "../flags/config_source.ts";
import { FILE_BYTES_MAX } from "../flags/bounded_file.ts";
import { ADDED_VARIABLE, RUNTIME_FLAGS } from "../runtime/launcher_contract.ts";
import { RUNTIME, runtimeProblem } from "../runtime/runtime.ts";
import { attempt } from "./attempt.ts";
import { chooseRuntime } from "./choose_runtime.ts";
import { cacheCompiledCode } from "./compile_cache.ts";
import { runAsChild } from "./run_as_child.ts";

const SCRIPT = new URL("../src/server/confined.js", import.meta.url);
const CLIENT_SCRIPT = new URL("client.js", SCRIPT);
/** The names of the commands in that script, from src/server/cli/client_commands.ts. */
const CLIENT_COMMANDS = new URL("client_commands.json", SCRIPT);
/** Variables for certificates and proxies, which Node.js and Deno read differently. */
const NETWORK_VARIABLE =
  /^(DENO_(CERT|TLS_CA_STORE)|NODE_(EXTRA_CA_CERTS|TLS_REJECT_UNAUTHORIZED)|(HTTPS?|ALL)_PROXY)$/i;
/** A URL with a user, whom only Deno presents to a proxy. */
const URL_WITH_USER = /:\/\/[^/]*@/;
/** Leaves threads for the disk while the names of all peers of a large cluster hang. */
const BUN_THREADS_MIN = 16;

/**
 * Importing `node:process` makes Node.js's pipes non-blocking, also for the programs that share
 * them. Those would then lose output, and so would Deno.
 */
function restoreBlockingPipes(): void {
  for (const stream of [process.stdin, process.stdout, process.stderr]) {
    Reflect.get(stream, "_handle")?.setBlocking?.(true);
  }
}

/** Whether this process can run the command from {@linkcode CLIENT_SCRIPT}. */
function runsClient(): boolean {
  const { argv, env } = process;
  if (RUNTIME !== "node") return false;
  const needsDeno = Object.keys(env).some((name) => NETWORK_VARIABLE.test(name) && env[name]) ||
    [...argv, env.KVORUM_ENDPOINTS, env.ETCDCTL_ENDPOINTS].some((it) =>
      URL_WITH_USER.test(it ?? "")
    );
  const staysOnNode = env.KVORUM_RUNTIME ? env.KVORUM_RUNTIME === "node" : !needsDeno;
  if (!staysOnNode || argv.some((arg) => /^--?backend/.test(arg))) return false;
  const command = argv.slice(2).find((arg) => !/^--?[a-z][^=]*=/.test(arg));
  return attempt(() => JSON.parse(readFileSync(CLIENT_COMMANDS, "utf8")))?.includes(command);
}

/**
 * Has a short-lived Deno parse the program into its cache. A server that did so itself would keep
 * the parser's 80 MB. If this fails, the server meets the same problem and reports it.
 */
function fillDenoCache(path: string): void {
  const args = ["cache", "--quiet", "--no-config", "--no-lock", fileURLToPath(SCRIPT)];
  spawnSync(path, args, { stdio: "ignore", timeout: 30_000 });
}

function startsMember(): boolean {
  const [command, ...flags] = process.argv.slice(2);
  return command === "serve" && !flags.some((flag) => /^(--help|-h)$/.test(flag));
}

/** The descriptors above 2 that arguments name, as a shell's `>(gzip)` does. */
function namedDescriptors(): number[] {
  const inodeOf = (descriptor: number) => attempt(() => fstatSync(descriptor).ino);
  // A pipe with both ends here, numbered in sequence, is this runtime's and not the shell's.
  const isOwnPipe = (descriptor: number) =>
    [descriptor - 1, descriptor + 1].some((it) => it > 2 && inodeOf(it) === inodeOf(descriptor));
  return process.argv.slice(2)
    .map((arg) => Number(/(?:^|=)\/(?:dev|proc\/self)\/fd\/(\d{1,4})$/.exec(arg)?.[1]))
    .filter((descriptor) =>
      descriptor > 2 && inodeOf(descriptor) !== null && !isOwnPipe(descriptor)
    );
}

/** Reads a configuration file that is a descriptor, which Deno's sandbox could not open. */
function passConfigFile(startsProcess: boolean): void {
  const args = process.argv.slice(2);
  const environment = (name: string) => process.env[name];
  // A terminal or a socket is left to the program.
  const stats = attempt(() => statSync(configPath(args, environment)));
  if (stats !== null && !stats.isFile() && !stats.isFIFO()) return;
  const bytesMax = startsProcess ? CONTENT_BYTES_MAX : FILE_BYTES_MAX;
  Object.assign(process.env, configVariables(args, environment, bytesMax));
}

/**
 * Bun looks up host names on the threads that write a member's data, and has one per core. It reads
 * this variable only as it starts. Returns whether it was set here.
 */
function addBunThreads(): boolean {
  if (process.env.UV_THREADPOOL_SIZE) return false;
  process.env.UV_THREADPOOL_SIZE = String(Math.max(BUN_THREADS_MIN, cpus().length));
  return true;
}

/** Runs the whole program on the chosen runtime. */
async function launch(): Promise<void> {
  // Deno would otherwise ask its own servers for a newer release.
  if (!process.env.DENO_NO_UPDATE_CHECK) {
    process.env.DENO_NO_UPDATE_CHECK = "1";
    process.env[ADDED_VARIABLE] = "DENO_NO_UPDATE_CHECK";
  }
  const { name, path } = chooseRuntime();
  const isOwnRuntime = name === RUNTIME;
  const args = [...RUNTIME_FLAGS[name], fileURLToPath(SCRIPT), ...process.argv.slice(2)];
  // Replacing this process lets every signal reach the program. On its own runtime, only a server
  // gains: on Node.js from the flags, and on Bun from the threads.
  const isServer = /^(serve|replica|grpc-proxy)$/.test(process.argv[2] ?? "");
  const addsThreads = name === "bun" && (isServer || process.argv[2] === "start") &&
    addBunThreads();
  const needsExec = !isOwnRuntime || name === "node" && isServer || addsThreads;
  if (name === "deno" && isServer && !isOwnRuntime) fillDenoCache(path);
  if (/^(serve|snapshot)$/.test(process.argv[2])) passConfigFile(needsExec);
  const canExec = process.platform !== "win32" && (RUNTIME === "node" || isOwnRuntime);
  // `execve` would close these, and the program would find a file of its runtime under the same
  // number.
  const descriptors = namedDescriptors();
  if (needsExec && canExec && descriptors.length === 0) {
    const ownFlags = isOwnRuntime ? process.execArgv : [];
    restoreBlockingPipes();
    if (name === "deno" && startsMember()) {
      const { becomeMember } = await import(new URL("become_member.js", SCRIPT).href);
      await becomeMember(path, process.argv.slice(3));
    }
    // A Bun without `execve` continues, so that the program names the minimum version.
    process.execve?.(path, [path, ...ownFlags, ...args], process.env);
  }
  if (isOwnRuntime) await import(SCRIPT.href);
  else await runAsChild(path, args, descriptors);
}

try {
  const problem = RUNTIME === "node" ? runtimeProblem() : null;
  if (problem !== null) throw new CommandError(problem);
  if (runsClient()) {
    restoreBlockingPipes();
    cacheCompiledCode();
    await import(CLIENT_SCRIPT.href);
  } else await launch();
} catch (error) {
  if (!(error instanceof CommandError)) throw error;
  process.stderr.write(`kvorum: ${error.message}\n`);
  process.exit(1);
}
