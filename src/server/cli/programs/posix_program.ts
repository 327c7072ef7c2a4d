/**
 * Supervises a program on Linux and macOS, with signals. Four processes take part, and start in
 * this order:
 *
 * 1. The command, which is this process. It renews the lock, lists the program's processes every
 *    second, and stops them if it is interrupted or cannot renew the lock.
 * 2. The watchdog, a detached `sh`. It kills those processes if the command dies. It is ready
 *    before the program starts, so the program is never unguarded. Only a lock needs one.
 * 3. The program. It stays in the command's process group, so that it can use the terminal.
 * 4. The group signal detector, an idle `cat`. If it dies, a signal such as Ctrl-C has reached the
 *    whole group, and the command sends the program no second signal. The detector starts last, so
 *    that it receives no signal that the program has missed.
 */
import { spawn } from "node:child_process";
import process from "node:process";
import { reasonOf } from "../../../base/command_error.ts";
import { sleep } from "../../../base/sleep.ts";
import { pause } from "../../../platform/wait.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { exitOf } from "../../runtime/child_process.ts";
import type { LeaseCountdown } from "../locks/lease_countdown.ts";
import { ProcessTree } from "./process_tree.ts";
import type { StartedProgram } from "../../runtime/started_program.ts";
import { Watchdog } from "./watchdog.ts";
import type { Terminal } from "../io/terminal.ts";

/** How often the processes of a running program are listed, and those of a stopping one. */
const RUNNING_POLL_MS = 1_000;
const STOPPING_POLL_MS = 200;
/** After this many polls, the command says which processes it is waiting for. */
const QUIET_POLLS = 10;

/**
 * Starts a program and waits until it has exited. If it must stop, or a signal kills it, stops all
 * of its processes and waits for them too.
 *
 * @param mark Text that is in the program's environment, and in no earlier process's.
 */
export async function superviseOnPosix(
  start: () => Promise<StartedProgram>,
  mark: string,
  terminal: Terminal,
  countdown?: LeaseCountdown,
): Promise<StartedProgram> {
  const signal = countdown ? AbortSignal.any([terminal.signal, countdown.stop]) : terminal.signal;
  await using resources = new AsyncDisposableStack();
  const watchdog = resources.use(countdown && new Watchdog(mark, terminal));
  await watchdog?.waitUntilReady();
  signal.throwIfAborted();
  const program = await start();
  watchdog?.setProgram(program);
  const endDetector = startGroupSignalDetector(terminal);
  resources.defer(async () => void await endDetector());

  const ending = AbortSignal.any([signal, program.ended]);
  const tree = new ProcessTree(program, mark, ending);
  const kill = () => tree.kill();
  const refresh = () => tree.refresh().then(() => watchdog?.setProcesses(tree.pids));
  const tryRefresh = async () => {
    try {
      await refresh();
    } catch {
      // The process list is needed only to stop the program. If listing still fails at that point,
      // the error is reported there.
    }
  };
  // Safety: these steps must not wait for a listing, which can be slow or fail.
  countdown?.stopAll.addEventListener("abort", () => tree.terminateAll());
  countdown?.kill.addEventListener("abort", kill);
  resources.use(
    countdown?.suspendInDoubt({
      suspend() {
        tree.suspend();
        tryRefresh();
      },
      resume: () => tree.resume(),
    }),
  );
  while (!ending.aborted) {
    await pause(PLATFORM_CLOCK, RUNNING_POLL_MS, ending);
    if (!ending.aborted) await tryRefresh();
  }
  const groupSignal = await endDetector();
  if (!signal.aborted && !groupSignal && !(await program.exited).signal) return program;

  // A second interrupt exits at once. The lock then expires, so no process may remain.
  process.prependListener("exit", kill);
  try {
    await refresh();
    tree.noteGroupSignal(groupSignal);
    await stop(tree, refresh, terminal, countdown);
  } catch (error) {
    tree.terminateAll();
    terminal.printError(
      `kvorum: Cannot list the program's child processes, which may still run: ${reasonOf(error)}`,
    );
  }
  await program.exited.finally(() => process.off("exit", kill));
  return program;
}

/**
 * Starts an idle process, which only a signal to the whole process group reaches. A process cannot
 * otherwise tell Ctrl-C, which its children receive too, from a signal that was sent to it alone.
 *
 * @returns a function that ends it, and returns the signal that had killed it, if any
 */
function startGroupSignalDetector(terminal: Terminal): () => Promise<string | null> {
  // If `cat` cannot run, Ctrl-C goes undetected, so every process also gets SIGTERM.
  const report = (error: unknown): null => {
    if (Object(error).code !== "ENOENT") {
      terminal.printError(`kvorum: Cannot run cat: ${reasonOf(error)}`);
    }
    return null;
  };
  try {
    const detector = spawn("cat", [], { stdio: ["pipe", "ignore", "ignore"] });
    const killedBy = exitOf(detector).then(({ signal }) => signal, report);
    return () => {
      detector.stdin?.destroy();
      return killedBy;
    };
  } catch (error) {
    // Safety: the program is running, and an error would release its lock.
    report(error);
    return () => Promise.resolve(null);
  }
}

/** Signals the processes to stop, parents first, and waits until they have exited. */
async function stop(
  tree: ProcessTree,
  refresh: () => Promise<void>,
  terminal: Terminal,
  countdown?: LeaseCountdown,
): Promise<void> {
  for (let polls = 1; tree.pids.length > 0; polls++) {
    if (countdown?.kill.aborted) tree.kill();
    else if (countdown?.stopAll.aborted) tree.terminateAll();
    else tree.terminateTopmost();
    if (polls === QUIET_POLLS) {
      terminal.printError(
        `kvorum: Waiting for the program to stop (process IDs: ${tree.pids.join(", ")}). ` +
          "Interrupt again to kill it",
      );
    }
    await sleep(PLATFORM_CLOCK, STOPPING_POLL_MS);
    await refresh();
  }
}
