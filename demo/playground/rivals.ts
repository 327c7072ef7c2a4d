import { KvorumError, Lock, Session } from "@kvorum/kvorum";
import type { Playground } from "./playground.ts";

/** The name of the lock. */
const LOCK = "rivals/lock";
/** Delay before a client retries after its member has failed. */
const RETRY_MS = 500;

/** The state of one competing client. */
export interface RivalView {
  /** The member that it is connected to. */
  readonly name: string;
  /** Whether it holds the lock, waits for it, or has no session. */
  readonly state: "holds" | "waits" | "out";
  /** When that state began, on the `performance.now()` clock. */
  readonly sinceMs: number;
  /** The fencing token, which grows with each holder. Null unless it holds the lock. */
  readonly token: number | null;
}

/** Options of {@linkcode Rivals}. */
export interface RivalsOptions {
  readonly playground: Playground;
  /** Called when the state of a client changes. */
  readonly onChange: (rivals: readonly RivalView[]) => void;
  /**
   * The members to connect to, one per client.
   * @default {the first two}
   */
  readonly names?: readonly string[];
  /**
   * How long (ms) each client holds the lock.
   * @default {3000}
   */
  readonly holdMs?: number;
  /**
   * The session TTL: how long the lock outlives a holder whose member has died.
   * @default {5}
   */
  readonly ttlSeconds?: number;
}

/**
 * Clients that take turns with a lock, each through its own member. If the holder's member dies,
 * the lock passes on when the holder's session expires.
 */
export class Rivals implements AsyncDisposable {
  readonly #options: RivalsOptions;
  readonly #views = new Map<string, RivalView>();
  readonly #closing = new AbortController();
  readonly #ended: Promise<unknown>;

  constructor(options: RivalsOptions) {
    this.#options = options;
    const { playground, names = playground.names.slice(0, 2) } = options;
    for (const name of names) this.#setState(name, "out");
    this.#ended = Promise.all(names.map((name) => this.#compete(name)));
  }

  /** Stops the clients. That takes a few seconds if one's member is down. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await this.#ended;
  }

  #setState(name: string, state: RivalView["state"], token: number | null = null): void {
    const known = this.#views.get(name);
    if (known?.state === state && known.token === token) return;
    this.#views.set(name, { name, state, token, sinceMs: performance.now() });
    this.#options.onChange([...this.#views.values()]);
  }

  async #compete(name: string): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      try {
        await this.#holdSession(name, signal);
      } catch (error) {
        if (!(error instanceof KvorumError) && !signal.aborted) throw error;
        await pause(RETRY_MS, signal);
      }
    }
    this.#setState(name, "out");
  }

  /** Takes turns until the session ends. */
  async #holdSession(name: string, signal: AbortSignal): Promise<void> {
    const { playground, ttlSeconds = 5 } = this.#options;
    const session = await Session.open(playground.client(name), { ttlSeconds, signal });
    session.lost.addEventListener("abort", () => this.#setState(name, "out"));
    while (session.isLive && !signal.aborted) {
      try {
        await this.#takeTurn(name, session, signal);
      } catch (error) {
        // The session can outlive an outage of its member, so try another turn.
        if (!(error instanceof KvorumError) && !signal.aborted) throw error;
        await pause(RETRY_MS, AbortSignal.any([signal, session.lost]));
      }
    }
    await session.close();
  }

  async #takeTurn(name: string, session: Session, signal: AbortSignal): Promise<void> {
    this.#setState(name, "waits");
    const lock = await Lock.acquire(session, LOCK, { signal });
    this.#setState(name, "holds", lock.token);
    await pause(this.#options.holdMs ?? 3_000, AbortSignal.any([signal, lock.lost]));
    await lock.release();
  }
}

/** Waits for `durationMs`, or until the signal aborts. */
function pause(durationMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, durationMs);
    signal.addEventListener("abort", end);
    if (signal.aborted) end();
  });
}
