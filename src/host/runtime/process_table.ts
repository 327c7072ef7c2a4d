/** Lists the processes of this machine. */
import { spawn } from "node:child_process";
import process from "node:process";
import { text } from "node:stream/consumers";
import { exitOf } from "./child_process.ts";

/** A running process. */
export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Its session, or its process group on systems whose `ps` prints no session. */
  readonly session: number;
  /** Its ID and start time, which tell it from a later process with the same ID. */
  readonly identity: string;
  /** Whether its environment contains the text that the caller searched for. */
  readonly isMarked: boolean;
  /** Whether it ignores SIGINT, as a script's background jobs do. Known only on Linux. */
  readonly ignoresInterrupt: boolean;
  readonly isShell: boolean;
}

const LIST_TIMEOUT_MS = 30_000;
const SIGINT_BIT = 2n;
const SHELL = /(^|\/)(busybox|(a|ba|da|k|z)?sh)$/;

/**
 * The running processes, without zombies.
 * @param mark Text to search for in their environments.
 * @throws {Error} if this system cannot list them
 */
export function listProcesses(mark: string): Promise<ProcessEntry[]> {
  return process.platform === "linux" ? listFromProc(mark) : listFromPs(mark);
}

/** Why a shell: Deno opens `/proc` only with `--allow-all`, and slim images have no `ps`. */
async function listFromProc(mark: string): Promise<ProcessEntry[]> {
  const script = 'cd /proc && cat [0-9]*/stat; grep -lF -e "$0" [0-9]*/environ; ls -l [0-9]*/exe';
  const output = await outputOf("/bin/sh", ["-c", script, mark]);
  const marked = new Set(output.match(/^\d+(?=\/environ$)/gm));
  const links = [...output.matchAll(/ (\d+)\/exe -> (\S+)/g)];
  const shells = new Set(links.filter(([, , path]) => SHELL.test(path)).map(([, pid]) => pid));
  // Ref: proc_pid_stat(5). `fields` begins at its fourth field.
  return [...output.matchAll(/^(\d+) \(.*\) [^ZX] (.*)$/gm)].map(([, pid, rest]) => {
    const fields = rest.split(" ");
    const [parent, group, session] = fields.map(Number);
    return {
      pid: Number(pid),
      parent,
      group,
      session,
      identity: `${pid} ${fields[18]}`,
      isMarked: marked.has(pid),
      ignoresInterrupt: (BigInt(fields[29] ?? 0) & SIGINT_BIT) !== 0n,
      isShell: shells.has(pid),
    };
  });
}

/** Like `listProcesses`, with the `ps` of macOS, the BSDs or Linux. */
export async function listFromPs(mark: string): Promise<ProcessEntry[]> {
  const columns = ["pid", "ppid", "pgid", "stat", "lstart", "command"];
  const output = await outputOf("ps", ["axeww", ...columns.flatMap((name) => ["-o", `${name}=`])]);
  const rows = output.matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z ]\S* +(.{24})(.*)$/gm);
  return [...rows].map(([, pid, parent, group, start, command]) => ({
    pid: Number(pid),
    parent: Number(parent),
    group: Number(group),
    session: Number(group),
    identity: `${pid} ${start}`,
    isMarked: command.includes(mark),
    ignoresInterrupt: false,
    isShell: SHELL.test(command.trim().split(" ")[0]),
  }));
}

/** Ignores the exit code, which is 1 whenever a process exits during the listing. */
async function outputOf(file: string, args: readonly string[]): Promise<string> {
  // Safety: it is detached, because Ctrl-C would cut the list short.
  const child = spawn(file, args, {
    detached: true,
    env: { PATH: `/usr/bin:/bin:${process.env.PATH}`, LC_ALL: "C" },
    stdio: ["ignore", "pipe", "ignore"],
    timeout: LIST_TIMEOUT_MS,
  });
  const [{ signal }, output] = await Promise.all([exitOf(child), text(child.stdout)]);
  if (signal !== null) throw new Error(`${file} was ended by ${signal}`);
  return output;
}
