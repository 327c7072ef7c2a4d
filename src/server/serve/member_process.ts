import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { messageOf } from "../../base/error_message.ts";
import { CAN_SIGNAL, exitOf, type ExitStatus } from "../runtime/child_process.ts";
import type { ProcessCommand } from "./serve_process.ts";

/** One JSON line of a member's log. */
export interface LogLine {
  readonly level: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** Receives the log and the exit of a member's process. */
export interface ProcessListener {
  onLine(line: LogLine): void;
  /** @param lastOutput The last line that was not JSON, which is usually the fatal error. */
  onExit(status: ExitStatus, lastOutput: string): void;
}

/**
 * A member in a child process. Its standard input stays open, so that it exits with this process.
 */
export class MemberProcess {
  readonly #child: ChildProcess;
  /** Resolves after the listener has received all output and the exit. */
  readonly ended: Promise<void>;
  #failure: string | null = null;

  constructor({ path, args }: ProcessCommand, listener: ProcessListener) {
    this.#child = spawn(path, args, { stdio: ["pipe", "ignore", "pipe"] });
    this.ended = this.#follow(listener);
  }

  /** Its process ID, unless it could not be spawned. */
  get pid(): number | undefined {
    return this.#child.pid;
  }

  /**
   * Requests a graceful shutdown.
   *
   * @param failure If set, the exit is reported with this error, even if the shutdown signal ends
   * the process.
   */
  stop(failure: string | null = null): void {
    if (this.#failure !== null) return;
    this.#failure = failure;
    if (CAN_SIGNAL) this.#child.kill("SIGTERM");
    else this.#child.stdin!.destroy();
  }

  async #follow(listener: ProcessListener): Promise<void> {
    const exited = exitOf(this.#child);
    let lastOutput = "";
    createInterface({ input: this.#child.stderr! }).on("line", (line) => {
      const parsed = parseLine(line);
      if (parsed !== null) listener.onLine(parsed);
      else if (line.trim() !== "") lastOutput = line.trim();
    });
    let status: ExitStatus;
    try {
      status = await exited;
    } catch (error) {
      status = { code: 1, signal: null };
      lastOutput = `Cannot start a member: ${messageOf(error)}`;
    }
    this.#child.stdin!.destroy();
    if (this.#failure === null) listener.onExit(status, lastOutput);
    else listener.onExit({ code: 1, signal: null }, this.#failure);
  }
}

function parseLine(line: string): LogLine | null {
  if (!line.startsWith("{")) return null;
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}
