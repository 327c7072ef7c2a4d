import type { ChildProcess } from "node:child_process";
import process from "node:process";
import { spawn } from "cross-spawn";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { callerEnvironment } from "../../runtime/caller_environment.ts";
import { exitOf } from "../../runtime/child_process.ts";
import type { LeaseCountdown } from "../locks/lease_countdown.ts";
import { superviseOnPosix } from "./posix_program.ts";
import type { Terminal } from "../io/terminal.ts";
import { superviseOnWindows } from "./windows_program.ts";

/** Identifies a run of a program, and the runs around it, in the environment of all its processes. */
const RUN_VARIABLE = "KVORUM_LOCK_RUN";

/**
 * Runs a program with extra environment variables, and waits for it to exit. If the command is
 * interrupted, the program is stopped.
 *
 * @param countdown Given if the program needs a lock, and so must end before that expires.
 * @returns its exit code, or as in shells, 128 plus the number of the signal that killed it
 * @throws {CommandError} if it cannot be started
 */
export async function runProgram(
  commandLine: readonly string[],
  env: Readonly<Record<string, string>>,
  terminal: Terminal,
  countdown?: LeaseCountdown,
): Promise<number> {
  terminal.signal.throwIfAborted();
  countdown?.stop.throwIfAborted();
  const runId = crypto.randomUUID();
  const runIds = `${process.env[RUN_VARIABLE] ?? ""} ${runId}`.trim();
  const start = () => startProgram(commandLine, { ...env, [RUN_VARIABLE]: runIds }, terminal);
  if (process.platform === "win32") return await superviseOnWindows(start, terminal, countdown);
  return await superviseOnPosix(start, runId, terminal, countdown);
}

/** Why cross-spawn: on Windows, `npm` is a batch file, whose arguments cmd.exe would interpret. */
async function startProgram(
  [file, ...args]: readonly string[],
  env: Readonly<Record<string, string>>,
  terminal: Terminal,
): Promise<ChildProcess> {
  try {
    const child = spawn(file, args, {
      env: { ...callerEnvironment(), ...env },
      stdio: ["inherit", terminal.isProcessStdio ? "inherit" : "pipe", "inherit"],
    });
    if (child.pid === undefined) await exitOf(child);
    child.stdout?.on("data", (bytes) => terminal.write(bytes));
    return child;
  } catch (error) {
    throw new CommandError(`Cannot run ${file}: ${reasonOf(error)}`);
  }
}
