/**
 * Finds all processes of a program.
 *
 * Why not a process group of its own: the program could no longer open the terminal, as `ssh` and
 * `sudo` do, and Ctrl-Z or a supervisor's SIGKILL to this group would miss it.
 */
import type { ChildProcess } from "node:child_process";
import process from "node:process";
import { listProcesses, type ProcessEntry } from "../runtime/process_table.ts";

/** A child process and its descendants, including those whose parent has exited. */
export class ProcessTree {
  readonly #root: ChildProcess;
  readonly #mark: string;
  readonly #ending: AbortSignal;
  #members: readonly ProcessEntry[] = [];
  #ownGroup = 0;

  /**
   * @param mark Text that is in the environment of `root` and of no earlier process.
   * @param ending Aborts when the program is cancelled, or `root` has exited.
   */
  constructor(root: ChildProcess, mark: string, ending: AbortSignal) {
    this.#root = root;
    this.#mark = mark;
    this.#ending = ending;
  }

  /** The IDs of the processes that the last `refresh` found. */
  get pids(): number[] {
    return this.#members.map(({ pid }) => pid);
  }

  /**
   * Lists the processes again. An orphan is recognised by its environment, or from an earlier call
   * if that is cleared or unreadable. An orphan in another session is a daemon, and has left the
   * program, unless the program's end made it an orphan.
   *
   * @throws {Error} if this system cannot list its processes
   */
  async refresh(): Promise<void> {
    await this.#list();
    // Safety: if a process starts another and exits during a listing, that shows neither of them.
    if (this.#members.length === 0) await this.#list();
  }

  async #list(): Promise<void> {
    const all = await listProcesses(this.#mark);
    const own = all.find(({ pid }) => pid === process.pid);
    if (own === undefined) throw new Error("the list of processes is incomplete");
    const known = new Set(this.#members.map(({ identity }) => identity));
    const belongs = ({ pid, identity, isMarked, session }: ProcessEntry) => {
      if (pid === this.#root.pid && this.#isRootRunning) return true;
      if (session === own.session) return isMarked || known.has(identity);
      return this.#ending.aborted && known.has(identity);
    };
    const members = new Set(all.filter(belongs));
    const childrenOf = Map.groupBy(all, ({ parent }) => parent);
    // The iteration also visits the members that it adds.
    for (const { pid } of members) {
      for (const child of childrenOf.get(pid) ?? []) members.add(child);
    }
    this.#members = [...members];
    this.#ownGroup = own.group;
  }

  /**
   * Sends SIGTERM to the root, and to each descendant that has not received `groupSignal`. Tools
   * such as Terraform skip their clean-up on a second signal.
   *
   * @param groupSignal The signal that this process's whole group has received, if any.
   */
  terminate(groupSignal: string | null): void {
    const wasSignalled = ({ group, ignoresInterrupt }: ProcessEntry) =>
      group === this.#ownGroup &&
      (groupSignal === "SIGTERM" || groupSignal === "SIGINT" && !ignoresInterrupt);
    this.#send("SIGTERM", this.#members.filter((member) => !wasSignalled(member)));
  }

  /** Sends SIGKILL to all of them. */
  kill(): void {
    this.#send("SIGKILL", this.#members);
  }

  get #isRootRunning(): boolean {
    return this.#root.exitCode === null && this.#root.signalCode === null;
  }

  /** Signals the root first, so that a script does not proceed to its next command. */
  #send(signal: string, members: readonly ProcessEntry[]): void {
    const others = members.map(({ pid }) => pid).filter((pid) => pid !== this.#root.pid);
    for (const pid of this.#isRootRunning ? [this.#root.pid!, ...others] : others) {
      try {
        // After `child.kill`, Deno would report that signal instead of the child's exit code.
        process.kill(pid, signal);
      } catch (error) {
        // It has exited, or it belongs to another user and can only be awaited.
        if (!["ESRCH", "EPERM"].includes(Object(error).code)) throw error;
      }
    }
  }
}
