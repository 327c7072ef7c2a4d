import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import { CommandError, reasonOf } from "../../base/command_error.ts";
import { sleep } from "../../base/sleep.ts";
import { pause } from "../../client/pause.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { UTF8_VARIABLE } from "../runtime/arguments.ts";
import { exitOf } from "../runtime/child_process.ts";
import { ProcessTree } from "./process_tree.ts";
import { ProgramGuard } from "./program_guard.ts";
import type { Terminal } from "./terminal.ts";

/** Identifies one run of a program, in the environment of all its processes. */
const RUN_VARIABLE = "KVORUM_LOCK_RUN";
/** How often the processes of a running program are listed, and those of a stopping one. */
const RUNNING_POLL_MS = 1_000;
const STOPPING_POLL_MS = 200;
/** After this many polls, the command says which processes it is waiting for. */
const QUIET_POLLS = 10;
/** After this many polls without the lock, a program's helper processes are signalled too. */
const UNLOCKED_POLLS_MAX = 25;

/**
 * Runs a program with extra environment variables, and waits for it to exit. If the command is
 * interrupted or a signal kills the program, stops all of its processes and waits for them too.
 *
 * @param lost Given if the program needs a lock. When it aborts, the program is stopped too.
 * @returns its exit code, or as in shells, 128 plus the number of the signal that killed it
 * @throws {CommandError} if it cannot be started
 */
export async function runProgram(
  [file, ...args]: readonly string[],
  env: Readonly<Record<string, string>>,
  terminal: Terminal,
  lost?: AbortSignal,
): Promise<number> {
  const signal = lost ? AbortSignal.any([terminal.signal, lost]) : terminal.signal;
  signal.throwIfAborted();
  // The variable vouches for this command line, not for those that the program runs.
  const { [UTF8_VARIABLE]: _vouched, ...inherited } = process.env;
  const runId = crypto.randomUUID();
  const endWitness = startWitness(terminal);
  let child: ChildProcess;
  try {
    child = spawn(file, args, {
      env: { ...inherited, ...env, [RUN_VARIABLE]: runId },
      stdio: ["inherit", terminal.isProcessStdio ? "inherit" : "pipe", "inherit"],
    });
    if (child.pid === undefined) await exitOf(child);
  } catch (error) {
    await endWitness();
    throw new CommandError(`Cannot run ${file}: ${reasonOf(error)}`);
  }
  const exited = exitOf(child);
  child.stdout?.on("data", (bytes) => terminal.write(bytes));
  const ended = new AbortController();
  child.on("exit", () => ended.abort());

  const ending = AbortSignal.any([signal, ended.signal]);
  const tree = new ProcessTree(child, `${RUN_VARIABLE}=${runId}`, ending);
  await using guard = lost && process.platform !== "win32" ? new ProgramGuard(child) : null;
  const refresh = () => tree.refresh().then(() => guard?.cover(tree.pids));
  while (!ending.aborted) {
    await pause(PLATFORM_CLOCK, RUNNING_POLL_MS, ending);
    // A failure that lasts is reported below.
    if (!ending.aborted) await Promise.allSettled([refresh()]);
  }
  const groupSignal = await endWitness();
  if (!signal.aborted && !groupSignal && !child.signalCode) return (await exited).code;

  // A second interrupt exits at once. The lock then expires, so no process may remain.
  const kill = () => tree.kill();
  process.prependListener("exit", kill);
  try {
    await refresh();
    tree.noteGroupSignal(groupSignal);
    await stop(tree, refresh, terminal, lost);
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
  const witness = spawn("cat", [], { stdio: ["pipe", "ignore", "ignore"] });
  const killedBy = exitOf(witness).then(({ signal }) => signal, (error) => {
    // Without a witness, every process gets SIGTERM. Windows has no `cat`.
    if (error.code !== "ENOENT") terminal.printError(`kvorum: Cannot run cat: ${reasonOf(error)}`);
    return null;
  });
  return () => {
    witness.stdin?.destroy();
    return killedBy;
  };
}

/** Signals the processes to stop, parents first, and waits until they have exited. */
async function stop(
  tree: ProcessTree,
  refresh: () => Promise<void>,
  terminal: Terminal,
  lost?: AbortSignal,
): Promise<void> {
  for (let polls = 1, unlockedPolls = 0; tree.pids.length > 0; polls++) {
    // Safety: a script that traps SIGTERM lets its current command finish, even without the lock.
    if (lost?.aborted && ++unlockedPolls > UNLOCKED_POLLS_MAX) tree.terminateAll();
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
