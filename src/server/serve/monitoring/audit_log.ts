import { rename, unlink } from "node:fs/promises";
import { PRIVATE_FILE_MODE } from "../../../storage/file/private_files.ts";
import type { AuditSettings } from "../../flags/audit_flags.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { openOutput, openOutputSync, type OutputFile } from "../../runtime/output_file.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { waitAtMost } from "../../../platform/wait.ts";
import { ifMissing } from "../if_missing.ts";

/** Lines are batched, and written this long after the first one. */
const WRITE_AFTER_MS = 100;
/**
 * The queue limit in characters: about five seconds of a busy member. Further lines are dropped.
 */
const QUEUED_LENGTH_MAX = 16 * 1_048_576;
/** How long shutdown waits for a pipe whose reader is behind. */
const CLOSE_TIMEOUT_MS = 2_000;

/** Called with the cause when writing starts to fail, and with null when it works again. */
export type OnAuditFailure = (error: string | null, lostCount: number) => void;

/**
 * A rotating file of audit records: `FILE` is the newest, then `FILE.1`, `FILE.2` and so on.
 *
 * Requests never wait for it. Records that cannot be written, as on a full disk or pipe, are
 * dropped and the server keeps running. The loss is logged, and counted in the file once it is
 * writable again.
 */
export class AuditLog implements AsyncDisposable {
  readonly #settings: AuditSettings;
  readonly #onFailure: OnAuditFailure;
  readonly #isRegular: boolean;
  #file: OutputFile | null;
  #byteLength: number;
  #queue: string[] = [];
  #queuedLength = 0;
  #lostCount = 0;
  #hasFailed = false;
  #hasOverflowed = false;
  #writing: Promise<void> = Promise.resolve();
  #timer: ReturnType<typeof setTimeout> | null = null;

  /**
   * Opens the file.
   * @throws {CommandError} if it cannot be opened for writing
   */
  constructor(settings: AuditSettings, onFailure: OnAuditFailure) {
    this.#settings = settings;
    this.#onFailure = onFailure;
    try {
      this.#file = openOutputSync(settings.path, PRIVATE_FILE_MODE);
      this.#isRegular = this.#file.isRegular;
      this.#byteLength = this.#file.byteLength;
    } catch (error) {
      throw new CommandError(`Cannot write --audit-log-path ${settings.path}: ${reasonOf(error)}`);
    }
  }

  /** Queues one line, which must end with a newline. */
  readonly write = (line: string): void => {
    if (this.#queuedLength > QUEUED_LENGTH_MAX) {
      this.#lostCount++;
      if (!this.#hasOverflowed) this.#onFailure("its queue is full", this.#lostCount);
      this.#hasOverflowed = true;
      return;
    }
    this.#queue.push(line);
    this.#queuedLength += line.length;
    this.#timer ??= setTimeout(() => this.#scheduleFlush(), WRITE_AFTER_MS);
  };

  #scheduleFlush(): void {
    this.#writing = this.#writing.then(() => this.#flush());
  }

  async #flush(): Promise<void> {
    const lines = this.#queue;
    const lostCount = this.#lostCount;
    const hadOverflowed = this.#hasOverflowed;
    this.#hasOverflowed = false;
    this.#queue = [];
    this.#queuedLength = 0;
    this.#timer = null;
    this.#lostCount = 0;
    // The failed write may have left an unfinished line.
    const lineEnd = this.#hasFailed ? "\n" : "";
    const notice = lostCount > 0 ? `${JSON.stringify({ time: new Date(), lostCount })}\n` : "";
    try {
      await this.#append(new TextEncoder().encode(lineEnd + notice + lines.join("")));
      if (this.#hasFailed || hadOverflowed) this.#onFailure(null, lostCount);
      this.#hasFailed = false;
    } catch (error) {
      this.#lostCount += lostCount + lines.length;
      this.#closeFile();
      if (!this.#hasFailed) this.#onFailure(reasonOf(error), this.#lostCount);
      this.#hasFailed = true;
    }
  }

  async #append(bytes: Uint8Array): Promise<void> {
    const { path, bytesMax } = this.#settings;
    const isFull = this.#byteLength > 0 && this.#byteLength + bytes.length > bytesMax;
    // Renaming a pipe would take it from its reader.
    if (isFull && this.#isRegular) await this.#rotate();
    if (this.#file === null) {
      this.#file = await openOutput(path, PRIVATE_FILE_MODE);
      this.#byteLength = this.#file.byteLength;
    }
    await this.#file.write(bytes);
    this.#byteLength += bytes.length;
  }

  #closeFile(): void {
    const file = this.#file;
    this.#file = null;
    file?.close();
  }

  async #rotate(): Promise<void> {
    const { path, filesMax } = this.#settings;
    this.#closeFile();
    // An operator may have deleted any of the files to free space.
    for (let i = filesMax; i > 0; i--) {
      const newer = i === 1 ? path : `${path}.${i - 1}`;
      await retryWhileInUse(() => rename(newer, `${path}.${i}`)).catch(ifMissing(null));
    }
    if (filesMax === 0) await retryWhileInUse(() => unlink(path)).catch(ifMissing(null));
    this.#byteLength = 0;
  }

  /** Flushes the queue and closes the file. It abandons a pipe whose reader has stalled. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#scheduleFlush();
    const closed = this.#writing.then(() => this.#closeFile());
    if (this.#isRegular) return await closed;
    if (await waitAtMost(PLATFORM_CLOCK, CLOSE_TIMEOUT_MS, closed.then(() => true))) return;
    this.#onFailure("its reader has stalled", this.#lostCount + this.#queue.length);
  }
}
