import type { Clock } from "../../base/clock.ts";
import { getOrInsert } from "../../base/maps.ts";
import { ConnectionError, ErrorCode } from "./error_code.ts";
import type { Http2Limits } from "./limits.ts";
import type { Sender } from "./sender.ts";

/** The kinds of frame that a peer can flood a server with. */
type FloodKind =
  | "empty DATA"
  | "frames on closed streams"
  | "malformed requests"
  | "PING"
  | "PRIORITY"
  | "RST_STREAM"
  | "SETTINGS"
  | "tiny WINDOW_UPDATE"
  | "unknown frames";

/** Kinds that are never a reaction to our frames, and so earn no allowance from them. */
const UNEXCUSED: ReadonlySet<FloodKind> = new Set(["malformed requests", "SETTINGS"]);

/** A token bucket, and the time and frame count of its last refill. */
interface Bucket {
  tokens: number;
  sinceMs: number;
  sinceFrames: number;
}

/**
 * Rate-limits frames that cost work without advancing a request. Each kind has a token bucket that
 * refills with time and with the frames sent to the peer. A peer that empties one gets
 * ENHANCE_YOUR_CALM and is disconnected.
 *
 * Why not time alone: clients react to what they receive. gRPC's C core sends two tiny window
 * updates per small response, and the Go and Java clients ping once per round trip with data. That
 * is legitimate at any rate.
 */
export class FloodGuard {
  readonly #clock: Clock;
  readonly #limits: Http2Limits;
  readonly #sender: Sender;
  readonly #spent = new Map<FloodKind, Bucket>();

  /** @param sender Counts the frames sent to the peer. */
  constructor(clock: Clock, limits: Http2Limits, sender: Sender) {
    this.#clock = clock;
    this.#limits = limits;
    this.#sender = sender;
  }

  /**
   * Counts a frame as `cost` tokens.
   * @throws {ConnectionError} If the bucket is empty.
   */
  count(kind: FloodKind, cost = 1): void {
    const bucket = getOrInsert(this.#spent, kind, () => ({
      tokens: this.#limits.floodBurst,
      sinceMs: this.#clock.nowMs(),
      sinceFrames: this.#sender.framesSent,
    }));
    if (bucket.tokens < cost) this.#refill(kind, bucket);
    if (bucket.tokens < cost) {
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, `too many ${kind}`);
    }
    bucket.tokens -= cost;
  }

  /** Called only when a bucket is empty, so that most connections never read the clock. */
  #refill(kind: FloodKind, bucket: Bucket): void {
    const { floodBurst, floodPerSecond, floodPerFrameSent } = this.#limits;
    const nowMs = this.#clock.nowMs();
    const { framesSent } = this.#sender;
    bucket.tokens += ((nowMs - bucket.sinceMs) / 1000) * floodPerSecond;
    if (!UNEXCUSED.has(kind)) {
      bucket.tokens += (framesSent - bucket.sinceFrames) * floodPerFrameSent;
    }
    bucket.tokens = Math.min(floodBurst, bucket.tokens);
    bucket.sinceMs = nowMs;
    bucket.sinceFrames = framesSent;
  }
}
