import { existsSync } from "node:fs";
import process from "node:process";
import { sleep } from "../../base/sleep.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { RUNTIME } from "./runtime.ts";

/**
 * Requests that can block a thread of Node.js for long: name lookups, and writes to a full pipe.
 */
const BLOCKING: readonly string[] = ["GetAddrInfoReqWrap", "GetNameInfoReqWrap", "FSReqCallback"];

/**
 * How long the process waits to die after signalling itself. Deno handles signals on another
 * thread.
 */
const OWN_SIGNAL_TIMEOUT_MS = 5_000;

/**
 * Ends the process by SIGINT; remove all SIGINT listeners first. On Windows and as PID 1, the
 * signal cannot do so, and this returns `code` for the caller to exit with.
 */
export async function dieByInterrupt(code: number): Promise<number> {
  if (process.platform === "win32" || process.pid === 1) return code;
  process.kill(process.pid, "SIGINT");
  await sleep(PLATFORM_CLOCK, OWN_SIGNAL_TIMEOUT_MS);
  return code;
}

/** Exits like `process.exit`, but without waiting for threads that are blocked in a system call. */
export function exitNow(code: number): never {
  if (RUNTIME === "node" && process.platform !== "win32") process.once("exit", abandonThreads);
  process.exit(code);
}

/**
 * Node.js joins its threads when it exits. Only a fatal signal, which would lose the exit code, or
 * `execve` ends them sooner.
 */
function abandonThreads(code: number): void {
  if (!process.getActiveResourcesInfo().some((kind) => BLOCKING.includes(kind))) return;
  const { execPath, env } = process;
  // A failed `execve` aborts the process, and an upgrade may have removed the program.
  if (process.permission?.has("child") === false || !existsSync(execPath)) return;
  const args = [execPath, "--eval", `process.exit(${code})`];
  process.execve!(execPath, args, { ...env, NODE_OPTIONS: "" });
}
