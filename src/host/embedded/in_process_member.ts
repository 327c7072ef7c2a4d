import { dataRoutes, probeRoutes, socketRoutes } from "../../api/http_protocols.ts";
import { requestOrigin } from "../../api/cors/request_origin.ts";
import { guardOrigins } from "../../api/cors/origin_guard.ts";
import { OriginPolicy } from "../../api/cors/origin_policy.ts";
import { isEtcdPeerUrl } from "../../api/services/cluster_service.ts";
import { createServices, type Services } from "../../api/services/services.ts";
import { type FetchHandler, ServingStack } from "../../api/serving_stack.ts";
import type { KvorumClient } from "../../client/client.ts";
import { connect } from "../../client/connect.ts";
import type { ConnectOptions } from "../../client/transport/open_transport.ts";
import { upgradeToWebSocket } from "../../net/channel/web_socket_upgrade.ts";
import type { Channel } from "../../net/channel/channel.ts";
import { PortChannel } from "../../net/channel/port_channel.ts";
import { AcceptedWebSocket } from "../../net/channel/web_socket_channel.ts";
import { MemberError } from "../../backend/errors.ts";
import type { Member } from "../../backend/member/member.ts";
import type { MemberStatus } from "../../backend/status.ts";
import { PEER_PATH } from "../../net/peer/hello.ts";
import { MEMBERS_PATH, respondWithoutData } from "../membership/member_list.ts";
import { isPeerUrl } from "./cluster/peer_urls.ts";
import type { Peers } from "./cluster/peers.ts";
import { type OpenedMember, openMember } from "./open_member.ts";
import { checkOptions, type EmbeddedOptions } from "./options.ts";
import { credentialOf, PEER_REFUSAL, PeerSecret } from "../membership/peer_secret.ts";

/** Members may join at the same time, and a join that was abandoned must not block the next. */
const LEARNERS_MAX = 8;

/** The position of a log entry. Two entries at the same position are identical. */
export interface LogPosition {
  /** The entry's index, counted from 1. */
  readonly index: number;
  /** The term of the leader that appended it. */
  readonly term: number;
}

