import type { Message } from "../../core/raft/message.ts";
import type { PeerMessage } from "./peer_message.ts";

/** The least time between a receiver's signs, so that a fast link gets none. */
const SIGN_INTERVAL_MS = 50;

/**
 * Lets the bulk data on a connection stand in for the heartbeats, or their responses, that wait
 * behind it. Kernels and proxies hold seconds of data, which no later message can overtake, so a
 * large write on a slow link would otherwise depose the leader.
 *
 * A sender that has been quiet puts a sign ahead of its data. A receiver sees only whole parts, so
 * the time of the first part would otherwise add to that silence.
 *
 * Safety: a sign says less than an earlier message of its sender, and Raft tolerates duplicates. It
 * repeats that message's term, but carries no commit index and confirms no read round or lease.
 */
export class SignsOfLife {
  /** The sender's last message as a leader or follower; null once it campaigns. */
  #last: Message | null = null;
  #lastMs = 0;

  /** Learns the sender's role and term from its messages. */
  onMessages(messages: readonly PeerMessage[], nowMs: number): void {
    for (const message of messages) {
      switch (message.type) {
        case "append":
        case "heartbeat":
        case "appendResponse":
        case "heartbeatResponse":
          this.#last = message;
          this.#lastMs = nowMs;
          break;
        case "vote":
          this.#last = null;
          break;
        default:
      }
    }
  }

  /** Call when bulk data arrives or leaves. Returns a sign, or null if none is due. */
  onBulk(nowMs: number, intervalMs = SIGN_INTERVAL_MS): Message | null {
    if (this.#last === null || nowMs - this.#lastMs < intervalMs) return null;
    this.#lastMs = nowMs;
    const { type, from, to, term } = this.#last;
    return type === "append" || type === "heartbeat"
      ? { type: "heartbeat", from, to, term, commit: 0, readContext: 0 }
      : { type: "heartbeatResponse", from, to, term, readContext: 0 };
  }
}
