/**
 * Orders the `transact` calls of one client that contend for a key. With backoff alone, the calls
 * that keep winning leave no gap for those that pause.
 */
import type { Stoppable } from "../../../base/clock.ts";
import { scopeOf } from "../../calls/call_scope.ts";
import type { KvorumClient } from "../../client.ts";
import { withSignals } from "../../calls/signals.ts";
import { aborted } from "../wait.ts";

/**
 * A turn ends after this long even if its call has not.
 * Why: the function may be slow, or may itself be waiting for a nested `transact`.
 */
const STALL_MS_MAX = 1_000;

/** The calls that contend for one key. */
interface TurnQueue {
  /** The last turn, until it is over. */
  last: Turn | null;
  /** The calls that have joined and not ended, including those whose turn has stalled. */
  callCount: number;
  /** When a call of the client last committed a write to the key. */
  committedMs: number;
}

/** The line of each contended key, by client. */
const lines = /* @__PURE__ */ new WeakMap<object, Map<string, TurnQueue>>();

/** One call's place in the lines of its contended keys. A turn waits only for older turns. */
export class Turn {
  readonly #client: KvorumClient;
  readonly #lines: Map<string, TurnQueue>;
  readonly #joined = new Map<string, TurnQueue>();
  /** Aborts when the call ends or stalls. Null until it is in line. */
  #over: AbortController | null = null;
  #stall: Stoppable | null = null;
  #beganMs: number | null = null;

  constructor(client: KvorumClient) {
    this.#client = client;
    this.#lines = lines.get(scopeOf(client)) ?? new Map();
    lines.set(scopeOf(client), this.#lines);
  }

  /** When this turn began or one of its lines last committed. Infinite before the turn begins. */
  get progressMs(): number {
    const commitsMs = [...this.#joined.values()].map(({ committedMs }) => committedMs);
    return Math.max(this.#beganMs ?? Infinity, ...commitsMs);
  }

  /** The keys among these that other calls are in line for. Empty once this call is in line. */
  contended(keys: readonly string[]): string[] {
    return this.#over === null ? keys.filter((key) => this.#lines.get(key)?.last) : [];
  }

  /**
   * Joins the lines of some keys and waits for the calls ahead, unless this call has done so
   * before.
   * @returns whether it had to wait
   */
  async take(keys: readonly string[], signal: AbortSignal): Promise<boolean> {
    if (this.#over !== null) return false;
    const ahead = new Set(keys.flatMap((key) => this.#lines.get(key)?.last ?? []));
    this.#over = new AbortController();
    for (const key of keys) {
      const line = this.#lines.get(key) ?? { last: null, callCount: 0, committedMs: -Infinity };
      line.last = this;
      line.callCount++;
      this.#lines.set(key, line);
      this.#joined.set(key, line);
    }
    for (const turn of ahead) await withSignals([turn.#over?.signal, signal], aborted);
    signal.throwIfAborted();
    const { clock } = this.#client;
    this.#beganMs = clock.nowMs();
    this.#stall = clock.after(STALL_MS_MAX, () => this.#letNextProceed());
    return ahead.size > 0;
  }

  /** Records that this call has committed writes to some keys. */
  committed(keys: readonly string[]): void {
    for (const key of keys) {
      const line = this.#lines.get(key);
      if (line !== undefined) line.committedMs = this.#client.clock.nowMs();
    }
  }

  /** Leaves the lines. Call it once. */
  end(): void {
    this.#letNextProceed();
    for (const [key, line] of this.#joined) if (--line.callCount === 0) this.#lines.delete(key);
  }

  #letNextProceed(): void {
    this.#stall?.stop();
    for (const line of this.#joined.values()) if (line.last === this) line.last = null;
    this.#over?.abort();
  }
}
