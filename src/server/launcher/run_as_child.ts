import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { CommandError } from "../../base/command_error.ts";
import { ignoreSignals, LAUNCHER_VARIABLE } from "../runtime/launcher_contract.ts";

/**
 * Runs the program as a child, forwards signals to it, and ends as it does.
 *
 * @param descriptors Those that it inherits besides the standard streams.
 * @throws {CommandError} if it cannot start
 */
export async function runAsChild(
  path: string,
  args: readonly string[],
  descriptors: readonly number[],
): Promise<void> {
  const env = { ...process.env, [LAUNCHER_VARIABLE]: String(process.pid) };
  const stdio = Array.from(
    { length: Math.max(2, ...descriptors) + 1 },
    (_, descriptor) => descriptor <= 2 || descriptors.includes(descriptor) ? descriptor : "ignore",
  );
  ignoreSignals();
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"];
  if (process.platform !== "win32") signals.push("SIGQUIT");
  for (const signal of signals) process.on(signal, () => forwardSignal(child, signal));
  // It starts after the listeners, or a signal between the two would end this process alone.
  const child = spawn(path, args, { stdio, env });
  const [code, signal] = await once(child, "exit").catch((error) => {
    throw new CommandError(`cannot run ${path}: ${error.message}`);
  });
  for (const each of signals) process.removeAllListeners(each);
  if (signal === null) process.exitCode = code;
  else process.kill(process.pid, signal);
}

/** Why not `child.kill`: Deno would then report that signal instead of the child's exit code. */
function forwardSignal(child: ChildProcess, signal: string): void {
  // On Windows the child receives Ctrl-C from the console, and a signal would kill it outright.
  if (process.platform === "win32" || child.pid === undefined) return;
  try {
    process.kill(child.pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
