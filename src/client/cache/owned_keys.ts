/**
 * The state behind `leasing`, the linearizable cache. `OwnedKeys` tracks the session and the keys
 * that this client owns, and `OwnedKey` holds one cached value. `leasing.ts` intercepts the calls.
 */
import { concatBytes, equalBytes, latin1, latin1Bytes } from "../../base/bytes.ts";
import { messageOf } from "../../base/error_message.ts";
import { abortable } from "../../platform/abortable.ts";
import { waitAtMost } from "../../platform/wait.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { KvorumError, OutcomeUnknownError } from "../errors.ts";
import { CLEANUP_MS } from "../limits.ts";
import { endSession, Session } from "../recipes/sessions/session.ts";
import { withWaitLimits } from "../recipes/wait.ts";
import { compare, op } from "../kv/txn.ts";
import type { Watch, WatchEvent } from "../watch/watch.ts";
import type { KeyValue } from "../../proto/kv.ts";
import { KeyWatches } from "./key_watches.ts";

/**
 * The value that a writer puts in an owner key to request its release. Ref: etcd
 * client/v3/leasing/kv.go.
 */
export const REVOKE = "REVOKE";
/** The pause after a session could not be opened. */
const RETRY_MS = 2_000;

/**
 * The name of the session's marker: a key without data that exists while the session lasts.
 *
 * Safety: the marker is named like a lock's key, so a serverless store protects its lease from
 * wrong wall clocks, as it does for locks.
 */
function markerOf({ lease }: Pick<Session, "lease">): string {
  return `~session/${lease.toString(16)}`;
}

/** The user may not write the marker. Unlike an outage, this fails the read. */
class MarkerDeniedError extends KvorumError {}

/** The session's TTL and the cache's capacity. */
export interface OwnedKeysOptions {
  readonly ttlSeconds: number;
  readonly keysMax: number;
}

/**
 * The keys that this client owns. Each has an owner key below the prefix, attached to the session's
 * lease. One watch on the prefix receives requests to release them.
 *
 * Safety: a cached value is dropped before its owner key is deleted, and when the lease may have
 * expired.
 */
export class OwnedKeys {
  readonly #client: KvorumClient;
  readonly #prefix: Uint8Array;
  readonly #options: OwnedKeysOptions;
  /** By the `latin1` name of the key, which keeps binary keys distinct. */
  readonly #keys = new Map<string, OwnedKey>();
  /** Background tasks. None rejects. */
  readonly #tasks = new Set<Promise<void>>();
  readonly #watches: KeyWatches;
  #session: Session | null = null;
  #isOpening = false;
  #retryAtMs = -Infinity;
  #isClosed = false;

