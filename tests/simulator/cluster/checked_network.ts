import type { MemberId } from "../../../src/base/ids.ts";
import { CloseCode } from "../../../src/net/peer/close_code.ts";
import type { TransportEvent } from "../../../src/net/peer/transport_event.ts";
import { type Frame, SimWires, type WireNetwork } from "./sim_wires.ts";
import { type Carrier, type NetworkProcess, WiredTransport } from "./wired_transport.ts";
import { FrameKind } from "../../../src/net/peer/frame.ts";
import type { PeerTransport } from "../../../src/net/peer/peer_transport.ts";
import { TransportContract } from "../checks/transport_contract.ts";
import type { NetworkOptions } from "../../../src/testing/simulator/sim_options.ts";
import type { Verdict } from "../verdict.ts";
import type { World } from "../../../src/testing/simulator/world.ts";
import type { NetworkObserver } from "../../../src/testing/simulator/observer.ts";
import { SimNetwork } from "../../../src/testing/simulator/sim_network.ts";

/** The offset of the kind byte in a peer frame. */
const KIND_OFFSET = 4;

/** The current condition of a directed link. */
export interface SimLinkState {
  readonly isCut: boolean;
  /** The mean latency. */
  readonly delayMs: number;
  /** Whether a fault has raised the latency. */
  readonly isSlow: boolean;
}

/** A network that can also carry the real peer transport, and checks what members make of it. */
export class CheckedNetwork extends SimNetwork implements WireNetwork, Carrier {
  readonly wires: SimWires;
  /** Called when a member rejects an entry above its feature level. */
  onTooOld: (id: MemberId) => void = () => {};
  /** Whether frames may have been corrupted. */
  readonly #mayCorrupt: boolean;
  /** Whether unauthenticated peers are sending malformed frames. */
  hasUnknownPeers = false;
  blockedMember: MemberId | null = null;
  readonly #verdict: Verdict;
  readonly #moved = new Map<MemberId, string>();
  /** The time since which every frame is delivered, while no link is cut. */
  #healedMs = Infinity;
  #cutCount = 0;

  constructor(world: World, options: NetworkOptions, verdict: Verdict) {
    super(world, options, verdict);
    this.onRejected = (by, fault) => this.onFault(by, fault);
    this.#mayCorrupt = options.corruptRate > 0;
    this.#verdict = verdict;
    this.wires = new SimWires(world, this, options.isLowBandwidth);
  }

  /** Creates the transport of a process, replacing any earlier one of the same member. */
  connectProcess(process: NetworkProcess, observer: NetworkObserver): PeerTransport {
    if (this.options.isWired) return new WiredTransport(this, process, observer);
    return this.connect(process.identity.memberId, process.clock, observer);
  }

  addressOf(id: MemberId): string {
    return this.#moved.get(id) ?? `sim://${id}`;
  }

  /** Changes a member's address. */
  move(id: MemberId, address: string): void {
    this.#moved.set(id, address);
  }

  get wholeFrameBytesMax(): number {
    return this.options.wholeFrameBytesMax;
  }

  contractOf({ identity, clock }: NetworkProcess): TransportContract {
    const healedForMs = () => this.#cutCount > 0 ? 0 : this.world.nowMs - this.#healedMs;
    const { isLowBandwidth } = this.options;
    const memberName = `n${identity.memberId}`;
    return new TransportContract(memberName, clock, this.#verdict, healedForMs, isLowBandwidth);
  }

  override cut(links: readonly (readonly [MemberId, MemberId])[]): () => void {
    const heal = super.cut(links);
    this.#cutCount++;
    return () => {
      heal();
      this.#cutCount--;
      this.#healedMs = Math.max(this.#healedMs, this.world.nowMs);
    };
  }

  /**
   * From now on, delivers every frame once and in order.
   * @returns When the last earlier frame arrives. Later frames wait behind it.
   */
  heal(): number {
    const faultless = { lossRate: 0, duplicateRate: 0, corruptRate: 0, isOrdered: true };
    this.options = { ...this.options, ...faultless };
    this.#healedMs = this.world.nowMs;
    return Math.max(this.world.nowMs, this.lastArrivalMs);
  }

  /** Gives every later frame the minimum latency. */
  hurry(): void {
    this.options = { ...this.options, delayMaxMs: this.options.delayMinMs };
  }

  /** The current condition of the link from one member to another. */
  linkStateOf(from: MemberId, to: MemberId): SimLinkState {
    const { extraMs } = this.degradationOf(to);
    const { delayMinMs, delayMaxMs } = this.options;
    return {
      isCut: this.isCut(from, to),
      delayMs: (delayMinMs + delayMaxMs + extraMs) / 2,
      isSlow: extraMs > 0,
    };
  }

  isBulky(bytes: Uint8Array): boolean {
    return bytes[KIND_OFFSET] === FrameKind.Messages;
  }

  /**
   * A low-bandwidth link behaves like a real connection, because a fragmented frame must stay in
   * order.
   */
  isUnreliable(bytes: Uint8Array): boolean {
    return !this.options.isLowBandwidth && this.isBulky(bytes);
  }

  /** Always false: a member dials its peers as soon as it starts. */
  isOnAgain(): boolean {
    return false;
  }

  delayMs(_from: MemberId, to: MemberId): number {
    const { delayMinMs, delayMaxMs } = this.options;
    const spreadMs = delayMaxMs + this.degradationOf(to).extraMs - delayMinMs;
    return delayMinMs + this.prng.next() * spreadMs;
  }

  deliveriesOf(from: MemberId, to: MemberId, bytes: Uint8Array): Frame[] {
    const { duplicateRate, corruptRate } = this.options;
    const { lossRate } = this.degradationOf(to);
    const copies = this.prng.chance(duplicateRate) ? 2 : 1;
    if (copies > 1) this.#verdict.count("frames doubled");
    const frames: Frame[] = [];
    for (let copy = 0; copy < copies; copy++) {
      if (this.prng.chance(lossRate)) {
        this.#verdict.count("frames lost");
        continue;
      }
      const own = bytes.slice();
      if (this.prng.chance(corruptRate)) {
        this.#verdict.count("frames corrupted");
        this.corrupt(own);
      }
      frames.push({ bytes: own, delayMs: this.inOrder(from, to, this.delayMs(from, to)) });
    }
    return frames;
  }

  /** Checks an event of the real transport for internal errors. */
  onTransportEvent(event: TransportEvent): void {
    this.#verdict.count(`transport ${event.type}`);
    this.#verdict.note(
      "transport",
      () => JSON.stringify(event, (_, v) => typeof v === "bigint" ? String(v) : v),
    );
    if (event.type === "listenerFailed") {
      this.#verdict.report("invariants", `A transport's listener throws ${event.error}`);
    }
    const isMalformed = "code" in event && event.code === CloseCode.Malformed;
    if (isMalformed && !this.#mayCorrupt && !this.hasUnknownPeers) {
      this.#verdict.report("codec", `An uncorrupted frame cannot be decoded: ${event.reason}`);
    }
  }

  /**
   * Handles a rejected message. Members are honest, so the only valid causes are an old feature
   * level and a promotion that is not applied yet.
   */
  onFault(by: MemberId, fault: string): void {
    if (fault.includes("requires feature level")) this.onTooOld(by);
    else if (fault.includes("a learner may not")) {
      this.#verdict.count("messages of unconfirmed voters rejected");
    } else this.#verdict.report("peers", `A valid message was rejected: ${fault}`);
  }
}
