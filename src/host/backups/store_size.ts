/** Follows a store's size, so that backups on its disk can leave room for it. */
import type { Backend } from "../../backend/backend.ts";

/** The size and growth are those of this many intervals between backups. */
const INTERVALS_MAX = 24;
/** The store is expected to grow this many times as much as in those intervals. */
const GROWTH_FACTOR = 4;

/** A store's size, in bytes. */
export interface StoreSize {
  /** About the size of a backup that begins now. */
  readonly presentBytes: number;
  /** The largest recent size. A compaction shrinks a store, which then grows again. */
  readonly peakBytes: number;
  /** The expected growth beyond that, within the quota. */
  readonly growthBytes: number;
}

/** Remembers the largest size in each recent interval. */
export class SizeHistory {
  readonly #backend: Pick<Backend, "clock" | "machine" | "whenFull">;
  readonly #intervalMs: number;
  readonly #samples: { readonly fromMs: number; byteLength: number }[] = [];

  constructor(backend: Pick<Backend, "clock" | "machine" | "whenFull">, intervalMs: number) {
    this.#backend = backend;
    this.#intervalMs = intervalMs;
  }

  /** Records the present size. */
  measure(): StoreSize {
    const { clock, machine: { bytesTotal: presentBytes }, whenFull } = this.#backend;
    const last = this.#samples.at(-1);
    if (last !== undefined && clock.nowMs() < last.fromMs + this.#intervalMs) {
      last.byteLength = Math.max(last.byteLength, presentBytes);
    } else {
      this.#samples.push({ fromMs: clock.nowMs(), byteLength: presentBytes });
      if (this.#samples.length > INTERVALS_MAX) this.#samples.shift();
    }
    const peakBytes = Math.max(...this.#samples.map(({ byteLength }) => byteLength));
    const expectedBytes = GROWTH_FACTOR * (peakBytes - this.#samples[0].byteLength);
    const unusedBytes = Math.max(0, whenFull.spaceUse().limitBytes - peakBytes);
    return { presentBytes, peakBytes, growthBytes: Math.min(expectedBytes, unusedBytes) };
  }
}
