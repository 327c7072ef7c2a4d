/** The delay and bandwidth of a `GridLink` in real time, for the connections of a `TcpProxy`. */
import type { GridLink } from "./link_grid.ts";
import { sleep } from "./sleep.ts";

/** A link without delay or limit, for setting up a measurement. */
export const UNSHAPED: GridLink = { name: "unshaped", roundTripMs: 0, bytesPerSecond: Infinity };

/** Connections take turns on a link, for this long each. */
const TURN_MS = 5;
/** A connection books the link this far ahead, so that a late timer costs no bandwidth. */
const BOOKED_MS_MAX = 20;

/**
 * One link, whose bandwidth all its connections share. The kernel's socket buffers on the way to
 * the proxy act as a buffer that senders cannot see.
 */
export class ShapedLink {
  /** The current delay and bandwidth. A change affects open connections too. */
  shape: GridLink;
  readonly #busyUntilMs = { up: 0, down: 0 };

  constructor(shape: GridLink) {
    this.shape = shape;
  }

  /** Lowers the bandwidth to `collapsedBytesPerSecond`, if the shape has that. */
  collapse(): void {
    const { bytesPerSecond, collapsedBytesPerSecond = bytesPerSecond } = this.shape;
    this.shape = { ...this.shape, bytesPerSecond: collapsedBytesPerSecond };
  }

  /** Splits bytes into pieces, and yields each when its turn is near, with its time of arrival. */
  async *carry(
    bytes: Uint8Array,
    direction: "up" | "down",
  ): AsyncGenerator<{ piece: Uint8Array; arrivalMs: number }> {
    for (let at = 0; at < bytes.length;) {
      const bytesPerMs = this.shape.bytesPerSecond / 1_000;
      const piece = bytes.slice(at, at += Math.ceil(bytesPerMs * TURN_MS));
      const startMs = Math.max(this.#busyUntilMs[direction], performance.now());
      const endMs = this.#busyUntilMs[direction] = startMs + piece.length / bytesPerMs;
      yield { piece, arrivalMs: endMs + this.shape.roundTripMs / 2 };
      await sleepUntil(endMs - BOOKED_MS_MAX);
    }
  }
}

/** A link that adds a delay, and does not limit the bandwidth. */
export function distantLink(roundTripMs: number): ShapedLink {
  return new ShapedLink({ ...UNSHAPED, roundTripMs });
}

/** Waits until `performance.now()` is within a millisecond of `atMs`. */
export async function sleepUntil(atMs: number): Promise<void> {
  const delayMs = atMs - performance.now();
  if (delayMs > 0) await sleep(Math.floor(delayMs));
}
