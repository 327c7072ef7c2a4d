import type { Clock, Stoppable } from "../base/clock.ts";
import type { Prng } from "../base/prng.ts";
import type { Channel, ChannelHandler } from "../net/channel/channel.ts";

/** The temporary faults of a client link. */
export const TROUBLES = ["delay", "drip", "silent", "deafServer", "deafClient", "refuse"] as const;
/** One of {@linkcode TROUBLES}. */
export type Trouble = typeof TROUBLES[number];

/** A faulty link between a client and a member. */
export interface Link {
  /** The current fault, or null. */
  trouble: Trouble | null;
  /** Breaks all open connections. */
  cut(): void;
  /** Breaks all open connections in the middle of the client's next frame. */
  cutInFrame(): void;
}

/** The normal one-way latency, and the maximum under the `delay` and `drip` faults. */
const USUAL_MS = 1;
const DELAY_MS = 400;
const DRIP_MS = 3_000;

/** The close code and reason of a broken connection. No server sends this code. */
const CUT = { code: 1006, reason: "the connection was lost" };

/** A link between a client and a member, in virtual time. */
export class SimulatedLink implements Link {
  trouble: Trouble | null = null;
  readonly #clock: Clock;
  readonly #prng: Prng;
  readonly #server: () => Channel | null;
  readonly #open = new Set<LinkedChannel>();

  /** @param server Connects to the member, or returns null while it is down. */
  constructor(clock: Clock, prng: Prng, server: () => Channel | null) {
    this.#clock = clock;
    this.#prng = prng;
    this.#server = server;
  }

  /** The client's end of a new connection. */
  dial(): Channel {
    const channel = new LinkedChannel(this, this.#clock);
    this.#open.add(channel);
    return channel;
  }

  cut(): void {
    for (const channel of [...this.#open]) channel.end(CUT.code, CUT.reason);
  }

  cutInFrame(): void {
    for (const channel of this.#open) channel.endsWithNext = true;
  }

  /** The member's end of a new connection, or null if the connection is refused. */
  reach(): Channel | null {
    return this.trouble === "refuse" ? null : this.#server();
  }

  /** The latency of the next message in one direction, or null if it is lost. */
  delayMs(toServer: boolean): number | null {
    switch (this.trouble) {
      case "silent":
        return null;
      case "deafServer":
        return toServer ? null : USUAL_MS;
      case "deafClient":
        return toServer ? USUAL_MS : null;
      case "delay":
        return this.#prng.next() * DELAY_MS;
      case "drip":
        return this.#prng.next() * DRIP_MS;
      default:
        return USUAL_MS;
    }
  }

  forget(channel: LinkedChannel): void {
    this.#open.delete(channel);
  }
}

/**
 * One connection over a link. Messages may be delayed, but never reordered. A byte stream has no
 * gaps, so a direction that has lost a message loses all later ones too.
 */
class LinkedChannel implements Channel {
  readonly bufferedBytes = 0;
  endsWithNext = false;
  readonly #link: SimulatedLink;
  readonly #clock: Clock;
  readonly #arrivesMs = [0, 0];
  readonly #hasLost = [false, false];
  /** The deliveries of each direction, in the order of sending. */
  #queues: (() => void)[][] = [[], []];
  readonly #travelling = new Set<Stoppable>();
  #server: Channel | null = null;
  #handler: ChannelHandler | null = null;

  constructor(link: SimulatedLink, clock: Clock) {
    this.#link = link;
    this.#clock = clock;
  }

  start(handler: ChannelHandler): void {
    this.#handler = handler;
    this.#travel(true, () => {
      const server = this.#link.reach();
      if (server === null) return this.end(CUT.code, "connection refused");
      this.#server = server;
      server.start({
        onOpen: () => this.#travel(false, () => this.#handler?.onOpen()),
        onMessage: (bytes) => this.#travel(false, () => this.#handler?.onMessage(bytes)),
        onClose: (code, reason) => this.#travel(false, () => this.end(code, reason)),
      });
    });
  }

  send(bytes: Uint8Array): void {
    if (this.#handler === null) return;
    // The frame is cut short, so the server receives no message.
    if (this.endsWithNext) return this.end(CUT.code, CUT.reason);
    const copy = bytes.slice();
    this.#travel(true, () => this.#server?.send(copy));
  }

  close(code: number, reason: string): void {
    this.#travel(true, () => this.#server?.close(code, reason));
    this.end(code, reason, false);
  }

  /** Ends the connection at the client and, unless `tellsServer` is false, at the server. */
  end(code: number, reason: string, notifiesServer = true): void {
    const handler = this.#handler;
    if (handler === null) return;
    this.#handler = null;
    this.#link.forget(this);
    if (notifiesServer) {
      for (const message of this.#travelling) message.stop();
      this.#queues = [[], []];
      this.#server?.close(code, reason);
    }
    handler.onClose(code, reason);
  }

  #travel(toServer: boolean, arrive: () => void): void {
    const delayMs = this.#link.delayMs(toServer);
    const direction = toServer ? 1 : 0;
    this.#hasLost[direction] ||= delayMs === null;
    if (delayMs === null || this.#hasLost[direction]) return;
    const nowMs = this.#clock.nowMs();
    const atMs = Math.max(this.#arrivesMs[direction], nowMs + delayMs);
    this.#arrivesMs[direction] = atMs;
    // Rounding can swap two timers for the same instant, so each one delivers the oldest message.
    const queue = this.#queues[direction];
    queue.push(arrive);
    const message = this.#clock.after(atMs - nowMs, () => {
      this.#travelling.delete(message);
      queue.shift()!();
    });
    this.#travelling.add(message);
  }
}
