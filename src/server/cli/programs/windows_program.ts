/**
 * Supervises a program on Windows. Ctrl-C reaches every process of the console, and a signal from
 * another process kills outright. Ref: libuv src/win/process.c, `uv__kill`.
 */
import { execFileSync } from "node:child_process";
import process from "node:process";
import { reasonOf } from "../../../base/command_error.ts";
import type { LeaseCountdown } from "../locks/lease_countdown.ts";
import type { Terminal } from "../io/terminal.ts";
import { sendSignal } from "./signals.ts";
import type { StartedProgram } from "../../runtime/started_program.ts";

const TASKKILL_TIMEOUT_MS = 5_000;

/**
 * Starts a program and waits until it has exited. After Ctrl-C it may clean up. It is killed if its
 * lock is about to expire, or if this process exits at a second Ctrl-C.
 */
export async function superviseOnWindows(
  start: () => Promise<StartedProgram>,
  terminal: Terminal,
  countdown?: LeaseCountdown,
): Promise<StartedProgram> {
  const child = await start();
  const kill = () => killTree(child, terminal);
  countdown?.stop.addEventListener("abort", kill);
  process.prependListener("exit", kill);
  try {
    await child.exited;
    return child;
  } finally {
    process.off("exit", kill);
  }
}

function killTree(child: StartedProgram, terminal: Terminal): void {
  if (child.ended.aborted) return;
  // Safety: Windows would search the current directory for a bare name.
  const taskkill = `${process.env.SystemRoot}\\System32\\taskkill.exe`;
  try {
    const args = ["/f", "/t", "/pid", String(child.pid)];
    execFileSync(taskkill, args, { stdio: "ignore", timeout: TASKKILL_TIMEOUT_MS });
  } catch (error) {
    sendSignal(child.pid, "SIGKILL");
    terminal.printError(
      `kvorum: Cannot kill the program's child processes, which may still run: ${reasonOf(error)}`,
    );
  }
}
