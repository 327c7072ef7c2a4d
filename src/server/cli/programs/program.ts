import process from "node:process";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { callerEnvironment } from "../../runtime/caller_environment.ts";
import type { LeaseCountdown } from "../locks/lease_countdown.ts";
import { superviseOnPosix } from "./posix_program.ts";
import type { Terminal } from "../io/terminal.ts";
import { startProgram } from "../../runtime/start_program.ts";
import { superviseOnWindows } from "./windows_program.ts";

/**
 * The environment variable that marks a program's processes with the IDs of its run and of any
 * enclosing runs.
 */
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
  const [file, ...args] = commandLine;
  const line = {
    file,
    args,
    env: { ...callerEnvironment(), ...env, [RUN_VARIABLE]: runIds },
    onOutput: terminal.isProcessStdio ? undefined : (bytes: Uint8Array) => terminal.write(bytes),
  };
  const start = () =>
    startProgram(line).catch((error) => {
      throw new CommandError(`Cannot run ${file}: ${reasonOf(error)}`);
    });
  const program = process.platform === "win32"
    ? await superviseOnWindows(start, terminal, countdown)
    : await superviseOnPosix(start, runId, terminal, countdown);
  await program.outputEnded;
  return (await program.exited).code;
}
