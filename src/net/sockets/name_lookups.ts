/**
 * Host name lookups that stay available while some names hang.
 *
 * Why: `getaddrinfo` blocks a thread and cannot be cancelled, and Node.js runs only two at a time.
 * The lookups of abandoned dials to a dead member would queue ahead of those for healthy members.
 */
import type { Clock } from "../../base/clock.ts";
import { dropOldest } from "../../base/maps.ts";
import { abortable } from "../../platform/abortable.ts";

/** A lookup that takes this long is slow. It leaves a peer's dial most of its timeout of 5 s. */
export const SLOW_LOOKUP_MS = 1_000;
/** The names whose last outcome is kept: far more than a cluster has members and endpoints. */
const NAMES_MAX = 1_024;

/** Returns the addresses of a host name, or the host names of an address. */
export type Resolve = (name: string) => Promise<readonly string[]>;

interface Lookup {
  readonly startedAtMs: number;
  readonly result: Promise<readonly string[]>;
}

interface Outcome {
  /** The last result, unless the resolver has since denied that the name exists. */
  readonly known: readonly string[] | null;
  /** Whether the last lookup was slow and failed. */
  readonly hangs: boolean;
}

/** Runs at most one lookup per name, and at most one for all the names that hung last time. */
export class NameLookups {
  readonly #clock: Clock;
  readonly #resolve: Resolve;
  readonly #pending = new Map<string, Lookup>();
  readonly #outcomes = new Map<string, Outcome>();
  /** Resolves when the queued lookups of hanging names have finished. */
  #hangingQueue: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock, resolve: Resolve) {
    this.#clock = clock;
    this.#resolve = resolve;
  }

  /** The resolver's current result, however long it takes. */
  current(name: string): Promise<readonly string[]> {
    return this.#lookupOf(name).result;
  }

  /** The current result or, while the resolver is slow or unavailable, the last one. */
  async currentOrLast(name: string, signal?: AbortSignal): Promise<readonly string[]> {
    signal?.throwIfAborted();
    const { result, startedAtMs } = this.#lookupOf(name);
    const last = () => this.#outcomes.get(name)?.known ?? null;
    const { promise, resolve, reject } = Promise.withResolvers<readonly string[]>();
    const useLast = () => {
      const known = last();
      if (known !== null) resolve(known);
    };
    result.then(resolve, (error) => {
      useLast();
      reject(error);
    });
    const delayMs = Math.max(0, startedAtMs + SLOW_LOOKUP_MS - this.#clock.nowMs());
    const timer = this.#clock.after(delayMs, useLast);
    return await abortable(promise, signal).finally(() => timer.stop());
  }

  /** Whether a lookup of the name has been pending for {@linkcode SLOW_LOOKUP_MS}. */
  isSlow(name: string): boolean {
    const startedAtMs = this.#pending.get(name)?.startedAtMs ?? Infinity;
    return this.#clock.nowMs() - startedAtMs >= SLOW_LOOKUP_MS;
  }

  #lookupOf(name: string): Lookup {
    const pending = this.#pending.get(name);
    if (pending !== undefined) return pending;
    const hangs = this.#outcomes.get(name)?.hangs === true;
    const result = (hangs ? this.#hangingQueue : Promise.resolve()).then(() => this.#run(name));
    // deno-lint-ignore kvorum/no-silent-catch -- the callers receive the failure through `result`
    if (hangs) this.#hangingQueue = result.catch(() => {});
    const lookup = { startedAtMs: this.#clock.nowMs(), result };
    this.#pending.set(name, lookup);
    return lookup;
  }

  async #run(name: string): Promise<readonly string[]> {
    const startedAtMs = this.#clock.nowMs();
    try {
      const known = await this.#resolve(name);
      this.#record(name, { known, hangs: false });
      return known;
    } catch (error) {
      const isDenied = Object(error).code === "ENOTFOUND";
      const known = isDenied ? null : this.#outcomes.get(name)?.known ?? null;
      this.#record(name, { known, hangs: this.#clock.nowMs() - startedAtMs >= SLOW_LOOKUP_MS });
      throw error;
    } finally {
      this.#pending.delete(name);
    }
  }

  #record(name: string, outcome: Outcome): void {
    // Reinsert, so that the map stays ordered from oldest to newest.
    this.#outcomes.delete(name);
    this.#outcomes.set(name, outcome);
    dropOldest(this.#outcomes, NAMES_MAX);
  }
}
