import { PEER_MESSAGE_BYTES_MAX, PEER_QUEUE_BYTES_MAX } from "../../base/limits.ts";
import { MESSAGES_FRAME_OVERHEAD_BYTES, peerMessageBytesMax } from "./peer_codec.ts";
import { FRAME_BYTES_TARGET, FRAME_MESSAGES_MAX } from "./peer_limits.ts";
import type { PeerMessage } from "./peer_message.ts";

/** Small messages whose delay would cause an election or stall reads. */
const URGENT: ReadonlySet<PeerMessage["type"]> = new Set([
  "vote",
  "voteResponse",
  "appendResponse",
  "heartbeat",
  "heartbeatResponse",
  "readIndex",
  "readIndexResponse",
  "timeoutNow",
  "leaseClock",
]);

function isUrgent({ type }: PeerMessage): boolean {
  return URGENT.has(type);
}

/**
 * A connection's outgoing messages, bounded in bytes. When it is full, new messages are dropped and
 * old ones kept: the queued appends are consecutive, and without the oldest the peer would reject
 * the rest.
 */
export class SendQueue {
  readonly #bytesMax: number;
  #messages: PeerMessage[] = [];
  #bytes = 0;
  /**
   * The size of the one message larger than the whole limit that may be queued. It does not count
   * toward the limit.
   */
  #hugeBytes = 0;

  constructor(bytesMax: number = PEER_QUEUE_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** An upper bound on the encoded size of the queued messages. */
  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  /** Queues a message. Returns false if it was dropped. */
  push(message: PeerMessage): boolean {
    const bytes = peerMessageBytesMax(message);
    if (bytes > PEER_MESSAGE_BYTES_MAX - MESSAGES_FRAME_OVERHEAD_BYTES) return false;
    const isHuge = bytes > this.#bytesMax;
    if (isHuge && this.#hugeBytes > 0) return false;
    if (isHuge) this.#hugeBytes = bytes;
    else if (this.#bytes - this.#hugeBytes + bytes > this.#bytesMax) return false;
    this.#messages.push(message);
    this.#bytes += bytes;
    return true;
  }

  /**
   * Removes the urgent messages, in order. Raft tolerates a heartbeat that overtakes earlier
   * appends.
   */
  takeUrgent(): PeerMessage[] {
    const urgent = this.#messages.filter(isUrgent).slice(0, FRAME_MESSAGES_MAX);
    if (urgent.length === 0) return urgent;
    const taken = new Set(urgent);
    this.#messages = this.#messages.filter((message) => !taken.has(message));
    for (const message of urgent) this.#bytes -= peerMessageBytesMax(message);
    return urgent;
  }

  /**
   * Removes the messages of the next frame: at least one, then as many as fit the frame's target.
   */
  takeFrame(): PeerMessage[] {
    let count = 0;
    let frameBytes = MESSAGES_FRAME_OVERHEAD_BYTES;
    for (const message of this.#messages) {
      const bytes = peerMessageBytesMax(message);
      const isFull = count === FRAME_MESSAGES_MAX || frameBytes + bytes > FRAME_BYTES_TARGET;
      if (count > 0 && isFull) break;
      frameBytes += bytes;
      this.#bytes -= bytes;
      if (bytes === this.#hugeBytes) this.#hugeBytes = 0;
      count++;
    }
    return this.#messages.splice(0, count);
  }

  /** Drops all messages. */
  clear(): void {
    this.#messages = [];
    this.#bytes = 0;
    this.#hugeBytes = 0;
  }
}
