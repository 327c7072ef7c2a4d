import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import { text } from "node:stream/consumers";
import { reasonOf } from "../../../base/command_error.ts";
import { exitOf } from "../../runtime/child_process.ts";
import { sendSignal } from "./process_tree.ts";
import type { Terminal } from "../io/terminal.ts";

/** Signals that would end this process without a shutdown. */
const FORWARDED = ["SIGHUP", "SIGQUIT"] as const;
/**
 * When its input closes, kills the processes that the last line lists, and the groups that they
 * lead. On Linux it then kills newer ones: those of this session whose environment contains `$1`.
 * It repeats that search, because a process may start another before it is killed.
 * It closes its output once it has read the session, which it can do only while this process runs.
 */
const WATCHDOG = `
trap '' HUP INT QUIT TERM
session_of() { read -r stat < "/proc/$1/stat" && set -- \${stat##*) } && echo "$4"; }
session=$(session_of $PPID)
exec > /dev/null
while read -r line; do pids=$line; done
for pid in $pids; do kill -KILL "$pid" "-$pid"; done
[ -n "$session" ] && cd /proc || exit
for pass in 1 2 3; do
  for file in $(grep -lF -e "$1" [0-9]*/environ); do
    pid=\${file%/environ}
    [ "$(session_of "$pid")" = "$session" ] && kill -KILL "$pid"
  done
done
`;

/**
 * Keeps a program from outliving this process, which renews its lock. The program receives this
 * process's SIGHUP and SIGQUIT, and a watchdog kills it after a SIGKILL or a crash.
 */
export class ProgramGuard implements AsyncDisposable {
  readonly #watchdog: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #listeners = new AsyncDisposableStack();
  #program: ChildProcess | undefined;

  /** @param mark Text that will be in the environment of the program's processes. */
  constructor(mark: string, terminal: Terminal) {
    // Safety: it is detached, so that it survives a SIGKILL to this process's group.
    this.#watchdog = spawn("/bin/sh", ["-c", WATCHDOG, "kvorum-watchdog", mark], {
      detached: true,
      stdio: ["pipe", "pipe", "ignore"],
    });
    this.#exited = exitOf(this.#watchdog).catch((error) =>
      terminal.printError(
        `kvorum: Cannot run /bin/sh, so the program would outlive a crash: ${reasonOf(error)}`,
      )
    );
    // A write fails only if the watchdog is gone, which is no reason to stop the program.
    this.#watchdog.stdin?.on("error", () => {});
  }

  /** Waits until the watchdog has read this process's session, then listens for signals. */
  async arm(): Promise<void> {
    if (this.#watchdog.pid !== undefined) await text(this.#watchdog.stdout!);
    // Why before the program starts: it can run for a while before its `spawn` returns.
    for (const name of FORWARDED) {
      const forward = () => this.#forward(name);
      process.on(name, forward);
      this.#listeners.defer(() => void process.off(name, forward));
    }
  }

  /** Guards a program. Call it in the turn in which `arm` resolves, so that no signal is dropped. */
  follow(program: ChildProcess): void {
    this.#program = program;
    this.cover([program.pid!]);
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

  #forward(signal: string): void {
    const program = this.#program;
    if (program?.exitCode === null && !program.signalCode) sendSignal(program.pid!, signal);
  }
}
