/** A client's optimistic writes, from the call of a store's method until the server's response. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { rejectUnknownOptions } from "../../platform/unknown_options.ts";
import type { KvorumClient } from "../client.ts";
import { type Data, toBytes } from "../data.ts";
import { distinctName, KeyValue } from "../kv/key_value.ts";
import { compare, op } from "../kv/txn.ts";
import { USER_LEAVING_EVENT } from "../recipes/live/live.ts";
import type { Held } from "../recipes/sessions/hold.ts";
import { SessionLostError } from "../recipes/sessions/session.ts";
import { latestWriter } from "../wrappers/latest_writer.ts";
import { trackWrite } from "./locked_writes.ts";

/** Options of a store's write. */
export interface StoreWriteOptions {
  /**
   * The value of `useLock` or `lockStore`. The write fails with a `SessionLostError` unless the
   * server finds that this lock is still held. It also fails if this is null or undefined.
   */
  readonly lock?: Pick<Held, "key" | "token"> | null | undefined;
}

/** A put or a delete of one key. */
export interface Write {
  /** The key with its new value. Its revisions are 0. */
  readonly kv: KeyValue;
  readonly isDelete: boolean;
  readonly lock: Pick<Held, "key" | "token"> | null;
  /** Aborts when the write's user is gone. */
  readonly signal: AbortSignal;
}

/** The server's response to a write. */
export interface Receipt {
  readonly write: Write;
  readonly revision: number;
  /** False for the delete of a missing key, which no watch reports. */
  readonly hasEvent: boolean;
}

/** A view that shows the writes in its range. Names are those of `distinctName`. */
export interface WriteObserver {
  /** A key's latest write has begun, or has failed with `error`. */
  onWrite(name: string, key: Uint8Array, error: Error | null): void;
  onReceipt(name: string, receipt: Receipt): void;
  /** The user is leaving. The view must drop all writes, and must not call its subscribers yet. */
  onDiscard(): void;
}

/** The writes to one key that have no response yet. */
interface Line {
  latest: Write;
  readonly save: (write: Write) => Promise<Receipt>;
}

const byClient = /* @__PURE__ */ new WeakMap<KvorumClient, PendingWrites>();

/** Sends a client's writes, in order for each key, and tells its views about them. */
export class PendingWrites {
  readonly #client: KvorumClient;
  readonly #lines = new Map<string, Line>();
  readonly #observers = new Set<WriteObserver>();
  #user = new AbortController();
  /** The calls of `write` that have not ended, including discarded ones. */
  #callCount = 0;

  private constructor(client: KvorumClient) {
    this.#client = client;
  }

  /** Returns the instance that all stores of a client share. */
  static of(client: KvorumClient): PendingWrites {
    const writes = byClient.get(client) ?? new PendingWrites(client);
    byClient.set(client, writes);
    return writes;
  }

  /** Returns a key's latest write, if it has no response yet. */
  latest(name: string): Write | undefined {
    return this.#lines.get(name)?.latest;
  }

  /** Reports the writes in progress and all later ones, until the returned function is called. */
  observe(observer: WriteObserver): () => void {
    this.#observers.add(observer);
    this.#updateListeners();
    for (const [name, { latest }] of this.#lines) observer.onWrite(name, latest.kv.key, null);
    return () => {
      this.#observers.delete(observer);
      this.#updateListeners();
    };
  }

  /**
   * Shows a write at once, and sends it. A failure goes to the views, so event handlers need not
   * catch one.
   *
   * @param encode Returns the value to put. Null deletes the key.
   * @returns whether the write, or a later one that replaces it, was stored
   * @throws {TypeError} if an option is unknown
   */
  write(
    key: Uint8Array,
    encode: (() => Data) | null,
    options: StoreWriteOptions = {},
  ): Promise<boolean> {
    // Safety: a misspelled `lock` must not make the write unconditional.
    rejectUnknownOptions(options, ["lock"]);
    const name = distinctName(unstored(key, EMPTY_BYTES));
    let write: Write;
    try {
      // Safety: `useLock` returns null once the lock is lost.
      if ("lock" in options && !options.lock) throw lockLostError();
      const kv = unstored(key, encode ? toBytes(encode(), "value") : EMPTY_BYTES);
      write = { kv, isDelete: !encode, lock: options.lock ?? null, signal: this.#user.signal };
    } catch (error) {
      this.#report(name, key, error as Error);
      return Promise.resolve(false);
    }
    return this.#save(name, write);
  }

  async #save(name: string, write: Write): Promise<boolean> {
    const client = this.#client;
    const line = this.#lines.get(name) ??
      { latest: write, save: latestWriter(client, (it: Write) => send(client, it)) };
    line.latest = write;
    this.#lines.set(name, line);
    this.#callCount++;
    this.#updateListeners();
    // A subscriber may write again, so this write must be in line before it is reported.
    const saving = line.save(write);
    if (write.lock !== null) trackWrite(client, write.lock.key, saving);
    // A client that closes, as when its component unmounts, waits briefly for the last value.
    // deno-lint-ignore kvorum/no-silent-catch -- the views get the failure below
    const untilSaved = async () => void await Promise.allSettled([saving]);
    client.shutdown.releases.add(untilSaved);
    this.#report(name, write.kv.key, null);
    try {
      const receipt = await saving;
      if (this.#lines.get(name) !== line || receipt.write !== write) return true;
      if (line.latest === write) this.#lines.delete(name);
      for (const observer of this.#observers) observer.onReceipt(name, receipt);
      return true;
    } catch (error) {
      // A later write replaces this one, so only the latest has a failure to show.
      if (this.latest(name) !== write) return false;
      this.#lines.delete(name);
      this.#report(name, write.kv.key, error as Error);
      return false;
    } finally {
      client.shutdown.releases.delete(untilSaved);
      this.#callCount--;
      this.#updateListeners();
    }
  }

  #report(name: string, key: Uint8Array, error: Error | null): void {
    for (const observer of [...this.#observers]) observer.onWrite(name, key, error);
  }

  /** Wrappers share their client's status, so an unused instance must leave no listener on it. */
  #updateListeners(): void {
    const isUsed = this.#callCount > 0 || this.#observers.size > 0;
    const update = isUsed ? "addEventListener" : "removeEventListener";
    this.#client.status[update](USER_LEAVING_EVENT, this.#discard);
    this.#client.status[update]("userchange", this.#onUserChange);
  }

  readonly #discard = (): void => {
    this.#lines.clear();
    for (const observer of this.#observers) observer.onDiscard();
  };

  /** Safety: a write that still waits must not be sent as the next user. */
  readonly #onUserChange = (): void => {
    this.#discard();
    this.#user.abort();
    this.#user = new AbortController();
  };
}

async function send(client: KvorumClient, write: Write): Promise<Receipt> {
  const { kv: { key, value }, isDelete, lock, signal } = write;
  const conditions = lock ? [compare.createRevision(lock.key, "==", lock.token)] : [];
  const outcome = await client.txn().when(...conditions)
    .do(isDelete ? op.delete(key) : op.put(key, value))
    .commit({ signal });
  if (!outcome.succeeded) throw lockLostError();
  const [result] = outcome.results;
  const hasEvent = !("deleted" in result) || result.deleted > 0;
  return { write, revision: outcome.revision, hasEvent };
}

function unstored(key: Uint8Array, value: Uint8Array): KeyValue {
  return new KeyValue({ key, value, createRevision: 0, modRevision: 0, version: 0, lease: 0n });
}

function lockLostError(): SessionLostError {
  return new SessionLostError("the write's lock is not held");
}
