/**
 * A server's side of the peer protocol: the peer port ({@linkcode PeerPort}, here), dialling, the
 * peer secret, discovery, and the checks before a member joins or bootstraps (`join.ts`).
 */

// The runtime's CRC-32 gives the same result as ours, many times faster.
import { crc32 } from "node:zlib";
import { pathOf } from "../../../api/request_url.ts";
import { requestOrigin } from "../../../api/cors/request_origin.ts";
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import { formatId, type MemberId } from "../../../base/ids.ts";
import type { Prng } from "../../../base/prng.ts";
import type { MemberIdentity } from "../../../backend/member/membership/identity.ts";
import type { Member } from "../../../backend/member/member.ts";
import type { Roster } from "../../../backend/member/membership/roster.ts";
import { CloseCode, type RefusalCode } from "../../../net/peer/close_code.ts";
import { PEER_PATH } from "../../../net/peer/hello.ts";
import type { PeerTransport } from "../../../net/peer/peer_transport.ts";
import type { TransportEvent } from "../../../net/peer/transport_event.ts";
import { PeerMesh } from "../../../net/peer/peer_mesh.ts";
import { Admission } from "../../../host/membership/admission.ts";
import type { LogLevel } from "../../flags/log_flags.ts";
import { dialPeer, withLookupCause } from "./connect_peer.ts";
import type { Logger } from "../monitoring/log.ts";
import {
  type MemberList,
  memberListResponse,
  MEMBERS_PATH,
} from "../../../host/membership/member_list.ts";
import { type MissingMember, MissingMembers } from "./missing_members.ts";
import type { TlsFiles } from "../../../net/tls/settings.ts";
import { isWebSocketUpgrade } from "../../../net/websocket/handshake.ts";
import { acceptWebSocket } from "../../../net/websocket/upgrade.ts";

/**
 * Serves the peer port: accepts peers' WebSockets into the transport, and serves the member list.
 */
export class PeerPort {
  readonly #clock: Clock;
  readonly #prng: Prng;
  readonly #logger: Logger;
  readonly #tls: TlsFiles | null;
  /** Called with the bytes sent to and received from a peer. */
  onBytes: (peer: MemberId, sentBytes: number, receivedBytes: number) => void = () => {};
  /** What this member presents to its peers; empty without a peer secret. */
  readonly credential: string;
  /** Called when messages to a member are dropped. */
  onSendFailure: (peer: MemberId, count: number) => void = () => {};
  readonly #missing: MissingMembers;
  #transport: PeerMesh | null = null;
  #roster: Roster | null = null;
  #member: Member | null = null;

  constructor(
    clock: Clock,
    prng: Prng,
    logger: Logger,
    tls: TlsFiles | null,
    credential = "",
  ) {
    this.#clock = clock;
    this.#prng = prng;
    this.#logger = logger;
    this.#tls = tls;
    this.credential = credential;
    this.#missing = new MissingMembers(clock);
  }