/**
 * A Raft member inside your own program. It uses only Web APIs: the program provides the storage and
 * passes in requests and sockets.
 *
 * @example A single-member store
 * ```ts
 * import { InProcessMember } from "@kvorum/kvorum/embedded";
 * import { fileLogStore } from "@kvorum/kvorum/storage/file";
 *
 * const directory = await Deno.makeTempDir();
 * const timing = { electionTimeoutMs: 150 }; // a single member can elect itself quickly
 * {
 *   const storage = fileLogStore(directory, { segmentBytes: 1_048_576 });
 *   await using member = await InProcessMember.open({ storage, timing });
 *   await using client = member.connect();
 *   await client.put("greeting", "hello");
 *   const response = await member.fetch(new Request("http://localhost/health"));
 *   console.log((await response.json()).health); // true
 * }
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export class InProcessMember implements AsyncDisposable {
  readonly #member: Member;
  readonly #stack: ServingStack<Services>;
  readonly #origins: OriginPolicy;
  readonly #fetch: FetchHandler;
  readonly #peers: Peers;
  readonly #secret: PeerSecret | null;

  private constructor(
    { member, peers }: OpenedMember,
    secret: PeerSecret | null,
    origins: readonly string[],
    onError: (error: Error) => void,
  ) {
    this.#member = member;
    this.#peers = peers;
    this.#secret = secret;
    const services = createServices(member, {
      learnersMax: LEARNERS_MAX,
      acceptsPeerUrls: (urls) => urls.every((url) => isPeerUrl(url) || isEtcdPeerUrl(url)),
      onInternalError: ({ cause }, operation) =>
        onError(new Error(`Internal error in ${operation}: ${cause}`, { cause })),
    });
    this.#stack = new ServingStack(services, [
      dataRoutes,
      socketRoutes(upgradeToWebSocket),
      probeRoutes,
      () => (path, request) => this.#servePeer(path, request),
    ]);
    this.#origins = new OriginPolicy({ origins });
    this.#fetch = guardOrigins(this.#stack.fetch, origins);
    // Lets a server take the method alone, as in `Deno.serve(member.fetch)`.
    this.fetch = this.fetch.bind(this);
    member.closed.then((failure) => {
      peers.stop();
      this.#stack.close();
      const isRemoved = failure instanceof MemberError && failure.reason === "removed";
      if (failure !== undefined && !isRemoved) onError(failure);
    });
  }

  /**
   * Opens the storage and starts the member. It does not wait for a leader; the first call does. With
   * `join` and empty storage, it waits until the cluster has added the member.
   *
   * After an invalid option, the caller still owns the storage. Pass it to `open` again, or call its
   * `close`, which unlocks a Deno KV file.
   *
   * @throws {StorageError} if the storage cannot be opened; the message names the fix
   * @throws {TypeError} if an option or the member list is invalid
   * @throws {Error} if the member cannot join; the message names the fix
   */
  static async open(options: EmbeddedOptions): Promise<InProcessMember> {
    checkOptions(options);
    const { clientUrls = [], cors = [], peerSecret } = options;
    const onError = options.onError ?? logError;
    const secret = peerSecret === undefined ? null : new PeerSecret([peerSecret].flat());
    const own = clientUrls.flatMap((url) => URL.parse(url)?.origin ?? []);
    const origins = [...cors, ...own];
    const opened = await openMember(options, secret, onError);
    return new InProcessMember(opened, secret, origins, onError);
  }

  /** The member's current view of itself and its cluster. */
  get status(): MemberStatus {
    return this.#member.status();
  }

  /**
   * Returns the positions of the last `count` log entries, oldest first, leaving out compacted ones. Use
   * it to visualize a log or to find where two logs diverge.
   */
  lastEntries(count: number): LogPosition[] {
    const entries: LogPosition[] = [];
    const { lastIndex } = this.status;
    for (let index = Math.max(0, lastIndex - count) + 1; index <= lastIndex; index++) {
      const term = this.#member.termAt(index);
      if (term !== undefined) entries.push({ index, term });
    }
    return entries;
  }

  /** Resolves when the member stops: with the failure, or with undefined after `close`. */
  get closed(): Promise<Error | undefined> {
    return this.#member.closed;
  }

  /** Returns an in-process client with root rights. Close it before the member. */
  connect(options: ConnectOptions = {}): KvorumClient {
    return connect(() => this.dial(), options);
  }

  /** Opens an in-process connection for `connect()`. It has root rights until it logs in. */
  dial(): Channel {
    return this.#stack.sockets.connect();
  }

  /**
   * Serves etcd's JSON gateway, server-sent events, KV Connect, health checks and metrics. In Deno, or
   * through `./http-server`, it also accepts clients' WebSockets, and peers' if {@linkcode EmbeddedOptions.peerSecret} is set. It rejects
   * web origins outside {@linkcode EmbeddedOptions.cors}.
   */
  fetch(request: Request): Promise<Response> {
    return this.#fetch(request);
  }

  /**
   * Whether a request comes from a program or an allowed web origin. Check it before you upgrade a request
   * yourself: browsers let any page open a WebSocket.
   */
  mayConnect(request: Request): boolean {
    const page = requestOrigin(request, isSecure(request));
    return page === null || this.#origins.allows(page, request.url, isSecure(request));
  }

  /**
   * Serves a client over a WebSocket, or over the other end of its `portChannel`. Pass a WebSocket
   * synchronously after the upgrade.
   */
  accept(client: WebSocket | MessagePort): void {
    this.#stack.sockets.attach(accepted(client));
  }

  /**
   * Whether a request for `/kvorum/peer` presents {@linkcode EmbeddedOptions.peerSecret}. Always false if
   * that option is not set.
   *
   * @param protocol The request's `Sec-WebSocket-Protocol` header.
   */
  isPeer(protocol: string | null | undefined): boolean {
    if (this.#secret?.accepts(protocol)) return true;
    this.#peers.problems.report(
      this.#secret === null
        ? "This member refused a peer, because the option peerSecret is not set. Give every member the same one"
        : "This member refused a peer whose secret is missing or wrong. Give every member the same peerSecret",
    );
    return false;
  }

  /**
   * Serves a peer over a WebSocket for `/kvorum/peer`, or over the other end of a port given to
   * {@linkcode InProcessMember.connectPeer}. Pass a WebSocket synchronously after the upgrade. Peers
   * bypass user authentication, so check {@linkcode InProcessMember.isPeer} first unless the network is
   * private.
   */
  acceptPeer(peer: WebSocket | MessagePort): void {
    this.#peers.mesh.accept(accepted(peer));
  }

  /**
   * Connects to the named member over a message port. That member calls `acceptPeer` with the other end.
   * A member that joins must make this call, because the others learn its name only afterwards.
   *
   * @throws {TypeError} if there is no such member
   */
  connectPeer(port: MessagePort, name: string): void {
    const id = this.#peers.idOf(name);
    if (id === undefined) throw new TypeError(`Cannot connect to "${name}": no such member`);
    this.#peers.mesh.connect(new PortChannel(port, false), id);
  }

  /** Transfers leadership if it leads, then closes all connections and the storage. Idempotent. */
  async close(): Promise<void> {
    this.#stack.close();
    await this.#member.close();
    await this.#peers.stop();
  }

  #servePeer(path: string, request: Request): Response | Promise<Response> | null {
    if (path !== PEER_PATH && path !== MEMBERS_PATH) return null;
    // A program without a secret may accept its peers itself, and they then request the list here.
    if (path === MEMBERS_PATH && this.#secret === null) return null;
    if (!this.isPeer(credentialOf(request))) {
      if (this.#secret === null) return null;
      // A member that has never had a leader must not keep the others from starting their cluster.
      if (path === MEMBERS_PATH && this.#member.term === 0) return respondWithoutData();
      return new Response(PEER_REFUSAL, { status: 403 });
    }
    return path === PEER_PATH ? this.#upgradePeer(request) : this.#peers.listResponse();
  }

  #upgradePeer(request: Request): Response {
    const protocol = request.headers.get("sec-websocket-protocol") ?? "";
    if (this.#peers.mesh.isFull) return new Response("Not accepting peers.\n", { status: 503 });
    const upgraded = upgradeToWebSocket(request, protocol);
    if (upgraded === null) return new Response("Peers connect by WebSocket.\n", { status: 426 });
    if ("channel" in upgraded) this.#peers.mesh.accept(upgraded.channel);
    else this.acceptPeer(upgraded.socket);
    return upgraded.response;
  }

  /** The same as {@linkcode InProcessMember.close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function accepted(other: WebSocket | MessagePort): Channel {
  return "readyState" in other ? new AcceptedWebSocket(other) : new PortChannel(other, true);
}

function isSecure({ url }: Request): boolean {
  return url.startsWith("https:");
}

function logError(error: Error): void {
  // deno-lint-ignore no-console -- the caller passed no handler, and failures must be visible
  console.error("kvorum:", error);
}
