import type { ExitStatus } from "./child_process.ts";

/** The program to start, with its arguments and environment. */
export interface ProgramLine {
  readonly file: string;
  readonly args: string[];
  /** All of the program's environment variables. */
  readonly env: Record<string, string | undefined>;
  /** Receives the program's standard output. If undefined, the program inherits this process's. */
  readonly onOutput: ((bytes: Uint8Array) => void) | undefined;
}

/** A user's program that has started, in the same form on every runtime. */
export class StartedProgram {
  readonly pid: number;
  /** Resolves when the program has exited. */
  readonly exited: Promise<ExitStatus>;
  /** Resolves when `onOutput` has received everything, which a background process can delay. */
  readonly outputEnded: Promise<unknown> | undefined;
  readonly #ended = new AbortController();

  constructor(pid: number, exited: Promise<ExitStatus>, outputEnded?: Promise<unknown>) {
    this.pid = pid;
    this.exited = exited.finally(() => this.#ended.abort());
    this.outputEnded = outputEnded;
  }

  /** Aborts when the program has exited. Its ID may then belong to another process. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }
}
