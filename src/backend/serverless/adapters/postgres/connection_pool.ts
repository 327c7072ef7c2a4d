import { assert } from "../../../../base/assert.ts";
import { SqlState, sqlStateOf } from "./classify_error.ts";
import { CONNECT_TIMEOUT_MS } from "./connect.ts";
import { type Client, type Pipeline, type Row, runStatement } from "./driver.ts";
import { PreparedStatements } from "./prepared_statements.ts";
import { withTimeLimit } from "./time_limit.ts";

/** SQLSTATEs after which the connection is unusable, or its server may no longer be the primary. */
const FATAL_STATES = /^(08|25P02|57P|58|XX)/;

/** A connection that the pool holds. */
export interface Connection {
  readonly client: Pick<Client, "query">;
  /** The connection is closed when it has been unused for this long. */
  readonly idleTimeoutMs: number;
  /** A statement to send along with the first one: see {@linkcode Pipeline.setup}. */
  readonly setup?: string;
  /** Closes the connection, or returns it to the application. It never rejects. */
  close(isBroken: boolean): Promise<void>;
}

/** Opens a connection. `onError` reports that it broke afterwards. */
export type Dial = (signal: AbortSignal, onError: () => void) => Promise<Connection>;

/** Settings of a pool. */
export interface PoolOptions {
  readonly dial: Dial;
  /** The most connections, including those that are being opened. */
  readonly size: number;
  /** Called when the server is suspected to have failed or moved. */
  onReset(): void;
  /**
   * Called when the server rejects a write as read-only. Returns whether to replace the
   * connections.
   */
  shouldReconnect(): boolean;
}

/** How a statement runs. */
export interface QueryOptions extends Pick<Pipeline, "afterCommit"> {
  /** A connection that is silent for this long is dropped. */
  readonly timeoutMs: number;
  /** Returns true if the rows show that the server may no longer be the primary. */
  readonly isDemoted?: (rows: readonly Row[]) => boolean;
}

/** A connection and its state. */
interface Slot {
  readonly connection: Connection;
  readonly prepared: PreparedStatements;
  /** Whether to close the connection when its statement ends. */
  isRetired: boolean;
  isSetUp: boolean;
  /**
   * When it is too idle, by the wall clock, which keeps running while the host freezes the
   * instance.
   */
  expiresAtMs: number;
  idleTimer?: ReturnType<typeof setTimeout>;
}

/**
 * Opens connections on demand and closes them when they are idle. Unlike the driver's pool it can
 * drop all connections at once: after a failover, each of them would otherwise cost a timeout.
 */
