import type { ChildProcess } from "node:child_process";
import { constants } from "node:os";
import process from "node:process";

/**
 * Whether a child can handle a signal from this process. On Windows any signal kills it outright,
 * and it receives Ctrl-C from the console. Ref: libuv src/win/process.c, `uv__kill`.
 */
export const CAN_SIGNAL: boolean = process.platform !== "win32";

/** How a process ended. */
export interface ExitStatus {
  /** The exit code or, as in a shell, 128 plus the number of the fatal signal. */
  readonly code: number;
  readonly signal: string | null;
}

/**
 * Resolves when a child has exited and its output pipes have closed. Call it in the turn that
 * spawned the child.
 *
 * @throws {Error} if the program cannot be started
 */
export function exitOf(child: ChildProcess): Promise<ExitStatus> {
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.once("close", (code, signal) => resolve(exitStatusOf(code, signal)));
  });
}

/** Converts the arguments of a child process's `exit` event to an exit status. */
export function exitStatusOf(
  code: number | null,
  signal: keyof typeof constants.signals | null,
): ExitStatus {
  return { code: signal === null ? code ?? 1 : 128 + constants.signals[signal], signal };
}

/** The exit status of a process that an unnamed signal, such as a real-time one, has killed. */
export function killedBy(signalNumber: number): ExitStatus {
  return { code: 128 + signalNumber, signal: `signal ${signalNumber}` };
}
