import { REQUEST_BYTES_MAX, REQUEST_OVERHEAD_BYTES } from "../../base/limits.ts";
import type { ServerLimits } from "../../proto/multiplex/hello.ts";

/** The limits of the WebSocket protocol, including those that are not announced to clients. */
export interface MultiplexLimits extends ServerLimits {
  readonly connectionsMax: number;
  /** The time allowed for a client's hello. */
  readonly helloMs: number;
  /** How often connections are checked against `helloMs` and `idleMs`. `Infinity` sets no timer. */
  readonly silenceCheckMs: number;
  /** Bytes that one client may leave unread before its connection is closed. */
  readonly unsentBytesMax: number;
  /**
   * The memory for incomplete frames of all clients. Beyond it, connections that hold much are
   * closed.
   */
  readonly unreadBytesMax: number;
}

/** The frame limit for a request limit: twice as much, so that a busy client's batch fits too. */
export function frameBytesMaxFor(requestBytesMax: number): number {
  return 2 * (requestBytesMax + REQUEST_OVERHEAD_BYTES);
}

/** The default limits. */
export const MULTIPLEX_LIMITS: MultiplexLimits = {
  // With one watch each, this many take about 400 MB.
  connectionsMax: 10_000,
  helloMs: 10_000,
  silenceCheckMs: 5_000,
  frameBytesMax: frameBytesMaxFor(REQUEST_BYTES_MAX),
  callsMax: 4_096,
  callBytesMax: 16 * 1_048_576,
  streamsMax: 10_000,
  // Clients ping every 15 s, but a background tab may do so only once a minute.
  idleMs: 150_000,
  unsentBytesMax: 64 * 1_048_576,
  unreadBytesMax: 256 * 1_048_576,
};
