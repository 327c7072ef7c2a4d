import type { Clock, Stoppable } from "../../base/clock.ts";
import type { PeerMessage } from "./peer_message.ts";

/** A sender cannot see the buffers on its way, so it assumes that they drain at 256 kbit/s. */
const DRAINED_BYTES_PER_MS = 32;
/** Copies end about a minute after the last bulk data. */
const BACKLOG_BYTES_MAX = 2 * 1_048_576;
/** Messages wait this long for a successor to replace them, which bounds the cost of copies. */
const COPY_DELAY_MS = 20;

/**
 * Copies the messages of elections and reads while their connection may have a backlog, so that
 * they also travel on the peer's other connection. They are copied instead of moved, because some
 * WebSocket clients delay small messages by 40 ms (Nagle's algorithm).
 *
 * Safety: Raft tolerates duplicated and reordered messages, so the estimate decides only the cost.
 */
export class ControlCopies {
  readonly #clock: Clock;
  readonly #thresholdBytes: number;
  readonly #send: (copies: readonly PeerMessage[]) => void;
  /** The newest message of each type, which makes the earlier ones unnecessary. */
  readonly #newest = new Map<PeerMessage["type"], PeerMessage>();
  #timer: Stoppable | null = null;
  #backlogBytes = 0;
  #estimatedMs = 0;

  /** @param thresholdBytes The estimated backlog above which messages are copied. */
  constructor(
    clock: Clock,
    thresholdBytes: number,
    send: (copies: readonly PeerMessage[]) => void,
  ) {
    this.#clock = clock;
    this.#thresholdBytes = thresholdBytes;
    this.#send = send;
  }

  /** Records a frame that the connection has sent. */
  onSent(byteLength: number, nowMs: number): void {
    const drainedBytes = (nowMs - this.#estimatedMs) * DRAINED_BYTES_PER_MS;
    const leftBytes = Math.max(0, this.#backlogBytes - drainedBytes);
    this.#backlogBytes = Math.min(leftBytes + byteLength, BACKLOG_BYTES_MAX);
    this.#estimatedMs = nowMs;
  }

  /** Considers the messages that join the connection's queue of `queuedBytes`. */
  onQueued(messages: readonly PeerMessage[], queuedBytes: number): void {
    if (this.#backlogBytes + queuedBytes <= this.#thresholdBytes) return;
    for (const message of messages) {
      if (!isControl(message)) continue;
      const held = this.#newest.get(message.type);
      // The response to a delayed original must not replace the response to a newer copy.
      if (held !== undefined && readNumberOf(held) > readNumberOf(message)) continue;
      this.#newest.set(message.type, message);
      this.#timer ??= this.#clock.after(COPY_DELAY_MS, () => this.#flush());
    }
  }

  /** Drops the copies that are not sent yet. */
  stop(): void {
    this.#timer?.stop();
  }

  #flush(): void {
    const copies = [...this.#newest.values()];
    this.#newest.clear();
    this.#timer = null;
    this.#send(copies);
  }
}

/** Whether a message is copied, and so bypasses a backlog. */
export function isControl({ type }: PeerMessage): boolean {
  switch (type) {
    case "vote":
    case "voteResponse":
    case "heartbeat":
    case "heartbeatResponse":
    case "readIndex":
    case "readIndexResponse":
      return true;
    default:
      return false;
  }
}

/** The read round or request that a response belongs to; 0 for other messages. */
function readNumberOf(message: PeerMessage): number {
  if (message.type === "heartbeatResponse") return message.readContext;
  return message.type === "readIndexResponse" ? message.context : 0;
}
