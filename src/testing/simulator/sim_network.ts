import { assert } from "../../base/assert.ts";
import { MalformedBytesError } from "../../base/byte_reader.ts";
import type { MemberId } from "../../base/ids.ts";
import { getOrInsert } from "../../base/maps.ts";
import type { Prng } from "../../base/prng.ts";
import { decodeMessagesFrame, encodeMessagesFrame } from "../../net/peer/peer_codec.ts";
import type { PeerMessage } from "../../net/peer/peer_message.ts";
import type { PeerListener, PeerTransport } from "../../net/peer/peer_transport.ts";
import type { NetworkObserver, RunObserver } from "./observer.ts";
import type { SimClock } from "./sim_clock.ts";
import type { NetworkOptions } from "./sim_options.ts";
import type { World } from "./world.ts";

/** A transport that passes messages through the simulated network without connections. */
class SimTransport implements PeerTransport {
  readonly clock: SimClock;
  readonly #observer: NetworkObserver | undefined;
  readonly #network: SimNetwork;
  readonly #id: MemberId;
  listener: PeerListener | null = null;

  constructor(network: SimNetwork, id: MemberId, clock: SimClock, observer?: NetworkObserver) {
    this.#network = network;
    this.#id = id;
    this.clock = clock;
    this.#observer = observer;
  }

  start(listener: PeerListener): void {
    this.listener = listener;
  }

  send(to: MemberId, messages: readonly PeerMessage[]): void {
    // A process that crashed in the middle of a turn sends nothing more.
    if (this.clock.isDead || this.listener === null) return;
    for (const message of messages) this.#observer?.sending(message, to);
    this.#network.carry(this.#id, to, messages);
  }

  /** Delivers messages. Returns why the member rejected them, or null. */
  receive(from: MemberId, messages: readonly PeerMessage[]): string | null {
    if (this.listener === null) return null;
    for (const message of messages) this.#observer?.receiving(message);
    return this.listener.onMessages(from, messages) ?? null;
  }

  setPeers(): void {
    this.#observer?.settingPeers();
  }

  close(): Promise<void> {
    this.listener = null;
    return Promise.resolve();
  }
}

/** Extra loss and delay during one fault. */
export interface Degradation {
  readonly lossRate: number;
  readonly delayMs: number;
  /** If set, only frames to this member are affected. */
  readonly to?: MemberId;
}

/** The state of a directed link. */
interface Link {
  /** The number of faults that currently cut it. */
  cuts: number;
  /** When its last frame arrives. */
  lastArrivalMs: number;
}

/** Called when a frame arrives or is lost. */
export type FrameEnd = (isLost: boolean) => void;
const UNWATCHED: FrameEnd = () => {};

/** A network that loses, delays, duplicates, reorders and corrupts frames. */
export class SimNetwork {
  /** Called for each frame sent, with its expected arrival time. */
  onFrame: (
    from: MemberId,
    to: MemberId,
    messages: readonly PeerMessage[],
    arrivesMs: number,
  ) => FrameEnd = () => UNWATCHED;
  /** Called when a member rejects a peer's message. */
  onRejected: (by: MemberId, fault: string) => void = () => {};
  readonly world: World;
  readonly prng: Prng;
  options: NetworkOptions;
  readonly #observer: RunObserver;
  readonly #transports = new Map<MemberId, SimTransport>();
  readonly #links = new Map<MemberId, Map<MemberId, Link>>();
  readonly #degradations = new Set<Degradation>();

  constructor(world: World, options: NetworkOptions, observer: RunObserver) {
    this.world = world;
    this.prng = world.prng.fork("network");
    this.options = options;
    this.#observer = observer;
  }

  /** Creates the transport of a process, replacing any earlier one of the same member. */
  connect(id: MemberId, clock: SimClock, observer?: NetworkObserver): PeerTransport {
    const transport = new SimTransport(this, id, clock, observer);
    this.#transports.set(id, transport);
    return transport;
  }

