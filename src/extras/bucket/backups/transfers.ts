/** Multipart uploads and ranged reads, for objects that must not be in memory at once. */
import { DatabaseRejectedError, StoreDataError } from "../../../backend/serverless/errors.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { type FileContent, inBlocks } from "../../../host/backups/file_content.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { PLATFORM_PRNG } from "../../../platform/prng.ts";
import { pause, retrying } from "../../../platform/wait.ts";

/** The size of a part and of a range. S3 needs at least 5 MiB, and R2 needs equal sizes. */
export const PART_BYTES: number = 8 * 1_048_576;
/** S3's limit, which bounds an object to 78 GiB. */
const PARTS_MAX = 10_000;
/** A request is retried for this long, and has at least this many attempts. */
const RETRY_FOR = { durationMs: 30_000, attempts: 3 };
const RETRY = { minMs: 250, maxMs: 2_000 };

/** A part of an object, and the whole object's size. */
export interface ObjectRange {
  readonly bytes: Uint8Array;
  readonly byteLength: number;
}

/** The requests for large objects below one prefix. Each method makes one attempt. */
export interface LargeObjects {
  /** Returns the ID of a new upload. */
  beginUpload(key: string, signal: AbortSignal): Promise<string>;
  /** Returns the part's ETag. Parts are numbered from 1. */
  uploadPart(
    upload: Upload,
    number: number,
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<string>;
  /** Creates the object from its parts. */
  completeUpload(upload: Upload, etags: readonly string[], signal: AbortSignal): Promise<void>;
  /** Deletes an upload's parts, unless it has ended already. */
  abortUpload(upload: Upload): Promise<void>;
  /** Reads at least one byte, and usually `PART_BYTES`. */
  readRange(key: string, offset: number, signal: AbortSignal): Promise<ObjectRange>;
  /** Cancels the requests in progress. */
  close(): void;
}

/** A multipart upload. */
export interface Upload {
  readonly key: string;
  readonly id: string;
}

/** Transfers whole objects. It retries each request, so that one failure repeats no transfer. */
export class Transfers {
  readonly #objects: LargeObjects;
  readonly #signal: AbortSignal;

  /** @param signal Cancels every request but that of `abortUpload`. */
  constructor(objects: LargeObjects, signal: AbortSignal) {
    this.#objects = objects;
    this.#signal = signal;
  }

  async beginUpload(key: string): Promise<Upload> {
    return { key, id: await this.retry(() => this.#objects.beginUpload(key, this.#signal)) };
  }

  /** Sends the content, one part at a time, and returns the parts' ETags. */
  async uploadParts(upload: Upload, content: AsyncIterable<Uint8Array>): Promise<string[]> {
    const etags: string[] = [];
    for await (const body of inBlocks(content, PART_BYTES)) {
      if (etags.length === PARTS_MAX) throw new Error("a backup in a bucket is limited to 78 GiB");
      const send = () => this.#objects.uploadPart(upload, etags.length + 1, body, this.#signal);
      etags.push(await this.retry(send));
    }
    return etags;
  }

  completeUpload(upload: Upload, etags: readonly string[]): Promise<void> {
    return this.retry(() => this.#objects.completeUpload(upload, etags, this.#signal));
  }

  abortUpload(upload: Upload): Promise<void> {
    return this.retry(() => this.#objects.abortUpload(upload));
  }

  /** Reads an object, one range at a time. */
  async download(key: string): Promise<FileContent> {
    const rangeAt = (offset: number) =>
      this.retry(() => this.#objects.readRange(key, offset, this.#signal));
    const { bytes: first, byteLength } = await rangeAt(0);
    async function* chunks(): AsyncGenerator<Uint8Array> {
      yield first;
      for (let offset = first.length; offset < byteLength;) {
        const { bytes } = await rangeAt(offset);
        offset += bytes.length;
        yield bytes;
      }
    }
    return { byteLength, chunks: chunks() };
  }

  /** Repeats a request through a short outage. After a cancellation, it has one attempt. */
  async retry<T>(request: () => Promise<T>, durationMs = RETRY_FOR.durationMs): Promise<T> {
    const endMs = PLATFORM_CLOCK.nowMs() + durationMs;
    return await retrying(request, async (error, retries) => {
      this.#signal.throwIfAborted();
      const isPermanent = error instanceof DatabaseRejectedError ||
        error instanceof StoreDataError;
      const isLast = retries + 1 >= RETRY_FOR.attempts && PLATFORM_CLOCK.nowMs() >= endMs;
      if (isPermanent || isLast) throw error;
      await pause(PLATFORM_CLOCK, backoffMs(RETRY, retries, PLATFORM_PRNG), this.#signal);
    });
  }

  /** Cancels the requests in progress. */
  close(): void {
    this.#objects.close();
  }
}
