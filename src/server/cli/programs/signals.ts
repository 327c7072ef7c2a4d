/** Decides which processes the command may signal. The watchdog repeats this rule in `sh`. */
import process from "node:process";
import { assert } from "../../../base/assert.ts";
import type { ProcessEntry } from "../../runtime/process_table.ts";

/**
 * Returns the processes that this command (`own`) could have started. It excludes PIDs 0 and 1, the
 * command, its ancestors and all older processes, so a wrong listing cannot get them signalled.
 */
export function signallable(all: readonly ProcessEntry[], own: ProcessEntry): ProcessEntry[] {
  const parentOf = new Map(all.map(({ pid, parent }) => [pid, parent]));
  const ancestry = new Set([own.pid]);
  // Iterating over a Set also visits the items added meanwhile, so this finds all ancestors.
  for (const pid of ancestry) ancestry.add(parentOf.get(pid) ?? 0);
  return all.filter(({ pid, startedAt }) =>
    pid > 1 && !ancestry.has(pid) && startedAt >= own.startedAt
  );
}

/**
 * Signals a child of this process, or a process that {@linkcode signallable} has returned.
 *
 * Why not `child.kill`: Deno would then report that signal instead of the child's exit code.
 */
export function sendSignal(pid: number, signal: string): void {
  assert(pid > 1, "A signal must not reach init or a process group");
  try {
    process.kill(pid, signal);
  } catch (error) {
    // It has exited, or it belongs to another user and can only be awaited.
    if (!["ESRCH", "EPERM"].includes(Object(error).code)) throw error;
  }
}
