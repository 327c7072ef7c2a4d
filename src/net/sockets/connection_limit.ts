import type { Clock } from "../../base/clock.ts";
import { NETWORK } from "./network.ts";

/** Descriptors that are kept free for peers, storage and the log. */
const SPARE_DESCRIPTORS = 160;
/** One probe reserves capacity for at least this many connections. */
const STEP_CONNECTIONS_MIN = 16;
/** Each probe also opens the spare descriptors, so its step grows to this share of the count. */
const STEP_SHARE = 1 / 16;
/** The minimum interval between probes after one has failed. */
const RETRY_MS = 1_000;

/** One port's share of a {@linkcode ConnectionLimit}. */
export interface ConnectionCount {
  /** Counts an accepted connection. Returns false, without counting it, if it must be closed. */
  enter(): boolean;
  /** Releases a counted connection. */
  leave(): void;
}

/** Options of {@linkcode ConnectionLimit}. */
export interface ConnectionLimitOptions {
  readonly clock: Clock;
  /** Called when the limit is reached, and when capacity is available again. */
  readonly onFull: (isFull: boolean, count: number) => void;
}

/**
 * Limits the connections of all ports by the free file descriptors. A process without any can
 * neither write its log nor reach its peers.
 *
 * Why it probes: Deno reveals the descriptor limit only with all permissions, and files use
 * descriptors too. A probe runs only when the count passes its previous maximum.
 */
export class ConnectionLimit {
  readonly #options: ConnectionLimitOptions;
  #count = 0;
  /** The number of connections that the last successful probe allows. */
  #capacity = 0;
  #isFull = false;
  #retryAtMs = -Infinity;

  constructor(options: ConnectionLimitOptions) {
    this.#options = options;
  }

  /** The number of open connections. */
  get count(): number {
    return this.#count;
  }

  /**
   * Registers a port.
   *
   * @param reserved The port may have this many connections even at the limit.
   * @param closeIdle Closes the port's unused connections, and returns whether there were any.
   */
  port(reserved: number, closeIdle: () => boolean): ConnectionCount {
    let own = 0;
    return {
      enter: () => {
        const hasCapacity = own < reserved || this.#count < this.#capacity || this.#probe();
        if (!hasCapacity && !closeIdle()) return false;
        own++;
        this.#count++;
        return true;
      },
      leave: () => {
        own--;
        this.#count--;
      },
    };
  }

  #probe(): boolean {
    const nowMs = this.#options.clock.nowMs();
    if (nowMs < this.#retryAtMs) return false;
    const wanted = Math.max(Math.floor(STEP_SHARE * this.#count), STEP_CONNECTIONS_MIN);
    const step = freeDescriptors(SPARE_DESCRIPTORS + wanted) - SPARE_DESCRIPTORS;
    const hasCapacity = step >= STEP_CONNECTIONS_MIN;
    if (hasCapacity) this.#capacity = this.#count + step;
    else this.#retryAtMs = nowMs + RETRY_MS;
    if (hasCapacity === this.#isFull) this.#options.onFull(!hasCapacity, this.#count);
    this.#isFull = !hasCapacity;
    return hasCapacity;
  }
}

/** Counts the free descriptors, up to `countMax`. */
function freeDescriptors(countMax: number): number {
  const opened: Disposable[] = [];
  try {
    while (opened.length < countMax) opened.push(NETWORK.reserveDescriptor());
  } catch {
    // No descriptor is left.
  }
  for (const each of opened) each[Symbol.dispose]();
  return opened.length;
}