  /** Cuts directed links until the returned function is called. */
  cut(links: readonly (readonly [MemberId, MemberId])[]): () => void {
    const cut = links.map(([from, to]) => this.#linkOf(from, to));
    for (const link of cut) link.cuts++;
    return () => {
      for (const link of cut) link.cuts--;
    };
  }

  /** When the last frame that has been sent so far arrives. */
  get lastArrivalMs(): number {
    const links = [...this.#links.values()].flatMap((links) => [...links.values()]);
    return Math.max(0, ...links.map((link) => link.lastArrivalMs));
  }

  #linkOf(from: MemberId, to: MemberId): Link {
    const links = getOrInsert(this.#links, from, () => new Map());
    return getOrInsert(links, to, () => ({ cuts: 0, lastArrivalMs: 0 }));
  }

  /** Adds loss and delay until the returned function is called. */
  degrade(degradation: Degradation): () => void {
    this.#degradations.add(degradation);
    return () => this.#degradations.delete(degradation);
  }

  isCut(from: MemberId, to: MemberId): boolean {
    return this.#linkOf(from, to).cuts > 0;
  }

  degradationOf(to: MemberId): { lossRate: number; extraMs: number } {
    let { lossRate } = this.options;
    let extraMs = 0;
    for (const degradation of this.#degradations) {
      if (degradation.to !== undefined && degradation.to !== to) continue;
      lossRate = Math.max(lossRate, degradation.lossRate);
      extraMs += degradation.delayMs;
    }
    return { lossRate, extraMs };
  }

  /** Sends a frame of messages. */
  carry(from: MemberId, to: MemberId, messages: readonly PeerMessage[]): void {
    const prng = this.prng;
    const options = this.options;
    const { lossRate, extraMs } = this.degradationOf(to);
    const copies = prng.chance(options.duplicateRate) ? 2 : 1;
    if (copies > 1) this.#observer.count("frames doubled");
    for (let copy = 0; copy < copies; copy++) {
      const spreadMs = options.delayMaxMs + extraMs - options.delayMinMs;
      const arrived = this.#survivor(from, to, messages, lossRate);
      if (arrived === null) {
        this.onFrame(from, to, messages, this.world.nowMs + options.delayMaxMs)(true);
      } else {
        this.#deliver(from, to, arrived, options.delayMinMs + prng.next() * spreadMs);
      }
    }
  }

  /** Returns the messages that arrive, or null if the frame is lost or corrupted. */
  #survivor(
    from: MemberId,
    to: MemberId,
    messages: readonly PeerMessage[],
    lossRate: number,
  ): readonly PeerMessage[] | null {
    if (this.prng.chance(lossRate)) {
      this.#observer.count("frames lost");
      return null;
    }
    const isCoded = this.prng.chance(this.options.codecRate);
    return isCoded ? this.#overTheWire(from, to, messages) : messages;
  }

  #deliver(
    from: MemberId,
    to: MemberId,
    messages: readonly PeerMessage[],
    delayMs: number,
  ): void {
    delayMs = this.inOrder(from, to, delayMs);
    const end = this.onFrame(from, to, messages, this.world.nowMs + delayMs);
    this.world.after(delayMs, () => {
      const isCut = this.isCut(from, to);
      const target = this.#transports.get(to);
      end(isCut || target === undefined || target.clock.isDead);
      if (isCut) return;
      target?.clock.run(() => {
        const fault = target.receive(from, messages);
        if (fault !== null) this.onRejected(to, fault);
      });
    });
  }

  /** Returns a frame's latency, increased on an ordered network so that it overtakes no other. */
  inOrder(from: MemberId, to: MemberId, delayMs: number): number {
    const link = this.#linkOf(from, to);
    const { nowMs } = this.world;
    const lastMs = link.lastArrivalMs;
    if (this.options.isOrdered) delayMs = Math.max(delayMs, lastMs - nowMs);
    else if (nowMs + delayMs < lastMs) this.#observer.count("frames reordered");
    link.lastArrivalMs = Math.max(nowMs + delayMs, lastMs);
    return delayMs;
  }

  /** Encodes, possibly corrupts, and decodes a frame. Returns null if decoding rejects it. */
  #overTheWire(
    from: MemberId,
    to: MemberId,
    messages: readonly PeerMessage[],
  ): readonly PeerMessage[] | null {
    const bytes = encodeMessagesFrame(from, to, messages);
    const isCorrupted = this.prng.chance(this.options.corruptRate);
    if (isCorrupted) {
      this.#observer.count("frames corrupted");
      this.corrupt(bytes);
    }
    try {
      const frame = decodeMessagesFrame(bytes);
      if (isCorrupted) {
        this.#observer.report("codec", `A corrupted frame with ${messages[0]?.type} was accepted`);
        return null;
      }
      if (frame.from !== from || frame.to !== to) this.#observer.report("codec", "Wrong address");
      if (this.prng.chance(0.05)) {
        assert(
          textOf(frame.messages) === textOf(messages),
          "The decoded messages differ from those sent",
        );
      }
      return frame.messages;
    } catch (error) {
      if (isCorrupted && error instanceof MalformedBytesError) return null;
      this.#observer.report("codec", `A frame with ${messages[0]?.type} cannot be read: ${error}`);
      return null;
    }
  }

  corrupt(bytes: Uint8Array): void {
    const bits = this.prng.between(1, 4);
    const before = bytes.slice();
    do {
      for (let i = 0; i < bits; i++) {
        bytes[this.prng.between(0, bytes.length)] ^= 1 << this.prng.between(0, 8);
      }
    } while (bytes.every((byte, i) => byte === before[i]));
  }
}

/** A canonical text form of messages, independent of property order. */
function textOf(messages: readonly PeerMessage[]): string {
  return JSON.stringify(messages, (_name, value) => {
    if (typeof value === "bigint") return `${value}n`;
    if (value === null || typeof value !== "object" || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1));
  });
}
