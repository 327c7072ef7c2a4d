import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import { exitOf } from "../runtime/child_process.ts";
import { sendSignal } from "./process_tree.ts";

/** Signals that would end this process without a shutdown. */
const FORWARDED = ["SIGHUP", "SIGQUIT"] as const;
/** When its input closes, kills the processes that the last line lists. */
const WATCHDOG =
  "trap '' HUP INT QUIT TERM; while read line; do pids=$line; done; kill -KILL $pids";

/**
 * Keeps a program from outliving this process, which renews its lock. The program receives this
 * process's SIGHUP and SIGQUIT, and a watchdog kills it after a SIGKILL or a crash.
 */
export class ProgramGuard implements AsyncDisposable {
  readonly #watchdog = spawn("/bin/sh", ["-c", WATCHDOG], { stdio: ["pipe", "ignore", "ignore"] });
  /** Why settled: without a shell, `runProgram` reports that it cannot list processes either. */
  readonly #exited = Promise.allSettled([exitOf(this.#watchdog)]);
  readonly #listeners = new AsyncDisposableStack();

  /** @param program Has started, and so has inherited an ignored SIGHUP, as under `nohup`. */
  constructor(program: ChildProcess) {
    // A write fails only if the watchdog is gone, which is no reason to stop the program.
    this.#watchdog.stdin?.on("error", () => {});
    this.cover([program.pid!]);
    for (const name of FORWARDED) {
      const forward = () => {
        if (program.exitCode === null && !program.signalCode) sendSignal(program.pid!, name);
      };
      process.on(name, forward);
      this.#listeners.defer(() => void process.off(name, forward));
    }
  }

  /** Replaces the processes that the watchdog would kill. */
  cover(pids: readonly number[]): void {
    this.#watchdog.stdin?.write(`${pids.join(" ")}\n`);
  }

  /** Ends the watchdog, and leaves the processes running. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#listeners.disposeAsync();
    this.#watchdog.kill("SIGKILL");
    await this.#exited;
  }
}
