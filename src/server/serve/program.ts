/** Process-level behaviour of the commands: signals, uncaught errors and the exit code. */
import process from "node:process";
import { clearInterval, setInterval } from "node:timers";
import { InvariantError } from "../../base/assert.ts";
import { StorageCorruptedError, StorageError, StorageVersionError } from "../../storage/errors.ts";
import { sleep } from "../../base/sleep.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { argumentProblem } from "../runtime/arguments.ts";
import { exitNow } from "../runtime/exit.ts";
import { ignoreSignals, LAUNCHER_VARIABLE } from "../runtime/launcher_contract.ts";
import { runtimeProblem } from "../runtime/runtime.ts";
import { mayUseEnvironment } from "../runtime/sandbox.ts";
import { CommandError } from "../../base/command_error.ts";
import { overrideVariables } from "../runtime/caller_environment.ts";

/** The signals that request a shutdown. */
const SIGNALS = ["SIGINT", "SIGTERM"] as const;
/** A signal that requests a shutdown. */
export type EndSignal = typeof SIGNALS[number];
/** How long to wait for a signal that the process sent to itself. */
const SELF_SIGNAL_TIMEOUT_MS = 5_000;

/** Signals within this interval count as one: the terminal and `npx` each deliver one Ctrl-C. */
const SAME_SIGNAL_MS = 1_000;

const LAUNCHER_CHECK_MS = 250;

/**
 * Runs `body` with a signal that SIGINT and SIGTERM abort. Its reason is the name of the first one.
 *
 * @param onRepeat Called for a later signal. By default it exits at once, because a hung disk can
 * block a graceful shutdown forever.
 */
export async function untilSignal<T>(
  body: (signal: AbortSignal) => Promise<T>,
  onRepeat: () => void = () => exitNow(1),
): Promise<T> {
  const controller = new AbortController();
  let firstSignalMs = Infinity;
  const onSignal = (name: EndSignal) => {
    const nowMs = performance.now();
    firstSignalMs = Math.min(firstSignalMs, nowMs);
    controller.abort(name);
    if (nowMs - firstSignalMs >= SAME_SIGNAL_MS) onRepeat();
  };
  const listeners = SIGNALS.map((name) => ({ name, stop: () => onSignal(name) }));
  for (const { name, stop } of listeners) process.on(name, stop);
  try {
    return await body(controller.signal);
  } finally {
    for (const { name, stop } of listeners) process.off(name, stop);
  }
}

/**
 * Ends the process by the signal that it received, so that its parent sees that signal. PID 1,
 * which the kernel protects from it, exits with 0.
 *
 * Ref: etcd pkg/osutil/interrupt_unix.go.
 */
export async function exitBySignal(signal: EndSignal): Promise<never> {
  if (process.pid === 1) exitNow(0);
  process.kill(process.pid, signal);
  await sleep(PLATFORM_CLOCK, SELF_SIGNAL_TIMEOUT_MS);
  exitNow(1);
}

/**
 * Until the result is disposed, logs uncaught errors and unhandled rejections and keeps running: a
 * failure for one client must not stop the service for all. An `InvariantError` still ends the
 * process.
 */
export function logUncaughtErrors(): Disposable {
  const onFailure = (error: unknown) => {
    // deno-lint-ignore no-console
    console.error(error instanceof Error ? error.stack : String(error));
    if (error instanceof InvariantError) exitNow(1);
  };
  process.on("unhandledRejection", onFailure).on("uncaughtException", onFailure);
  return {
    [Symbol.dispose]() {
      process.off("unhandledRejection", onFailure).off("uncaughtException", onFailure);
    },
  };
}

/**
 * Adds loopback to `NO_PROXY`. Go programs such as etcdctl never use a proxy for it, but `fetch`
 * and `WebSocket` would.
 */
function bypassProxyForLoopback(): void {
  const names = ["NO_PROXY", "no_proxy"];
  if (!names.every((name) => mayUseEnvironment(name))) return;
  const hosts = [...names.map((name) => process.env[name]), "localhost,127.0.0.1,127.0.0.0/8,::1"];
  overrideVariables(names, hosts.filter(Boolean).join());
}

/**
 * Shuts down once the npm command that spawned this process has been killed. A server would
 * otherwise keep its ports and its data directory, and its supervisor could not restart it.
 */
function stopWithLauncher(): void {
  const launcher = mayUseEnvironment(LAUNCHER_VARIABLE) && process.env[LAUNCHER_VARIABLE];
  if (!launcher) return;
  delete process.env[LAUNCHER_VARIABLE];
  // Why not `process.ppid`: a version manager's shim may stand between the two processes.
  const checks = setInterval(() => {
    if (isRunning(Number(launcher))) return;
    clearInterval(checks);
    process.kill(process.pid, "SIGTERM");
  }, LAUNCHER_CHECK_MS).unref();
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return Object(error).code !== "ESRCH";
  }
}

/**
 * Checks the version of the runtime.
 * @throws {CommandError} if it is too old
 */
export function checkRuntime(): void {
  const problem = runtimeProblem();
  if (problem !== null) throw new CommandError(problem);
}

/**
 * Runs a command and exits with its code.
 * @param name Prefixes error messages.
 */
export async function runProgram(name: string, program: () => Promise<number>): Promise<never> {
  bypassProxyForLoopback();
  ignoreSignals();
  stopWithLauncher();
  try {
    checkRuntime();
    const problem = argumentProblem();
    if (problem !== null) throw new CommandError(problem);
    exitNow(await program());
  } catch (error) {
    // An expected error takes one line. Anything else is a bug, and needs its stack trace.
    const isExplained = error instanceof CommandError || error instanceof StorageError;
    const isAboutData = error instanceof StorageCorruptedError ||
      error instanceof StorageVersionError;
    const more = isAboutData ? ". For details, run: kvorum data DIR" : "";
    // deno-lint-ignore no-console
    console.error(isExplained ? `${name}: ${error.message}${more}` : error);
    exitNow(1);
  }
}
