import type { Services } from "../../../src/api/services/services.ts";
import { authEnable, Roles, Users } from "../../../src/client/admin/users.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { connect } from "../../../src/client/connect.ts";
import { FetchTransport } from "../../../src/client/transport/fetch_transport.ts";
import type { ConnectOptions } from "../../../src/client/transport/open_transport.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { DialledWebSocket } from "../../../src/net/websocket/dialled_web_socket.ts";
import { SimClock } from "../../../src/testing/simulator/sim_clock.ts";
import type { SimNode } from "../../../src/testing/simulator/sim_node.ts";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { HttpWires } from "../clients/http_wires.ts";
import { SimServices } from "../clients/sim_services.ts";
import { SimWires, type WiredProcess, type WireNetwork } from "../cluster/sim_wires.ts";
import type { DistantCluster } from "../regions/distant_cluster.ts";

/** Clients are 2 ms from every member, and the faults between members do not affect their links. */
const NETWORK: WireNetwork = {
  delayMs: () => 1,
  isCut: () => false,
  isOnAgain: () => false,
  isBulky: () => false,
  isUnreliable: () => false,
  deliveriesOf: () => [],
};

/** Serves a cluster's members to clients on another machine. */
export class ClientPorts {
  /** How often any client has dialled, and how often one has changed its member. */
  dialCount = 0;
  moveCount = 0;
  /** The bandwidth of each WebSocket. */
  bytesPerSecond = Infinity;
  /**
   * If set, a client has one URL for its members. After its first connection, that URL's load
   * balancer picks at random among the members that pass this test.
   */
  balancesTo: ((node: SimNode) => boolean) | null = null;
  readonly #cluster: DistantCluster;
  readonly #wires: SimWires;
  readonly #http: HttpWires | null;
  readonly #machine: WiredProcess;
  readonly #services: SimServices;
  #credentials = {};

  constructor(cluster: DistantCluster, usesFetch = false) {
    const { world, verdict, nodes } = this.#cluster = cluster;
    const services = this.#services = new SimServices(verdict);
    const oracle = { isMember: () => true };
    this.#http = usesFetch
      ? new HttpWires({ world, verdict, nodes, oracle }, services, NETWORK)
      : null;
    this.#wires = new SimWires(world, { ...NETWORK, bytesPerSecond: () => this.bytesPerSecond });
    this.#machine = { id: -1n, clock: new SimClock(world, 1), accept() {} };
    this.#machine.clock.release();
    this.#wires.plugIn(this.#machine);
    for (const { id, clock, member } of nodes) {
      const server = new MultiplexServer({ backend: member!, services: services.of(member!) });
      this.#wires.plugIn({ id, clock, accept: (channel) => server.attach(channel) });
    }
  }

  /** The services behind a member's port. */
  servicesOf({ member }: SimNode): Services {
    return this.#services.of(member!);
  }