  /** Creates the transport, once the member's identity is loaded. */
  open(identity: MemberIdentity, roster: Roster): PeerTransport {
    const admission = new Admission(roster);
    this.#roster = roster;
    this.#transport = new PeerMesh({
      identity,
      clock: this.#clock,
      prng: this.#prng.fork("peers"),
      checksum: (bytes) => crc32(bytes),
      dial: (url) => dialPeer(url, this.#tls, this.#clock, this.credential),
      admit: (hello, isDialled) => admission.check(hello, isDialled),
      onBytes: (peer, sent, received) => this.onBytes(peer, sent, received),
      onSendFailure: (peer, count) => this.onSendFailure(peer, count),
      onEvent: (event) => this.#log(withLookupCause(event)),
    });
    return this.#transport;
  }

  /** The connections to the peers. Available only after {@linkcode PeerPort.open}. */
  get mesh(): PeerMesh {
    assert(this.#transport !== null, "The peer port is not open");
    return this.#transport;
  }

  /** Whether a member in the roster has this peer URL. */
  knows(peerUrl: string): boolean {
    return this.#roster?.list().some(({ peerUrls }) => peerUrls.includes(peerUrl)) ?? false;
  }

  /** The members that are not connected, and why. */
  missing(): MissingMember[] {
    const { memberId } = this.#member ?? {};
    const members = this.#roster?.list() ?? [];
    return this.#missing.among(
      members.filter(({ id, peerUrls }) => id !== memberId && peerUrls.length > 0),
    );
  }

  /** How often in the last minute a member was connected, and then fell silent. */
  silenceCountOf(id: MemberId): number {
    return this.#missing.silenceCountOf(id);
  }

  /** Adds a trusted member list to the roster, and dials its members. */
  addMembers({ members, index }: MemberList): void {
    if (this.#roster === null) return;
    this.#roster.merge(members, index);
    this.#transport?.setPeers(this.#roster.addresses());
  }

  /** Starts serving this member's member list. */
  follow(member: Member): void {
    this.#member = member;
  }

  /**
   * Serves a request on the peer port. Requests from web pages are rejected, whatever their
   * credentials.
   */
  upgrade(request: Request): Response {
    if (requestOrigin(request, false) !== null) {
      return new Response("Browsers may not use the peer port.\n", { status: 403 });
    }
    const path = pathOf(request.url);
    if (path === MEMBERS_PATH && this.#member !== null) {
      return memberListResponse(this.#member, this.#roster);
    }
    if (path !== PEER_PATH) {
      return new Response("This is the peer port; clients use the client port.\n", { status: 404 });
    }
    if (!isWebSocketUpgrade(request)) {
      return new Response("Peers must connect by WebSocket.\n", { status: 426 });
    }
    if (this.#transport === null || this.#transport.isFull) {
      return new Response("Not accepting peers.\n", { status: 503 });
    }
    // Proxies and standard clients expect the offered subprotocol back.
    const protocol = request.headers.get("sec-websocket-protocol") ?? undefined;
    const { channel, response } = acceptWebSocket(request, { protocol });
    this.#transport.accept(channel);
    return response;
  }

  #log(event: TransportEvent): void {
    const [level, msg, fields] = describe(event);
    this.#logger.log(level, "transport/peer", msg, fields);
    // An unauthenticated peer can claim any ID, so only known members are tracked.
    if ("peer" in event && this.#roster?.get(event.peer) !== undefined) this.#missing.note(event);
  }
}

const DUPLICATE_PROCESS_ADVICE =
  "both processes vote, which can lose data; stop the one that runs on a copied data directory";

function describe(event: TransportEvent): [LogLevel, string, Record<string, unknown>] {
  const peer = "peer" in event ? { "remote-peer-id": formatId(event.peer) } : {};
  switch (event.type) {
    case "connected":
      return ["info", "peer connected", { ...peer, dialled: event.dialled }];
    case "disconnected":
      // A member redials only after its connection has closed, so a replaced one means a second
      // process.
      if (event.dialled && event.code === CloseCode.Replaced) {
        return ["error", "another process runs as this member", {
          ...peer,
          error: DUPLICATE_PROCESS_ADVICE,
        }];
      }
      return ["info", "peer disconnected", { ...peer, error: event.reason }];
    case "refused":
      return [levelOf(event.code), "rejected peer", { ...peer, error: event.reason }];
    case "refusedBy":
      return [levelOf(event.code), "rejected by peer", { ...peer, error: event.reason }];
    case "misbehaved":
      return ["error", "rejected a message from peer", { ...peer, error: event.reason }];
    case "dialFailed":
      return ["warn", "cannot reach peer", { ...peer, url: event.url, error: event.reason }];
    case "handshakeFailed":
      return ["warn", "closed an unauthenticated peer connection", { error: event.reason }];
    case "dropping":
      return ["warn", "dropping messages", { ...peer, "queued-bytes": event.queuedBytes }];
    case "listenerFailed":
      return ["error", "failed to process a peer message", { error: String(event.error) }];
  }
}

/**
 * A new member may connect just before this one learns of it or has dialled it, which is no error.
 */
function levelOf(code: RefusalCode): LogLevel {
  if (code === CloseCode.NotDialledYet) return "debug";
  return code === CloseCode.UnknownMember ? "warn" : "error";
}
