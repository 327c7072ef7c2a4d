import type { MemberId } from "../../../src/base/ids.ts";
import type { Channel, ChannelHandler } from "../../../src/net/channel/channel.ts";
import type { World } from "../../../src/testing/simulator/world.ts";
import type { GridLink } from "../../support/link_grid.ts";
import { SimWires, type WiredProcess, type WireNetwork } from "../cluster/sim_wires.ts";

/**
 * How the two connections of a pair of members share their link:
 * - `in turns`, as TCP connections do behind a router with a short queue.
 * - `one queue`: in the order of sending, as through a tunnel.
 * - `one socket`: only one of the two members can be dialled.
 */
export const SHARINGS = ["in turns", "one queue", "one socket"] as const;
/** With `one uplink`, all connections of a member take turns, whichever peer they lead to. */
export type Sharing = typeof SHARINGS[number] | "one uplink";

/** A link within one data centre. */
export const LOCAL: GridLink = { name: "local", roundTripMs: 1, bytesPerSecond: 1e9 };

/** The bytes per connection that kernels and proxies hold, and `bufferedBytes` does not show. */
const HIDDEN_BYTES = 4 * 1_048_576;
const TURN_MS = 10;
/** The close code of a broken connection. */
const BROKEN = 1006;

/** One end of a connection. */
export interface GridEnd {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly dialler: MemberId;
  /** Once set, nothing that this end sends arrives, and the other end is not told. */
  isDead: boolean;
  /** Ends the connection at both ends. Data that waits for the link is lost. */
  reset(): void;
}

/** A message that waits for its link, or is being transmitted. */
interface Transmission {
  readonly sender: { queuedBytes: number; turnMs: number; isOver(): boolean };
  leftBytes: number;
  deliver(): void;
}

/** Connections with a bandwidth. Like standard WebSockets, they deliver only whole messages. */
export class GridNetwork implements WireNetwork {
  /** The current link between two members. */
  linkOf: (from: MemberId, to: MemberId) => GridLink = () => LOCAL;
  /** Whether a link never delivers a message of this size. It then blocks its connection. */
  drops: (from: MemberId, to: MemberId, byteLength: number) => boolean = () => false;
  /** Whether a dial fails before it reaches the other member, as at a proxy or a name server. */
  failsDial: (from: MemberId, to: MemberId) => boolean = () => false;
  /** The ends of all open connections. */
  readonly ends = new Set<GridEnd>();
  /** The bytes that all members have sent. */
  sentBytes = 0;
  readonly #world: World;
  readonly #sharing: Sharing;
  readonly #wires: SimWires;
  /** The messages of each direction of each link. The first is being transmitted. */
  readonly #queues = new Map<string, Transmission[]>();

  constructor(world: World, sharing: Sharing) {
    this.#world = world;
    this.#sharing = sharing;
    this.#wires = new SimWires(world, this);
  }

  /** Lets a process accept connections. Returns the function with which it dials. */
  plugIn(process: WiredProcess): (to: MemberId) => Channel {
    const shaped: WiredProcess = {
      ...process,
      accept: (channel, from) => process.accept(this.#shape(channel, process, from, from), from),
    };
    this.#wires.plugIn(shaped);
    return (to) => {
      if (this.#sharing === "one socket" && to < process.id) throw new TypeError("No route");
      if (this.failsDial(process.id, to)) return failedDial(process);
      return this.#shape(this.#wires.dial(shaped, to), process, to, process.id);
    };
  }

  #shape(channel: Channel, { id, clock }: WiredProcess, to: MemberId, dialler: MemberId): Channel {
    const name = this.#sharing === "one uplink" ? `${id}` : `${id}>${to}`;
    const queue = this.#queues.get(name) ?? [];
    this.#queues.set(name, queue);
    const end = { from: id, to, dialler, isDead: false, reset: () => channel.close(BROKEN, "") };
    this.ends.add(end);
    let release: ChannelHandler["onClose"];
    let isClosed = false;
    const sender = { queuedBytes: 0, turnMs: 0, isOver: () => isClosed || clock.isDead };
    return {
      get bufferedBytes() {
        return Math.max(0, sender.queuedBytes - HIDDEN_BYTES);
      },
      start: (handler) => {
        release = (code, reason) => {
          if (isClosed) return;
          isClosed = true;
          this.ends.delete(end);
          handler.onClose(code, reason);
        };
        channel.start({ ...handler, onClose: release });
      },
      send: (bytes) => {
        this.sentBytes += bytes.length;
        sender.queuedBytes += bytes.length;
        end.isDead ||= this.drops(id, to, bytes.length);
        if (end.isDead) return;
        const copy = bytes.slice();
        queue.push({ sender, leftBytes: copy.length, deliver: () => channel.send(copy) });
        if (queue.length === 1) this.#transmit(queue, id, to);
      },
      close(code, reason) {
        if (end.isDead) clock.defer(() => release(code, reason));
        else channel.close(code, reason);
      },
    };
  }

  /** Gives the first message one turn on the link, and continues until the queue is empty. */
  #transmit(queue: Transmission[], from: MemberId, to: MemberId): void {
    while (queue[0]?.sender.isOver()) queue.shift();
    if (queue.length === 0) return;
    const [first] = queue;
    const bytesPerMs = this.linkOf(from, to).bytesPerSecond / 1_000;
    const byteCount = Math.min(first.leftBytes, TURN_MS * bytesPerMs);
    this.#world.after(byteCount / bytesPerMs, () => {
      first.sender.queuedBytes -= byteCount;
      first.leftBytes -= byteCount;
      if (first.leftBytes === 0) queue.shift()!.deliver();
      first.sender.turnMs = this.#world.nowMs;
      if (this.#sharing !== "one queue") giveNextTurn(queue);
      this.#transmit(queue, from, to);
    });
  }

  delayMs(from: MemberId, to: MemberId): number {
    return this.linkOf(from, to).roundTripMs / 2;
  }

  isCut: (from: MemberId, to: MemberId) => boolean = () => false;
  isOnAgain = (): boolean => false;
  isBulky = (): boolean => false;
  isUnreliable = (): boolean => false;
  deliveriesOf = (): [] => [];
}

/** A dial that fails like a standard WebSocket's, without a reason. */
function failedDial({ clock }: WiredProcess): Channel {
  return {
    bufferedBytes: 0,
    start: (handler) => void clock.after(LOCAL.roundTripMs, () => handler.onClose(BROKEN, "")),
    send() {},
    close() {},
  };
}

/** Moves the first message of the connection that has waited longest to the front. */
function giveNextTurn(queue: Transmission[]): void {
  let next = 0;
  for (let at = 1; at < queue.length; at++) {
    if (queue[at].sender.turnMs < queue[next].sender.turnMs) next = at;
  }
  if (next > 0) queue.unshift(...queue.splice(next, 1));
}