  /** Enables authentication. Later clients log in. */
  async requireLogins(): Promise<void> {
    await using client = this.connect(this.#cluster.leader);
    await new Roles(client).add("root");
    await new Users(client).add("root", "password");
    await new Users(client).grant("root", "root");
    await authEnable(client);
    this.#credentials = { user: "root", password: "password" };
  }

  /** Opens a read replica of each of these members, and a client that knows all the replicas. */
  async connectToReplicas(upstreams: readonly SimNode[]): Promise<KvorumClient> {
    const { replicas, options } = await this.#openReplicas(upstreams);
    return connect(replicas.map((replica) => () => replica.dial()), options);
  }

  async #openReplicas(upstreams: readonly SimNode[]) {
    const options = { clock: this.#machine.clock, prng: this.#cluster.prng.fork("replicas") };
    const replicas = await Promise.all(
      upstreams.map(({ id }) =>
        ReadReplica.open({ endpoints: [() => this.#wires.dial(this.#machine, id)], ...options })
      ),
    );
    return { replicas, options };
  }

  /** Like `connectToReplicas`, with one URL that leads to the replicas in turn. */
  async connectToReplicasAtOneUrl(upstreams: readonly SimNode[]): Promise<KvorumClient> {
    const { replicas, options } = await this.#openReplicas(upstreams);
    const webSocket = () =>
      new DialledWebSocket(replicas[this.dialCount++ % replicas.length].dial());
    return connect("http://sim", { ...options, webSocket });
  }

  /** Creates a client that starts on a read replica of `upstream`, and also knows a member. */
  async connectToReplicaOr(upstream: SimNode, member: SimNode): Promise<KvorumClient> {
    const options = { clock: this.#machine.clock, prng: this.#cluster.prng.fork("replica") };
    const dial = ({ id }: SimNode) => this.#wires.dial(this.#machine, id);
    const replica = await ReadReplica.open({ endpoints: [() => dial(upstream)], ...options });
    let first: number | undefined;
    const endpoints = [0, 1].map((i) => () => (first ??= i) === i ? replica.dial() : dial(member));
    return connect(endpoints, options);
  }

  /** Creates a client of some URLs. `route` returns the member for each dial of a host. */
  connectThrough(urls: string | string[], route: (host: string) => SimNode): KvorumClient {
    const webSocket = (dialled: string) =>
      new DialledWebSocket(this.#wires.dial(this.#machine, route(new URL(dialled).host).id));
    const prng = this.#cluster.prng.fork("client");
    return connect(urls, { clock: this.#machine.clock, prng, webSocket });
  }

  /** Creates a client with its own connection, which starts on `first`. */
  connect(first: SimNode, known = this.#cluster.nodes, options: ConnectOptions = {}): KvorumClient {
    const client = this.#open(known, known.indexOf(first), options);
    client.status.addEventListener("moved", () => this.moveCount++);
    return client;
  }

  #open(known: readonly SimNode[], firstIndex: number, options: ConnectOptions): KvorumClient {
    const { clock, id } = this.#machine;
    const prng = this.#cluster.prng.fork("client");
    const nodeAt = (i: number) => known[(firstIndex + i + known.length) % known.length];
    const http = this.#http;
    if (this.balancesTo !== null) return this.#openBalanced(known, known[firstIndex], options);
    if (http !== null) {
      const urls = known.map((_, i) => `http://sim:${this.#cluster.nodes.indexOf(nodeAt(i))}`);
      const fetch = (request: Request) => http.fetch(id, request);
      const transport = new FetchTransport(urls, { clock, prng, fetch, ...this.#credentials });
      return connect([], { clock, prng, transport, ...options });
    }
    // A client starts at a random endpoint, so the list is rotated at its first dial.
    let start: number | undefined;
    const endpoints = known.map((_, i) => () => {
      this.dialCount++;
      start ??= i;
      return this.#wires.dial(this.#machine, nodeAt(i - start).id);
    });
    return connect(endpoints, { clock, prng, ...this.#credentials, ...options });
  }

  #openBalanced(known: readonly SimNode[], first: SimNode, options: ConnectOptions): KvorumClient {
    const { clock, id } = this.#machine;
    const prng = this.#cluster.prng.fork("client");
    const isReady = (node: SimNode) => known.length === 1 || this.balancesTo!(node);
    const pick = () => {
      const ready = known.filter(isReady);
      return ready[prng.between(0, ready.length)];
    };
    const http = this.#http;
    if (http !== null) {
      const fetch = (request: Request) => http.fetch(id, request, isReady(first) ? first : pick());
      const transport = new FetchTransport(["http://sim"], {
        clock,
        prng,
        fetch,
        ...this.#credentials,
      });
      return connect([], { clock, prng, transport, ...options });
    }
    let isFirst = true;
    const webSocket = () => {
      const node = isFirst ? first : pick();
      isFirst = false;
      this.dialCount++;
      return new DialledWebSocket(this.#wires.dial(this.#machine, node.id));
    };
    return connect("http://sim", { clock, prng, webSocket, ...this.#credentials, ...options });
  }
}
