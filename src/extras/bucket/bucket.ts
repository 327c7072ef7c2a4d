/**
 * What a store needs of an object store, whether it speaks S3's API or is a Worker's R2 binding.
 */
import type { Clock } from "../../base/clock.ts";
import type { Prng } from "../../base/prng.ts";
import { checkStoreName } from "../../backend/serverless/database.ts";
import { StoreDataError } from "../../backend/serverless/errors.ts";

/** An object's content, and the ETag that names this version of it. */
export interface BucketObject {
  readonly bytes: Uint8Array;
  readonly etag: string;
}

/** An object in a listing. */
export interface ListedObject {
  /** The key without the prefix that was listed. */
  readonly name: string;
  /** When it was written (ms since 1970), by the server's clock. */
  readonly writtenMs: number;
}

/** The ETag that an object must have for a write to happen, or null if it must not exist. */
export type Condition = string | null;

/** The objects of one store. Every read and listing sees all writes that completed before it. */
export interface Bucket {
  /** The server's clock minus this machine's (ms), if responses tell the time. */
  readonly clockOffsetMs?: number;
  /** Whether a large request or response is in transit, if the bucket can tell. */
  readonly isTransferring?: boolean;
  /**
   * Reads an object, or returns null if there is none. `known` is returned if it is still current.
   */
  get(key: string, known?: BucketObject): Promise<BucketObject | null>;
  /**
   * Writes an object, and returns its ETag, or null if the condition does not hold.
   * @throws {BusyKeyError}
   */
  put(key: string, bytes: Uint8Array, condition?: Condition): Promise<string | null>;
  /** Lists the objects whose keys start with `prefix`. */
  list(prefix: string): Promise<ListedObject[]>;
  /** Deletes an object, if it exists. */
  delete(key: string): Promise<void>;
  /** Cancels the requests in progress. */
  close(): void;
}

/** A bucket, and the clock and randomness of the instance that uses it. */
export interface BucketContext<B extends Bucket = Bucket> {
  readonly bucket: B;
  readonly clock: Clock;
  readonly prng: Prng;
}

/**
 * A write had no effect, because another write to its key was in progress or recent. S3 responds
 * with 409, and R2, which allows one write per key and second, with 429.
 */
export class BusyKeyError extends Error {
  override name = "BusyKeyError";
}

/**
 * The folder of a store's objects.
 * @throws {TypeError} if the name is invalid
 */
export function folderOf(name: string): string {
  // A URL would drop these two from a key.
  if (name !== "." && name !== "..") return `${checkStoreName(name)}/`;
  throw new TypeError(`A store in a bucket cannot be named ${name}`);
}

/** The error for a store whose objects are gone, or are not those that it wrote. */
export function erasedError(): StoreDataError {
  return new StoreDataError(
    "The store's objects were deleted from the bucket or replaced, perhaps by a lifecycle rule. " +
      "Restore a backup under a new store name, or delete all of them for an empty store",
  );
}

/** Requests that one call has in flight. */
const REQUESTS_MAX = 32;

/** Calls `request` for each item, a few at a time, and returns the results in order. */
export async function mapConcurrently<T, R>(
  items: readonly T[],
  request: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += REQUESTS_MAX) {
    results.push(...await Promise.all(items.slice(at, at + REQUESTS_MAX).map(request)));
  }
  return results;
}