  constructor(client: KvorumClient, prefix: Uint8Array, options: OwnedKeysOptions) {
    this.#client = client;
    this.#prefix = prefix;
    this.#options = options;
    this.#watches = new KeyWatches(client, {
      onWrite: (name, revision) => this.#keys.get(name)?.written(revision),
      onLost: (name) => this.#releaseForAWhile(name),
    });
  }

  /** The live session, or null if there is none. */
  get session(): Session | null {
    return this.#session?.isLive ? this.#session : null;
  }

  /** The key that records the ownership of a key. */
  ownerKeyOf(key: Uint8Array): Uint8Array {
    return concatBytes([this.#prefix, key]);
  }

  /** A key's state, if it is tracked and the session is live. */
  get(name: string): OwnedKey | undefined {
    return this.session === null ? undefined : this.#keys.get(name);
  }

  /** All tracked keys. */
  entries(): Iterable<[string, OwnedKey]> {
    return this.#keys;
  }

  /** Starts tracking a key if necessary. Beyond `keysMax`, the oldest key is released. */
  getOrAdd(name: string): OwnedKey {
    const found = this.#keys.get(name);
    if (found !== undefined) return found;
    const owned = new OwnedKey();
    this.#keys.set(name, owned);
    const [oldest] = this.#keys.keys();
    if (this.#keys.size > this.#options.keysMax) this.release(oldest);
    return owned;
  }

  /** Whether this state of the key is still the tracked one, in the same session. */
  has(session: Session, name: string, owned: OwnedKey): boolean {
    return this.session === session && this.#keys.get(name) === owned;
  }

  /**
   * Returns the session, opening it if necessary. Null if that fails or another call is opening it.
   * @throws {KvorumError} `PERMISSION_DENIED` if the user may not write the session's marker
   */
  async openSession(wait: WaitOptions): Promise<Session | null> {
    const { session } = this;
    const { clock } = this.#client;
    if (session !== null) return session;
    if (this.#isClosed || this.#isOpening || clock.nowMs() < this.#retryAtMs) return null;
    this.#isOpening = true;
    try {
      return await withWaitLimits(this.#client, wait, null, (signal) => this.#openSession(signal));
    } catch (error) {
      if (!(error instanceof KvorumError) || error instanceof MarkerDeniedError) throw error;
      this.#retryAtMs = clock.nowMs() + RETRY_MS;
      return null;
    } finally {
      this.#isOpening = false;
    }
  }

  /** Starts to watch a key that was acquired at a revision, for writes that bypass its owner. */
  watch(name: string, revision: number): void {
    this.#watches.add(name, revision);
  }

  /** Whether a key below the prefix is a session's marker, which stands for no cached key. */
  isMarker(kv: { readonly key: Uint8Array; readonly lease: bigint }): boolean {
    return equalBytes(kv.key, this.ownerKeyOf(latin1Bytes(markerOf(kv))));
  }

  /** Drops a key from the cache, then deletes its owner key. */
  release(name: string, since: number = this.#keys.get(name)?.since ?? 0): Promise<void> {
    this.#forget(name);
    const session = this.#session;
    if (session === null || since === 0) return Promise.resolve();
    if (name === markerOf(session)) {
      // A range write of etcd's client has revoked the marker key too. Without it, a wrong wall
      // clock could end the lease early, so the cache is dropped with its session.
      this.#clear();
      this.#retryAtMs = this.#client.clock.nowMs() + RETRY_MS;
      return this.#run(endSession(session));
    }
    return this.deleteOwnerKey(session, name, since);
  }

  /** Releases all keys and closes the session. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const session = this.#session;
    this.#clear();
    await session?.close();
    await Promise.all(this.#tasks);
  }

  async #openSession(signal: AbortSignal): Promise<Session | null> {
    const expired = this.#session;
    this.#clear();
    if (expired !== null) await abortable(endSession(expired), signal);
    const session = await Session.open(this.#client, {
      ttlSeconds: this.#options.ttlSeconds,
      signal,
    });
    try {
      const watch = this.#client.watch({ prefix: this.#prefix }, { signal: session.lost });
      // Safety: a failover may lose any later read of the cache, and its ownership with it.
      watch.history.readRevision = Infinity;
      await abortable(watch.opened(), signal);
      await this.#mark(session, signal);
      if (!this.#isClosed) {
        this.#session = session;
        this.#run(this.#follow(session, watch));
        return session;
      }
      await watch.close();
    } catch (error) {
      await waitAtMost(this.#client.clock, CLEANUP_MS, endSession(session));
      throw error;
    }
    await endSession(session);
    return null;
  }

  /** Writes the session's marker key. Open the watch first, or a revocation could be missed. */
  async #mark(session: Session, signal: AbortSignal): Promise<void> {
    const marker = this.ownerKeyOf(latin1Bytes(markerOf(session)));
    try {
      await this.#client.put(marker, "", { lease: session.lease, signal });
    } catch (error) {
      if (Object(error).code !== "PERMISSION_DENIED") throw error;
      const advice = 'leasing needs readwrite permission on "~session/" below its prefix';
      throw new MarkerDeniedError("PERMISSION_DENIED", `${messageOf(error)}; ${advice}`, {
        cause: error,
      });
    }
  }

  #clear(): void {
    this.#keys.clear();
    this.#watches.clear();
    this.#session = null;
  }

  #forget(name: string): void {
    this.#keys.delete(name);
    this.#watches.delete(name);
  }

  /**
   * Why the pause: the next read would otherwise acquire the key again before a writer sees its
   * release. Ref: etcd client/v3/leasing/cache.go.
   */
  #releaseForAWhile(name: string, since?: number): void {
    this.release(name, since);
    this.getOrAdd(name).denied(this.#client.clock.nowMs());
  }

  #run(task: Promise<void>): Promise<void> {
    this.#tasks.add(task);
    return task.finally(() => this.#tasks.delete(task));
  }

  /** Handles events on the prefix. When the watch ends, so do the session and all ownership. */
  async #follow(session: Session, watch: Watch): Promise<void> {
    try {
      for await (const { revision, events } of watch) {
        for (const event of events) this.#onEvent(session, revision, event);
      }
    } catch {
      // The session was lost or events were missed, so the owned keys are no longer known.
    }
    if (this.#session === session) this.#clear();
    await endSession(session);
  }

  #onEvent(session: Session, revision: number, { type, kv }: WatchEvent): void {
    const name = latin1(kv.key.subarray(this.#prefix.length));
    const owned = this.#keys.get(name);
    if (owned !== undefined) {
      owned.changedAt = revision;
      if (type === "delete" && owned.since > 0 && revision > owned.since) {
        this.#forget(name);
      }
    }
    if (type !== "put" || kv.lease !== session.lease || kv.text() !== REVOKE) return;
    this.#releaseForAWhile(name, kv.createRevision);
  }

  /** Deletes an owner key, retrying for as long as the session is live. */
  deleteOwnerKey(session: Session, name: string, since: number): Promise<void> {
    return this.#run(this.#deleteOwnerKey(session, name, since));
  }

  async #deleteOwnerKey(session: Session, name: string, since: number): Promise<void> {
    const key = latin1Bytes(name);
    const ownerKey = this.ownerKeyOf(key);
    while (session.isLive) {
      try {
        await this.#client.txn()
          .when(compare.createRevision(ownerKey, "==", since))
          .do(op.delete(ownerKey))
          .commit({ signal: session.lost });
        return;
      } catch (error) {
        // Retry an unknown outcome. After any other error, the key is left to the lease.
        if (!(error instanceof OutcomeUnknownError)) return;
      }
    }
  }
}

/**
 * The minimum interval between attempts to acquire a key that another client owns or wants to
 * write.
 */
const DENIED_PAUSE_MS = 2_000;

/** The ownership state and cached value of one key. */
export class OwnedKey {
  /** The revision at which the key was acquired; zero while it is not owned. */
  since = 0;
  /** The last revision at which the owner key was seen to change. */
  changedAt = 0;
  /** The cached key; null if it does not exist, undefined if it must be read. */
  kv: KeyValue | null | undefined = undefined;
  /** The store's revision when the key was read. */
  revision = 0;
  /**
   * This client's writes in flight. Safety: other clients may see one before its response arrives,
   * so nothing is cached meanwhile.
   */
  #writes = 0;
  /** Incremented by each write, so that a read that began before it is not cached. */
  #generation = 0;
  /** The last revision at which the watch has reported a write of the key. */
  #writtenAt = 0;
  #deniedAtMs = -Infinity;
  #isAcquiring = false;

  /** Whether reads may be served from memory. */
  get isCached(): boolean {
    return this.since > 0 && this.kv !== undefined;
  }

  /** Whether an attempt to acquire the key is worthwhile. */
  mayAcquire(nowMs: number): boolean {
    return this.since === 0 && !this.#isAcquiring && nowMs - this.#deniedAtMs >= DENIED_PAUSE_MS;
  }

  /** Records that an attempt to acquire the key has begun. */
  beginAcquire(): void {
    this.#isAcquiring = true;
  }

  /**
   * Records that the key was acquired at a revision.
   * @returns false if the owner key has changed since
   */
  acquired(revision: number): boolean {
    if (this.changedAt > revision) return false;
    this.since = revision;
    return true;
  }

  /** Records that the key was not acquired. */
  denied(nowMs: number): void {
    this.#isAcquiring = false;
    this.#deniedAtMs = nowMs;
  }

  /** Invalidates the cached value before a write of this client. */
  beginWrite(): void {
    this.#writes++;
    this.#generation++;
    this.kv = undefined;
  }

  /** Invalidates the cached value if it is older than a write that the key's watch reports. */
  written(revision: number): void {
    this.#writtenAt = revision;
    if (revision > this.revision) this.kv = undefined;
  }

  /** Records the end of a write of this client. */
  endWrite(): void {
    this.#writes--;
  }

  /**
   * Called before the key is read from the cluster.
   * @returns a function that caches the response if the key is owned and was not written meanwhile
   */
  beginRead(): (kv: KeyValue | null, revision: number) => void {
    const generation = this.#generation;
    return (kv, revision) => {
      if (this.since === 0 || this.#writes > 0 || this.#generation !== generation) return;
      if (revision < this.#writtenAt) return;
      this.kv = kv;
      this.revision = revision;
    };
  }
}
