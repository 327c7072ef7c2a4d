import process from "node:process";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { openOutputSync, type OutputFile, standardOutput } from "../../runtime/output_file.ts";
import { formatLine } from "./log.ts";
import { LogPipe, type PipeWriter } from "./log_pipe.ts";

const encoder = new TextEncoder();

/**
 * The targets of `--log-outputs`. A regular file is written synchronously, so that a crash loses no
 * line. Any other target has a reader that can stall, and gets a {@linkcode LogPipe}. Files are
 * appended to.
 */
export class LogOutputs implements AsyncDisposable {
  readonly #files: PipeWriter[] = [];
  readonly #pipes: LogPipe[] = [];
  readonly #opened: OutputFile[];

  /** @throws {CommandError} if a file cannot be opened */
  constructor(names: readonly string[]) {
    this.#opened = names.map(open);
    for (const file of this.#opened) {
      const writer = writerOf(file);
      if (file.isRegular) this.#files.push(writer);
      else this.#pipes.push(new LogPipe(writer, PLATFORM_CLOCK, droppedLine));
    }
    process.on("exit", this.#flushSync);
  }

  /** Writes a line to all targets. */
  readonly write = (line: string): void => {
    for (const file of this.#files) file.writeSync(line);
    for (const pipe of this.#pipes) pipe.write(line);
  };

  /** Hands the queued lines to another thread, which writes them even if this turn never ends. */
  readonly startWriting = (): void => {
    for (const pipe of this.#pipes) pipe.startWriting();
  };

  /** Writes the queued lines before the process ends, unless their reader has stalled. */
  readonly #flushSync = (): void => {
    for (const pipe of this.#pipes) pipe.flushSync();
  };

  /** Waits for the queued lines, unless their reader has stalled, and closes the files. */
  async [Symbol.asyncDispose](): Promise<void> {
    const flushed = await Promise.all(this.#pipes.map((pipe) => pipe.flush()));
    process.off("exit", this.#flushSync);
    this.#files.length = this.#pipes.length = 0;
    // Safety: a pending write could reach another file that reuses the descriptor.
    if (flushed.includes(false)) return;
    for (const file of this.#opened) file.close();
  }
}

function open(name: string): OutputFile {
  if (name === "stderr" || name === "stdout") return standardOutput(name);
  try {
    return openOutputSync(name);
  } catch (error) {
    throw new CommandError(`Cannot open --log-outputs ${name}: ${reasonOf(error)}`);
  }
}

/** A write fails if the reader has gone or the disk is full. That must not stop the server. */
function writerOf(file: OutputFile): PipeWriter {
  return {
    async write(text) {
      try {
        await file.write(encoder.encode(text));
      } catch {
        // The log is the only place to report it.
      }
    },
    writeSync(text) {
      try {
        file.writeSync(encoder.encode(text));
      } catch {
        // The log is the only place to report it.
      }
    },
  };
}

function droppedLine(count: number): string {
  const msg = "dropped log lines because the reader was too slow";
  return formatLine(Date.now(), "warn", "server/log", msg, { count });
}
