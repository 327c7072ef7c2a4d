/** Supervises a program on Linux and macOS, with signals. */
import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import { reasonOf } from "../../../base/command_error.ts";
import { sleep } from "../../../base/sleep.ts";
import { pause } from "../../../client/calls/pause.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { exitOf } from "../../runtime/child_process.ts";
import type { LeaseCountdown } from "../locks/lease_countdown.ts";
import { ProcessTree } from "./process_tree.ts";
import { ProgramGuard } from "./program_guard.ts";
import type { Terminal } from "../io/terminal.ts";

/** How often the processes of a running program are listed, and those of a stopping one. */
const RUNNING_POLL_MS = 1_000;
const STOPPING_POLL_MS = 200;
/** After this many polls, the command says which processes it is waiting for. */
const QUIET_POLLS = 10;

/**
 * Starts a program and returns its exit code. If it must stop, or a signal kills it, stops all of
 * its processes and waits for them too.
 *
 * @param mark Text that is in the program's environment, and in that of no earlier process.
 */
export async function superviseOnPosix(
  start: () => Promise<ChildProcess>,
  mark: string,
  terminal: Terminal,
  countdown?: LeaseCountdown,
): Promise<number> {
  const signal = countdown ? AbortSignal.any([terminal.signal, countdown.stop]) : terminal.signal;
  await using resources = new AsyncDisposableStack();
  const guard = resources.use(countdown && new ProgramGuard(mark, terminal));
  await guard?.arm();
  signal.throwIfAborted();
  const child = await start();
  guard?.follow(child);
  // Safety: an earlier witness could receive a signal that the program has missed.
  const endWitness = startWitness(terminal);
  resources.defer(async () => void await endWitness());
  const exited = exitOf(child);
  const ended = new AbortController();
  child.on("exit", () => ended.abort());

  const ending = AbortSignal.any([signal, ended.signal]);
  const tree = new ProcessTree(child, mark, ending);
  const kill = () => tree.kill();
  // Safety: these steps must not wait for a listing, which can be slow or fail.
  countdown?.stopAll.addEventListener("abort", () => tree.terminateAll());
  countdown?.kill.addEventListener("abort", kill);
  const refresh = () => tree.refresh().then(() => guard?.cover(tree.pids));
  while (!ending.aborted) {
    await pause(PLATFORM_CLOCK, RUNNING_POLL_MS, ending);
    try {
      if (!ending.aborted) await refresh();
    } catch {
      // The list matters only if the program must stop. A failure that lasts is reported then.
    }
  }
  const groupSignal = await endWitness();
  if (!signal.aborted && !groupSignal && !child.signalCode) return (await exited).code;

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
  return (await exited.finally(() => process.off("exit", kill))).code;
}

/**
 * Starts an idle process, which only a signal to the whole process group reaches. A process cannot
 * otherwise tell Ctrl-C, which its children receive too, from a signal that was sent to it alone.
 *
 * @returns a function that ends it, and returns the signal that had killed it, if any
 */
function startWitness(terminal: Terminal): () => Promise<string | null> {
  // Without a witness, every process gets SIGTERM.
  const report = (error: unknown): null => {
    if (Object(error).code !== "ENOENT") {
      terminal.printError(`kvorum: Cannot run cat: ${reasonOf(error)}`);
    }
    return null;
  };
  try {
    const witness = spawn("cat", [], { stdio: ["pipe", "ignore", "ignore"] });
    const killedBy = exitOf(witness).then(({ signal }) => signal, report);
    return () => {
      witness.stdin?.destroy();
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
