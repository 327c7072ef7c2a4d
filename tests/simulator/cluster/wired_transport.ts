import { type MemberId, NO_MEMBER } from "../../../src/base/ids.ts";
import type { Prng } from "../../../src/base/prng.ts";
import type { Channel } from "../../../src/net/channel/channel.ts";
import { Admission } from "../../../src/host/membership/admission.ts";
import type { MemberRecord } from "../../../src/core/state_machine/member.ts";
import type { Roster } from "../../../src/backend/member/membership/roster.ts";
import { KeyProofs } from "../../../src/net/peer/handshake.ts";
import type { Identity } from "../../../src/net/peer/hello.ts";
import { PeerMesh } from "../../../src/net/peer/peer_mesh.ts";
import type { PeerAddress, PeerMessage } from "../../../src/net/peer/peer_message.ts";
import type { Inflow, PeerListener, PeerTransport } from "../../../src/net/peer/peer_transport.ts";
import type { TransportEvent } from "../../../src/net/peer/transport_event.ts";
import type { TransportContract } from "../checks/transport_contract.ts";
import type { NetworkObserver } from "../../../src/testing/simulator/observer.ts";
import type { SimClock } from "../../../src/testing/simulator/sim_clock.ts";
import { isControl } from "../../../src/net/peer/control_copies.ts";
import { SIM_SIGNING } from "./sim_signing.ts";
import type { SimWires, WiredProcess } from "./sim_wires.ts";

/** The network that carries the connections and receives their errors. */
export interface Carrier {
  readonly wires: SimWires;
  readonly wholeFrameBytesMax: number;
  /** The member whose links carry only control messages, if any. */
  readonly blockedMember: MemberId | null;
  /** A member's current address. */
  addressOf(id: MemberId): string;
  /** Creates the contract check for a process's transport. */
  contractOf(process: NetworkProcess): TransportContract;
  /** A member has rejected a peer's message. */
  onFault(by: MemberId, fault: string): void;
  onTransportEvent(event: TransportEvent): void;
}

/** The prefix of a simulated member's address, followed by its ID. */
const PEER_URL = "sim://";

/** A process that connects to the network. */
export interface NetworkProcess {
  readonly identity: Identity;
  readonly roster: Roster;
  readonly clock: SimClock;
  readonly prng: Prng;
}

/** The real peer transport of one process, over simulated connections. */
export class WiredTransport implements PeerTransport, WiredProcess {
  readonly id: MemberId;
  readonly clock: SimClock;
  readonly #observer: NetworkObserver;
  readonly #carrier: Carrier;
  readonly #contract: TransportContract;
  readonly #mesh: PeerMesh;
  readonly #roster: Roster;

  constructor(carrier: Carrier, process: NetworkProcess, observer: NetworkObserver) {
    const { identity, roster, clock, prng } = process;
    this.id = identity.memberId;
    this.clock = clock;
    this.#observer = observer;
    this.#carrier = carrier;
    this.#roster = roster;
    const contract = this.#contract = carrier.contractOf(process);
    const admission = new Admission(roster);
    this.#mesh = new PeerMesh({
      identity,
      clock,
      prng,
      wholeFrameBytesMax: carrier.wholeFrameBytesMax,
      proofs: new KeyProofs(identity.storageIdentity, SIM_SIGNING),
      dial: (url) => {
        const [peer] = url.slice(PEER_URL.length).split("/").map(BigInt);
        // An old address is unreachable. For even IDs, dialling it throws instead.
        const isLeft = carrier.addressOf(peer) !== url;
        if (isLeft && peer % 2n === 0n) throw new TypeError(`Cannot dial ${url}`);
        return contract.dialling(peer, carrier.wires.dial(this, isLeft ? NO_MEMBER : peer));
      },
      admit: (hello, isDialled) => admission.check(hello, isDialled),
      onEvent: (event) => {
        carrier.onTransportEvent(event);
        contract.onEvent(event);
      },
    });
  }

  accept(channel: Channel, from: MemberId): void {
    this.#mesh.accept(this.#contract.watch(from, channel));
  }

  /** Merges a member list into the roster and dials those members, as a joining member does. */
  mergeMembers(members: readonly MemberRecord[], index: number): void {
    this.#roster.merge(members, index);
    this.#mesh.setPeers(this.#roster.addresses());
  }

  start(listener: PeerListener): void {
    this.#carrier.wires.plugIn(this);
    this.#mesh.start({
      onMessages: (from, messages) => {
        this.#contract.checkPeerState(from, true);
        for (const message of messages) this.#observer.receiving(message);
        const fault = listener.onMessages(from, messages);
        if (fault !== null) this.#carrier.onFault(this.id, fault);
        return fault;
      },
      onConnected: (peer) => {
        this.#contract.connected(peer);
        listener.onConnected(peer);
      },
      onDisconnected: (peer) => {
        this.#contract.disconnected(peer);
        listener.onDisconnected(peer);
      },
      onGone: (peer) => {
        this.#contract.checkPeerState(peer, false);
        listener.onGone(peer);
      },
      onRerouted: (peer) => listener.onRerouted?.(peer),
      onExpelled: (reason) => listener.onExpelled(reason),
    });
  }

  send(to: MemberId, messages: readonly PeerMessage[]): void {
    if (this.clock.isDead) return;
    for (const message of messages) this.#observer.sending(message, to);
    const isBlocked = [this.id, to].some((id) => id === this.#carrier.blockedMember);
    const passing = isBlocked ? messages.filter(isControl) : messages;
    this.#contract.sending(to, passing);
    this.#mesh.send(to, passing);
  }

  dropInflow(peer: MemberId): void {
    this.#mesh.dropInflow(peer);
  }

  inflowOf(peer: MemberId): Inflow | undefined {
    return this.#mesh.inflowOf(peer);
  }

  setPeers(peers: readonly PeerAddress[]): void {
    this.#observer.settingPeers();
    this.#mesh.setPeers(peers);
  }

  async close(): Promise<void> {
    this.#contract.closed();
    const closed = this.#mesh.close();
    this.#contract.sentCloseFrames();
    await closed;
    this.#contract.ended();
  }
}
