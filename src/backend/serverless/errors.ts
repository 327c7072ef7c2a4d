import { messageOf } from "../../base/error_message.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { MemberError } from "../errors.ts";
import { CorruptedPageError } from "../../core/mvcc/paged/page_format.ts";

/**
 * A database call failed or timed out. The message goes to clients, so the driver's error, which
 * may name hosts and users, is only its `cause`.
 */
export class DatabaseUnavailableError extends RpcError {
  override name = "DatabaseUnavailableError";
  /** The database's product name. */
  readonly kind: string;

  /** @param detail A diagnosis that clients may see. */
  constructor(kind: string, cause: unknown, detail?: string) {
    const suffix = detail === undefined ? "" : ` (${detail})`;
    const message = `kvorum: the ${kind} database is unavailable${suffix}; retry later`;
    super(GrpcCode.UNAVAILABLE, message, { cause });
    this.kind = kind;
  }
}

/**
 * Thrown by an adapter when a call had no effect and a retry cannot help: the password is wrong, a
 * privilege is missing or the database is read-only. Requests fail at once with
 * `FAILED_PRECONDITION`.
 *
 * @example Reject a write
 * ```ts
 * import { DatabaseRejectedError, openStore } from "@kvorum/kvorum/serverless";
 * import { sqliteDatabase } from "@kvorum/kvorum/serverless/sqlite";
 *
 * const directory = await Deno.makeTempDir();
 * const database = sqliteDatabase(`${directory}/app.db`);
 * const store = await openStore({ database });
 * database.append = () => Promise.reject(new DatabaseRejectedError("the database is read-only"));
 * try {
 *   await store.client.put("key", "value");
 * } catch (error) {
 *   console.log(String(error)); // names the cause, at once
 * }
 * await store.close();
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export class DatabaseRejectedError extends Error {
  /** The name of the class. */
  override name = "DatabaseRejectedError";
}

/** The application has closed the handle that it gave to the store, so the instance must stop. */
export class HandleClosedError extends DatabaseRejectedError {}

/** Whether a call has failed with a {@linkcode HandleClosedError}. */
export function isHandleClosed(error: unknown): boolean {
  return error instanceof RequestRejectedError && error.cause instanceof HandleClosedError;
}

/** The error for a call on a database object that was closed, which no retry reopens. */
export function closedError(kind: string): DatabaseRejectedError {
  return new DatabaseRejectedError(
    `the ${kind} database object was closed with its store; create a new one for each openStore`,
  );
}

/**
 * An adapter's `append` throws this if its log has reached its maximum number of entries. The store
 * then saves a snapshot, which makes room, and retries.
 *
 * @example Usage
 * ```ts
 * import { LogFullError } from "@kvorum/kvorum/serverless";
 *
 * const CAPACITY = 1_000;
 *
 * export function checkRoom(entryCount: number): void {
 *   if (entryCount >= CAPACITY) throw new LogFullError(CAPACITY);
 * }
 * ```
 */
export class LogFullError extends Error {
  /** The name of the class. */
  override name = "LogFullError";

  /** Takes the number of entries that the log holds. */
  constructor(entriesMax: number) {
    super(`the log has ${entriesMax} entries since the last snapshot, and waits for the next`);
  }
}

/**
 * An outage that full storage has caused. Unlike a rejected write, this one may have been stored.
 */
export class InsufficientStorageError extends Error {}

/** A {@linkcode DatabaseRejectedError} as clients see it, without the driver's message. */
export class RequestRejectedError extends RpcError {
  override name = "RequestRejectedError";
  override readonly cause: DatabaseRejectedError;

  constructor(cause: DatabaseRejectedError) {
    // The client matches the suffix: an earlier attempt of a rejected write may have been applied.
    super(GrpcCode.FAILED_PRECONDITION, `kvorum: ${cause.message}: request rejected`);
    this.cause = cause;
  }
}

