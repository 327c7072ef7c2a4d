import type { Clock } from "../../base/clock.ts";
import type { MemberId } from "../../base/ids.ts";
import { dropOldest } from "../../base/maps.ts";
import { CloseCode, isRefusalCode, type RefusalCode } from "./close_code.ts";
import type { ConnectionEnd, PeerConnection } from "./peer_connection.ts";

/** A transport event for logging. */
export type TransportEvent =
  | {
    /** A connection opened; `dialled` is true if this member opened it. */
    readonly type: "connected";
    readonly peer: MemberId;
    readonly dialled: boolean;
  }
  | {
    /** An open connection closed. */
    readonly type: "disconnected";
    readonly peer: MemberId;
    readonly dialled: boolean;
    readonly code: number;
    readonly reason: string;
  }
  | {
    /** This member rejected a peer. */
    readonly type: "refused";
    readonly peer: MemberId;
    readonly code: RefusalCode;
    readonly reason: string;
  }
  | {
    /** A peer rejected this member; the reason is the peer's. */
    readonly type: "refusedBy";
    readonly peer: MemberId;
    readonly code: RefusalCode;
    readonly reason: string;
  }
  | {
    /** A peer sent an invalid message, which was dropped. Its connection is closed. */
    readonly type: "misbehaved";
    readonly peer: MemberId;
    readonly reason: string;
  }
  | {
    /** A peer could not be reached. */
    readonly type: "dialFailed";
    readonly peer: MemberId;
    readonly url: string;
    readonly reason: string;
  }
  | {
    /** An inbound connection ended before its handshake completed. */
    readonly type: "handshakeFailed";
    readonly code: number;
    readonly reason: string;
  }
  | {
    /** Messages were dropped: the peer's queue is full, or a message exceeds the size limit. */
    readonly type: "dropping";
    readonly peer: MemberId;
    readonly queuedBytes: number;
  }
  | {
    /** The listener threw. The host must stop the member if an invariant was broken. */
    readonly type: "listenerFailed";
    readonly error: unknown;
  };

/** An identical event is suppressed for this long. */
const REPEAT_MS = 60_000;
/** How many recent events are remembered. */
const KEYS_MAX = 256;
/** Maximum repeatable events per `REPEAT_MS`, so that a hostile peer cannot flood the log. */
const EVENTS_MAX = 256;

/**
 * Emits transport events and suppresses repeats, such as the failed dial of a down peer every
 * second.
 */
export class TransportEvents {
  readonly #clock: Clock;
  readonly #onEvent: (event: TransportEvent) => void;
  readonly #last = new Map<string, { text: string; atMs: number }>();
  #windowStartMs = 0;
  #eventsInWindow = 0;

  constructor(clock: Clock, onEvent: (event: TransportEvent) => void) {
    this.#clock = clock;
    this.#onEvent = onEvent;
  }

  /** Emits an event unconditionally. */
  emit(event: TransportEvent): void {
    this.#onEvent(event);
  }

  /** Emits an event unless an identical one was emitted recently. */
  emitOnce(event: TransportEvent): void {
    const peer = "peer" in event ? event.peer : "";
    const url = "url" in event ? event.url : "";
    const reason = "reason" in event ? event.reason : "";
    if (this.#shouldEmit(`${event.type} ${peer} ${url}`, reason)) this.emit(event);
  }

  /** Reports a new connection, and resets the suppression of that peer's failures. */
  connected(peer: MemberId, dialled: boolean, url: string): void {
    for (const type of ["refused", "refusedBy", "dropping"]) {
      this.#last.delete(`${type} ${peer} `);
    }
    if (dialled) this.#last.delete(`dialFailed ${peer} ${url}`);
    this.emit({ type: "connected", peer, dialled });
  }

  /** Reports the end of a connection or of a failed attempt. */
  ended(connection: PeerConnection, { code, reason, byPeer }: ConnectionEnd, url: string): void {
    const { peer, dialled, openedAtMs } = connection;
    if (openedAtMs !== null) this.emit({ type: "disconnected", peer, dialled, code, reason });
    if (byPeer && (isRefusalCode(code) || code === CloseCode.NotDialledYet)) {
      this.emitOnce({ type: "refusedBy", peer, code, reason });
    } else if (isRefusalCode(code)) {
      this.emitOnce({ type: "refused", peer, code, reason });
    } else if (code === CloseCode.NotDialledYet || openedAtMs !== null) {
      // Nothing more to report. `NotDialledYet` is normal while members start, and a failed dial
      // has its own event.
    } else if (dialled) {
      this.emitOnce({ type: "dialFailed", peer, url, reason: reason || `closed with ${code}` });
    } else {
      this.emitOnce({ type: "handshakeFailed", code, reason });
    }
  }

  #shouldEmit(key: string, text: string): boolean {
    const atMs = this.#clock.nowMs();
    const last = this.#last.get(key);
    if (last && last.text === text && atMs - last.atMs < REPEAT_MS) return false;
    if (atMs - this.#windowStartMs >= REPEAT_MS) {
      this.#windowStartMs = atMs;
      this.#eventsInWindow = 0;
    }
    if (++this.#eventsInWindow > EVENTS_MAX) return false;
    // Reinsert, so that the map stays ordered from oldest to newest.
    this.#last.delete(key);
    this.#last.set(key, { text, atMs });
    dropOldest(this.#last, KEYS_MAX);
    return true;
  }
}
