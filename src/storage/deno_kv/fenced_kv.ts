import { sleep } from "../../base/sleep.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { messageOf } from "../../base/error_message.ts";
import { StorageError, StorageLockedError, StorageTakenError } from "../errors.ts";
import type { LockFile } from "../file/lock_file.ts";
import { corruptionError } from "../frame_log/object_record.ts";
import { retryWhileLocked } from "../sqlite_retry.ts";

/** The value of the owner key: how the owner verifies its ownership. These strings are stored. */
const Mode = {
  /** It reads the owner key for every check. */
  Checks: "asks",
  /** It holds a lock file, and reads the owner key only once per `TRUST_MS`. */
  Trusts: "trusts",
  /** It is waiting for a trusting owner's interval to end. */
  Waits: "waits",
} as const;

/** How long an owner with a lock file relies on its last check. */
export const TRUST_MS = 1_000;
/** How long a new owner that bypassed the lock file waits for the previous one to notice. */
const TAKEOVER_WAIT_MS = 1.5 * TRUST_MS;

/**
 * A Deno KV database with a single writer. The last caller of `claim` is the owner. Every commit
 * checks the owner key's versionstamp, so an earlier owner's writes fail atomically. This is the
 * only protection where no lock is available, as between two isolates on Deno Deploy.
 */
export class FencedKv {
  readonly description: string;
  #kv: Deno.Kv;
  #isClosed = false;
  /** Set while the database is being reopened; new calls wait for it. */
  #reopening: Promise<void> | null = null;
  #callCount = 0;
  #onIdle: (() => void) | null = null;
  /** The owner key's versionstamp after this owner's claim. */
  #claim: Deno.AtomicCheck;

  constructor(kv: Deno.Kv, ownerKey: Deno.KvKey, description: string) {
    this.#kv = kv;
    this.#claim = { key: ownerKey, versionstamp: null };
    this.description = description;
  }

  /**
   * Takes ownership.
   *
   * Safety: a previous owner that trusts its lock file may still serve reads. A claimant that
   * locked that same file knows that the previous owner is gone; any other waits out the trust
   * interval. Both run on one machine with one clock, since a lock file is only used locally.
   * @param lockFile The lock held by this process, if any.
   */
  async claim(lockFile: LockFile | null): Promise<void> {
    const { key } = this.#claim;
    const bypassesLock = lockFile === null || lockFile.wasMissing;
    for (;;) {
      const owner = await this.get(key);
      const hasWaited = owner.versionstamp !== null &&
        owner.versionstamp === this.#claim.versionstamp;
      const waits = !hasWaited &&
        (owner.value === Mode.Waits || (owner.value === Mode.Trusts && bypassesLock));
      const mode = waits ? Mode.Waits : lockFile === null ? Mode.Checks : Mode.Trusts;
      const result = await this.#explained(() =>
        this.#kv.atomic().check(owner).set(key, mode).commit()
      );
      if (!result.ok) continue;
      this.#claim = { key, versionstamp: result.versionstamp };
      if (!waits) return;
      await sleep(PLATFORM_CLOCK, TAKEOVER_WAIT_MS);
    }
  }

  /** Commits an atomic operation durably, if this is still the owner. */
  async commit(fill: (operation: Deno.AtomicOperation) => void): Promise<void> {
    const { ok: isOwner } = await this.#explained(() => {
      const operation = this.#kv.atomic().check(this.#claim);
      fill(operation);
      return operation.commit();
    });
    if (!isOwner) throw new StorageTakenError(this.description);
  }

  /**
   * Verifies that no later owner has claimed the database.
   * @throws {StorageTakenError}
   */
  async checkClaim(): Promise<void> {
    const { key, versionstamp } = this.#claim;
    const owner = await this.get(key);
    if (owner.versionstamp !== versionstamp) throw new StorageTakenError(this.description);
  }

  /** Reads one key. */
  get(key: Deno.KvKey): Promise<Deno.KvEntryMaybe<unknown>> {
    return this.#explained(() => this.#kv.get(key));
  }

  /** Reads all keys under a prefix, in order. */
  async *list(prefix: Deno.KvKey): AsyncGenerator<Deno.KvEntry<unknown>> {
    await this.#enter();
    try {
      yield* this.#kv.list({ prefix }, { batchSize: 200 });
    } catch (error) {
      throw explainKvError(error, this.description);
    } finally {
      this.#leave();
    }
  }

  async #explained<T>(call: () => Promise<T>): Promise<T> {
    await this.#enter();
    try {
      return await retryWhileLocked(call);
    } catch (error) {
      throw explainKvError(error, this.description);
    } finally {
      this.#leave();
    }
  }

  async #enter(): Promise<void> {
    while (this.#reopening !== null) await this.#reopening;
    this.#callCount++;
  }

  #leave(): void {
    if (--this.#callCount === 0) this.#onIdle?.();
  }

  /**
   * Closes the database, runs `work`, and continues with the result of `open`, also if `work`
   * fails. Other calls wait meanwhile. If `open` fails, the database stays closed and all later
   * calls fail.
   */
  async whileClosed(work: () => Promise<void>, open: () => Promise<Deno.Kv>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#reopening = promise;
    try {
      if (this.#callCount > 0) await new Promise<void>((resolve) => this.#onIdle = resolve);
      this.close();
      try {
        await work();
      } finally {
        this.#kv = await open();
        this.#isClosed = false;
      }
    } catch (error) {
      throw explainKvError(error, this.description);
    } finally {
      this.#reopening = this.#onIdle = null;
      resolve();
    }
  }

  /** Closes the database. */
  close(): void {
    if (!this.#isClosed) this.#kv.close();
    this.#isClosed = true;
  }
}

/** Fragments of SQLite's and Deno KV's messages for corrupted pages, schemas, keys and values. */
const CORRUPTION_SIGNS: readonly string[] = [
  "not a database",
  "malformed",
  "unsupported file format",
  "no such column",
  "no such table",
  "Invalid column type",
  "value encoding",
  "not deserialize",
  "invalid utf8",
  "invalid tag",
];

/**
 * Converts a Deno KV error into a storage error with advice. SQLite's errors have no code, only
 * text.
 */
export function explainKvError(error: unknown, what: string): Error {
  if (error instanceof StorageError) return error;
  const message = messageOf(error);
  if (CORRUPTION_SIGNS.some((sign) => message.includes(sign))) {
    return corruptionError(`${what}: ${message}`, error);
  }
  if (/locked/.test(message)) {
    return new StorageLockedError(
      `Cannot use ${what}: another process is using it. Stop that process, or choose another path`,
      { cause: error },
    );
  }
  return new StorageError(`Cannot use ${what}: ${adviceFor(error, message)}`, { cause: error });
}

function adviceFor(error: unknown, message: string): string {
  if (error instanceof Deno.errors.NotCapable) {
    return "Deno denied access. Run with --allow-read and --allow-write";
  }
  if (/unable to open/.test(message)) {
    return "there is no such directory, or it cannot be written. Create it, or choose another path";
  }
  if (/read-?only/.test(message)) {
    return "it is read-only. Make it writable, or choose another path";
  }
  if (/full/.test(message)) {
    return "the disk is full. Free some space and restart; no acknowledged write is lost";
  }
  return message;
}
