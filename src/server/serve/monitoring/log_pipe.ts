import type { Clock } from "../../../base/clock.ts";
import { waitAtMost } from "../../../platform/wait.ts";

/** The characters that wait for the reader: several thousand lines. Further lines are dropped. */
export const QUEUED_LENGTH_MAX = 1_048_576;
/** A write that takes this long has a stalled reader, for which shutdown does not wait. */
export const STALLED_MS = 1_000;

/** A destination whose reader can fall behind. */
export interface PipeWriter {
  /** Writes all of the text without blocking the event loop. It must not reject. */
  write(text: string): Promise<void>;
  /** Writes all of the text before it returns. */
  writeSync(text: string): void;
}

/**
 * Writes the log to a pipe, socket or terminal in the background, so that a reader that stops
 * cannot stop the server. Lines beyond the limit are dropped, and a line in their place gives their
 * number.
 */
export class LogPipe {
  readonly #writer: PipeWriter;
  readonly #clock: Clock;
  readonly #droppedLine: (count: number) => string;
  #queued = "";
  #droppedCount = 0;
  #draining: Promise<void> | null = null;
  #writeStartedAtMs = Infinity;

  constructor(writer: PipeWriter, clock: Clock, droppedLine: (count: number) => string) {
    this.#writer = writer;
    this.#clock = clock;
    this.#droppedLine = droppedLine;
  }

  /** Queues a line, or drops it. */
  write(line: string): void {
    if (this.#queued.length >= QUEUED_LENGTH_MAX) {
      this.#droppedCount++;
      return;
    }
    this.#queued += line;
    // Deferred, so that the line that explains an immediate exit is left to `flushSync`.
    if (this.#draining === null) queueMicrotask(() => this.startWriting());
  }

  /**
   * Hands the queued lines to the writer within this turn, unless it is still busy with earlier
   * ones.
   */
  startWriting(): void {
    if (this.#queued !== "") this.#draining ??= this.#drain();
  }

  /**
   * Waits until all lines are written, for at most {@linkcode STALLED_MS}. Returns whether they
   * are.
   */
  async flush(): Promise<boolean> {
    this.startWriting();
    if (this.#draining === null) return true;
    await waitAtMost(this.#clock, STALLED_MS, this.#draining);
    // An exit that follows must not block on what this could not write.
    if (this.#draining !== null) this.#writeStartedAtMs = -Infinity;
    return this.#draining === null;
  }

  /** Writes the queued lines as the process exits, unless the reader has stalled. */
  flushSync(): void {
    const isStalled = this.#clock.nowMs() - this.#writeStartedAtMs >= STALLED_MS;
    if (!isStalled && this.#queued !== "") this.#writer.writeSync(this.#take());
  }

  async #drain(): Promise<void> {
    while (this.#queued !== "") {
      this.#writeStartedAtMs = this.#clock.nowMs();
      await this.#writer.write(this.#take());
    }
    this.#writeStartedAtMs = Infinity;
    this.#draining = null;
  }

  #take(): string {
    const notice = this.#droppedCount > 0 ? this.#droppedLine(this.#droppedCount) : "";
    const text = this.#queued + notice;
    this.#queued = "";
    this.#droppedCount = 0;
    return text;
  }
}
