/**
 * Lists the processes of this machine.
 *
 * Safety: a process chooses its name, path, arguments and environment, and each can contain a line
 * break followed by what looks like another row. No process ID is taken from such text.
 */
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
  /** The process's start time, in a unit that depends on the system. */
  readonly startedAt: number;
  /** Whether its environment contains the text that the caller searched for. */
  readonly isMarked: boolean;
  /** Whether it ignores SIGINT, as a script's background jobs do. Known only on Linux. */
  readonly ignoresInterrupt: boolean;
  /** Whether the process is a shell. Only the `programPid` passed to `listProcesses` is checked. */
  readonly isShell: boolean;
}

const LIST_TIMEOUT_MS = 30_000;
const SIGINT_BIT = 2n;
const SHELL = /(^|\/)(busybox|(a|ba|da|k|z)?sh)$/;

/**
 * Prints three sections with an empty line between them. In the first, `grep` starts each line with
 * the name of its file, even a line that continues a process's name.
 */
const PROC_SCRIPT = `
cd /proc || exit
grep -H '' [0-9]*/stat
echo
grep -lF -e "$0" [0-9]*/environ
echo
ls -l "$1/exe"
`;

/**
 * The running processes, without zombies.
 * @param mark Text to search for in their environments.
 * @param programPid The process for which `isShell` is determined.
 * @throws {Error} if this system cannot list them
 */
export async function listProcesses(mark: string, programPid = 0): Promise<ProcessEntry[]> {
  if (process.platform !== "linux") return await listFromPs(mark, programPid);
  // Why a shell: Deno opens `/proc` only with `--allow-all`, and slim images have no `ps`.
  const output = await outputOf("/bin/sh", ["-c", PROC_SCRIPT, mark, String(programPid)]);
  return parseProc(output, programPid);
}

/** Parses the output of `PROC_SCRIPT`. */
export function parseProc(output: string, programPid: number): ProcessEntry[] {
  const lines = output.split("\n");
  const takeSection = () => lines.splice(0, lines.indexOf("") + 1).slice(0, -1);
  // The map keeps the last line of each file, which has the fields that follow the name.
  const stats = new Map(takeSection().map((line) => [parseInt(line), line]));
  const marked = new Set(takeSection().map((line) => parseInt(line)));
  const isShell = SHELL.test(/ -> (\S+)/.exec(lines[0] ?? "")?.[1] ?? "");
  return [...stats].flatMap(([pid, line]) => {
    // Ref: proc_pid_stat(5). `fields` begins at its fourth field.
    const fields = /\) [^ZX] ([-\d ]+)$/.exec(line)?.[1].split(" ");
    if (fields === undefined) return [];
    const [parent, group, session] = fields.map(Number);
    return {
      pid,
      parent,
      group,
      session,
      startedAt: Number(fields[18]),
      isMarked: marked.has(pid),
      ignoresInterrupt: (BigInt(fields[29] ?? 0) & SIGINT_BIT) !== 0n,
      isShell: isShell && pid === programPid,
    };
  });
}

/** Like `listProcesses`, with the `ps` of macOS, the BSDs or Linux. */
export async function listFromPs(mark: string, programPid = 0): Promise<ProcessEntry[]> {
  const ps = (flags: string, columns: readonly string[]) =>
    outputOf("ps", [flags, ...columns.flatMap((name) => ["-o", `${name}=`])]);
  const table = await ps("ax", ["pid", "ppid", "pgid", "stat", "lstart"]);
  return parsePs(table, await ps("axeww", ["pid", "command"]), mark, programPid);
}

/**
 * Parses the two listings of `listFromPs`. A process can forge a row in `commands` through its own
 * arguments. The forged ID then has two rows, so an ID with several rows never counts as marked.
 */
export function parsePs(
  table: string,
  commands: string,
  mark: string,
  programPid: number,
): ProcessEntry[] {
  const commandsOf = Map.groupBy(commands.split("\n"), (line) => parseInt(line));
  const rows = table.matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z ]\S* +(.{24})/gm);
  return [...rows].map((row) => {
    const [pid, parent, group] = row.slice(1).map(Number);
    const lines = commandsOf.get(pid) ?? [];
    const command = lines.length === 1 ? lines[0].replace(/^ *\d+ +/, "") : "";
    return {
      pid,
      parent,
      group,
      session: group,
      startedAt: Date.parse(`${row[4]} UTC`),
      isMarked: command.includes(mark),
      ignoresInterrupt: false,
      isShell: pid === programPid && SHELL.test(command.split(" ")[0]),
    };
  });
}

/** Ignores the exit code, which is 1 whenever a process exits during the listing. */
async function outputOf(file: string, args: readonly string[]): Promise<string> {
  // Safety: it is detached, because Ctrl-C would cut the list short.
  const child = spawn(file, args, {
    detached: true,
    env: { PATH: `/usr/bin:/bin:${process.env.PATH}`, LC_ALL: "C", TZ: "UTC" },
    stdio: ["ignore", "pipe", "ignore"],
    timeout: LIST_TIMEOUT_MS,
  });
  const [{ signal }, output] = await Promise.all([exitOf(child), text(child.stdout)]);
  if (signal !== null) throw new Error(`${file} was ended by ${signal}`);
  return output;
}