export class ConnectionPool {
  readonly #options: PoolOptions;
  /** The most recently used connection is last. */
  readonly #idle: Slot[] = [];
  readonly #busy = new Set<Slot>();
  /** When each attempt to connect started, oldest first. */
  readonly #dials = new Map<AbortController, number>();
  readonly #waiters = new Set<PromiseWithResolvers<Slot>>();
  readonly #closings = new Set<Promise<void>>();
  readonly #closed = new AbortController();

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  /** Runs a statement. */
  async query(
    text: string,
    values: readonly unknown[],
    { timeoutMs, isDemoted, afterCommit }: QueryOptions,
  ): Promise<readonly Row[]> {
    const slot = await this.#acquire();
    let isBroken = false;
    try {
      const { connection: { client, setup }, prepared } = slot;
      const pipeline = { setup: slot.isSetUp ? undefined : setup, afterCommit, prepared };
      const running = runStatement(client, text, values, pipeline);
      const rows = await withTimeLimit(running, timeoutMs, "response", this.#closed.signal);
      slot.isSetUp = true;
      isBroken = isDemoted?.(rows) ?? false;
      return rows;
    } catch (error) {
      const state = sqlStateOf(error) ?? "08";
      const mayHaveMoved = state === SqlState.ReadOnly && this.#options.shouldReconnect();
      isBroken = mayHaveMoved || FATAL_STATES.test(state);
      throw error;
    } finally {
      if (isBroken && !slot.isRetired) this.reset();
      this.#busy.delete(slot);
      if (isBroken || slot.isRetired) this.#close(slot, isBroken);
      else this.#release(slot);
      this.#grow();
    }
  }

  /** Rejects all statements and closes all connections, without waiting for the server. */
  async close(): Promise<void> {
    this.#closed.abort(new Error("the database is closed"));
    for (const dial of this.#dials.keys()) dial.abort(this.#closed.signal.reason);
    this.#retireAll();
    await Promise.all(this.#closings);
  }

  async #acquire(): Promise<Slot> {
    this.#closed.signal.throwIfAborted();
    for (let slot = this.#idle.pop(); slot !== undefined; slot = this.#idle.pop()) {
      clearTimeout(slot.idleTimer);
      if (Date.now() <= slot.expiresAtMs) {
        this.#busy.add(slot);
        return slot;
      }
      this.#close(slot, true);
    }
    const waiter = Promise.withResolvers<Slot>();
    this.#waiters.add(waiter);
    this.#grow();
    // The attempt to connect may outlast this wait. It then serves the store's retry.
    const leave = (error: unknown) => this.#waiters.delete(waiter) && waiter.reject(error);
    withTimeLimit(waiter.promise, CONNECT_TIMEOUT_MS, "connection", this.#closed.signal).catch(
      leave,
    );
    return await waiter.promise;
  }

  /** Starts an attempt to connect for each waiter that has no recent one. */
  #grow(): void {
    if (this.#closed.signal.aborted) return;
    const nowMs = performance.now();
    const recentCount =
      [...this.#dials.values()].filter((ms) => nowMs - ms < CONNECT_TIMEOUT_MS).length;
    if (this.#waiters.size <= recentCount) return;
    if (this.#busy.size + this.#dials.size < this.#options.size) return void this.#dial();
    // With a long connect_timeout, the oldest attempt waits for a database that wakes, and the
    // newest makes way for one that may find a moved address.
    if (recentCount === 0 && this.#dials.size > 1) [...this.#dials.keys()].at(-1)!.abort();
  }

  async #dial(): Promise<void> {
    const abort = new AbortController();
    this.#dials.set(abort, performance.now());
    let slot: Slot | undefined;
    try {
      const connection = await this.#options.dial(
        abort.signal,
        () => slot && this.#retire(slot, true),
      );
      this.#dials.delete(abort);
      const prepared = new PreparedStatements();
      slot = { connection, prepared, isRetired: false, isSetUp: false, expiresAtMs: 0 };
      if (this.#closed.signal.aborted) this.#close(slot, false);
      else this.#release(slot);
    } catch (error) {
      this.#dials.delete(abort);
      if (abort.signal.aborted) return this.#grow();
      // At the server's connection limit, the waiters share the connections that exist.
      if (this.#busy.size > 0) return;
      for (const waiter of this.#waiters) waiter.reject(error);
      this.#waiters.clear();
    }
  }

  #release(slot: Slot): void {
    assert(!this.#busy.has(slot), "A connection in use cannot be released");
    const [waiter] = this.#waiters;
    const { idleTimeoutMs } = slot.connection;
    if (waiter !== undefined) {
      this.#waiters.delete(waiter);
      this.#busy.add(slot);
      waiter.resolve(slot);
    } else if (idleTimeoutMs === 0) this.#close(slot, false);
    else {
      slot.expiresAtMs = Date.now() + idleTimeoutMs;
      slot.idleTimer = setTimeout(() => this.#retire(slot, false), idleTimeoutMs);
      this.#idle.push(slot);
    }
  }

  /** Replaces all connections, so that the next statement resolves the server's address again. */
  reset(): void {
    this.#retireAll();
    this.#options.onReset();
  }

  #retireAll(): void {
    for (const slot of [...this.#idle, ...this.#busy]) this.#retire(slot, false);
  }

  #retire(slot: Slot, isBroken: boolean): void {
    slot.isRetired = true;
    const at = this.#idle.indexOf(slot);
    if (at >= 0) this.#close(this.#idle.splice(at, 1)[0], isBroken);
  }

  #close({ connection, idleTimer }: Slot, isBroken: boolean): void {
    clearTimeout(idleTimer);
    const closing = connection.close(isBroken).finally(() => this.#closings.delete(closing));
    this.#closings.add(closing);
  }
}
