/**
 * Finds all processes of a program.
 *
 * Why not a process group of its own: the program could no longer open the terminal, as `ssh` and
 * `sudo` do, and Ctrl-Z or a supervisor's SIGKILL to this group would miss it.
 */
import process from "node:process";
import { listProcesses, type ProcessEntry } from "../../runtime/process_table.ts";
import { sendSignal, signallable } from "./signals.ts";
import type { StartedProgram } from "../../runtime/started_program.ts";

/** A child process and its descendants, including those whose parent has exited. */
export class ProcessTree {
  readonly #root: StartedProgram;
  readonly #mark: string;
  readonly #ending: AbortSignal;
  /** The IDs of the processes that have been told to stop. */
  readonly #signalled = new Set<number>();
  /** The IDs of the processes that have been suspended; null while the program may run. */
  #suspended: Set<number> | null = null;
  #members: readonly ProcessEntry[] = [];
  #ownGroup = 0;

  /**
   * @param mark Text that is in the environment of `root` and of no earlier process.
   * @param ending Aborts when the program is cancelled, or `root` has exited.
   */
  constructor(root: StartedProgram, mark: string, ending: AbortSignal) {
    this.#root = root;
    this.#mark = mark;
    this.#ending = ending;
  }

  /**
   * The IDs of the processes that the last `refresh` found. The root is first, so that a script is
   * signalled before it can proceed to its next command.
   */
  get pids(): number[] {
    const pids = this.#members.map(({ pid }) => pid);
    return this.#isRootRunning ? [...new Set([this.#root.pid, ...pids])] : pids;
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
    // A process may have started a child just before it was suspended, so this repeats until it
    // finds no new process.
    while (this.#suspendNew()) await this.#list();
  }

  async #list(): Promise<void> {
    const all = await listProcesses(this.#mark, this.#root.pid);
    const own = all.find(({ pid }) => pid === process.pid);
    if (own === undefined) throw new Error("the list of processes is incomplete");
    const candidates = signallable(all, own);
    const knownStarts = new Map(this.#members.map(({ pid, startedAt }) => [pid, startedAt]));
    const belongs = ({ pid, startedAt, isMarked, session }: ProcessEntry) => {
      const isKnown = knownStarts.get(pid) === startedAt;
      if (pid === this.#root.pid && this.#isRootRunning) return true;
      if (session === own.session) return isMarked || isKnown;
      return this.#ending.aborted && isKnown;
    };
    const members = new Set(candidates.filter(belongs));
    const childrenOf = Map.groupBy(candidates, ({ parent }) => parent);
    // The iteration also visits the members that it adds.
    for (const { pid } of members) {
      for (const child of childrenOf.get(pid) ?? []) members.add(child);
    }
    this.#members = [...members];
    this.#ownGroup = own.group;
  }

  /**
   * Spares the processes that have received `signal` with this process's whole group. Tools such as
   * Terraform skip their clean-up on a second signal.
   */
  noteGroupSignal(signal: string | null): void {
    for (const { pid, group, ignoresInterrupt, isShell } of this.#members) {
      // After SIGINT, bash continues its script if the current command has handled the signal.
      const resists = ignoresInterrupt || isShell;
      const isStopping = signal === "SIGTERM" || signal === "SIGINT" && !resists;
      if (isStopping && group === this.#ownGroup) this.#signalled.add(pid);
    }
  }

  /**
   * Sends SIGTERM to the root or, once it has exited, to each process whose parent has. A tool may
   * need its helper processes to shut down, so they get no signal while it runs.
   */
  terminateTopmost(): void {
    const pids = new Set(this.pids);
    const orphans = this.#members.filter(({ parent }) => !pids.has(parent)).map(({ pid }) => pid);
    this.#terminate(this.#isRootRunning ? [this.#root.pid] : orphans);
  }

  /** Sends SIGTERM to all that have not been signalled yet. */
  terminateAll(): void {
    this.#terminate(this.pids);
  }

  /** Sends SIGKILL to all of them. */
  kill(): void {
    for (const pid of this.pids) sendSignal(pid, "SIGKILL");
  }

  /** Sends SIGSTOP to the program's processes, and to any that `refresh` finds before `resume`. */
  suspend(): void {
    this.#suspended ??= new Set();
    this.#suspendNew();
  }

  /**
   * Resumes children before their parents, so that a shell never sees its child as a stopped job.
   */
  resume(): void {
    for (const pid of [...this.#suspended ?? []].reverse()) sendSignal(pid, "SIGCONT");
    this.#suspended = null;
  }

  /** Suspends the processes that are still running, and returns whether there were any. */
  #suspendNew(): boolean {
    const suspended = this.#suspended;
    if (suspended === null) return false;
    const running = this.pids.filter((pid) => !suspended.has(pid));
    for (const pid of running) {
      sendSignal(pid, "SIGSTOP");
      suspended.add(pid);
    }
    return running.length > 0;
  }

  get #isRootRunning(): boolean {
    return !this.#root.ended.aborted;
  }

  #terminate(pids: readonly number[]): void {
    for (const pid of pids) {
      if (!this.#signalled.has(pid)) sendSignal(pid, "SIGTERM");
      this.#signalled.add(pid);
    }
  }
}