/** A write was not appended, because the storage lacks the space to apply it. */
export class NoRoomError extends RpcError {
  override name = "NoRoomError";
  /** Whether the write would fit now. */
  readonly fitsNow: () => boolean;

  /** Clients match the last phrase, and retry a smaller range after "deletes too much data". */
  constructor(neededBytes: number, isGrowth: boolean, fitsNow: () => boolean) {
    const problem = isGrowth ? "does not fit" : "deletes too much data at once";
    super(
      GrpcCode.RESOURCE_EXHAUSTED,
      `kvorum: the request ${problem}: the store needs ${neededBytes} free bytes to apply it, and ` +
        "its storage is full: database space exceeded",
    );
    this.fitsNow = fitsNow;
  }
}

/** The error of a request that has waited too long. */
export function timedOut(): MemberError {
  return new MemberError("timed out", "The request timed out; a write may still take effect");
}

/**
 * The error of an instance that cannot catch up, because the log is trimmed faster than it reads.
 */
export function fallsBehind(kind: string): DatabaseUnavailableError {
  const problem = "the store changes faster than this instance can read it";
  return new DatabaseUnavailableError(kind, new Error(problem), problem);
}

/** The error for a read of a database that another may have replaced. */
export function deposedError(kind: string): DatabaseUnavailableError {
  const problem = "the server is read-only, as a provider makes a full database; it may be a " +
    "deposed primary too, so only serializable reads are served";
  return new DatabaseUnavailableError(kind, new Error(problem), problem);
}

/** Whether a database call failed in a way that leaves the instance usable. */
export function isDatabaseFailure(
  error: unknown,
): error is DatabaseUnavailableError | RequestRejectedError {
  return error instanceof DatabaseUnavailableError || error instanceof RequestRejectedError;
}

/** Whether a full database may have caused a call's failure. */
export function mayBeFull(error: unknown): boolean {
  return error instanceof RequestRejectedError ||
    error instanceof DatabaseUnavailableError && error.cause instanceof InsufficientStorageError;
}

/** An error's message, followed by that of its cause. */
export function explain(error: Error): string {
  const cause = error.cause === undefined ? "" : messageOf(error.cause);
  return error.message.endsWith(cause) ? error.message : `${error.message}: ${cause}`;
}

/**
 * A store's data or a backup is corrupt, incomplete or from a newer release. Retrying does not
 * help, and a running instance stops.
 *
 * @example Reject a file that is not a backup
 * ```ts
 * import { restoreStore, StoreDataError } from "@kvorum/kvorum/serverless";
 *
 * using kv = await Deno.openKv(":memory:");
 * try {
 *   await restoreStore(new Uint8Array(100), { kv });
 * } catch (error) {
 *   if (!(error instanceof StoreDataError)) throw error;
 *   console.log(error.message);
 * }
 * ```
 */
export class StoreDataError extends Error {
  /** The name of the class. */
  override name = "StoreDataError";
}

/** The error for a stored snapshot that is corrupt or needs a newer release. */
export function unloadableSnapshot(cause: unknown): StoreDataError {
  return new StoreDataError(`Cannot load the store's snapshot: ${messageOf(cause)}`, { cause });
}

/** Gives a failure of a store's pages the type that it has in other database calls. */
export function asRequestError(error: unknown): unknown {
  if (error instanceof DatabaseRejectedError) return new RequestRejectedError(error);
  if (!(error instanceof CorruptedPageError)) return error;
  return new StoreDataError(error.message, { cause: error });
}

/**
 * The error for a request that needs a higher feature level than this instance may raise the store
 * to.
 */
export function levelHeldBack(required: number, level: number): RpcError {
  return new RpcError(
    GrpcCode.FAILED_PRECONDITION,
    `kvorum: the request requires feature level ${required}, and the store is at level ${level}; ` +
      `upgrade all instances, then set featureLevel to ${required} (--feature-level in the command)`,
  );
}
