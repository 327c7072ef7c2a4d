import { assert } from "../../base/assert.ts";
import { ClusterIdentity, type Kinship } from "./cluster_identity.ts";

/** The server in use, and whether it has shown, since it was chosen, that it has our cluster. */
interface Choice<S> {
  readonly is: "trying" | "verified";
  readonly server: S;
}

/**
 * Chooses the server that a client uses. It does no I/O and reads no clock: a transport reports
 * events, and sends its calls to `server`. An event may concern a server that is no longer in use.
 */
export class ServerChoice<S> {
  readonly #configured: readonly S[];
  /** Invariant: it starts with the configured servers, and contains the one in use. */
  #servers: readonly S[];
  #choice: Choice<S>;
  readonly #identity = new ClusterIdentity<S>();

  /** @param firstIndex The position of the first server to try. */
  constructor(servers: readonly S[], firstIndex: number) {
    assert(new Set(servers).size === servers.length, "A client's servers are distinct");
    this.#configured = this.#servers = servers;
    this.#choice = this.#trying(servers[firstIndex]);
  }

  /** The configured servers, and then the discovered ones. */
  get servers(): readonly S[] {
    return this.#servers;
  }

  /** The server in use, or the next to try. */
  get server(): S {
    return this.#choice.server;
  }

  /** The ID of the client's cluster, or zero until a server has reported one. */
  get clusterId(): bigint {
    return this.#identity.clusterId;
  }

  /** Whether the server in use could belong to another cluster than the rest of the list. */
  get needsVerification(): boolean {
    return this.#choice.is === "trying" && this.clusterId !== 0n && this.#servers.length > 1;
  }

  /** The server that is `offset` places after `server`. */
  after(offset: number, server: S = this.server): S {
    return this.#servers[(this.#servers.indexOf(server) + offset) % this.#servers.length];
  }

  /** Decides on the cluster ID that a server reports. The caller must leave a foreign server. */
  onClusterId(server: S, clusterId: bigint): Kinship {
    const kinship = this.#identity.identify(server, clusterId, this.#servers.length);
    if (kinship !== "foreign" && server === this.server) this.#choice = { is: "verified", server };
    else if (kinship === "replaced" || server === this.server) this.onChosen(this.server);
    return kinship;
  }

  /** Chooses the next server. Concurrent failures at one server cause only one step. */
  onFailure(server: S): void {
    if (server !== this.server) return;
    if (this.#choice.is === "trying") this.#identity.onMiss();
    this.#choice = this.#trying(this.after(1));
  }

  /** Starts over at a server, even if the membership has dropped it meanwhile. */
  onChosen(server: S): void {
    if (!this.#servers.includes(server)) this.#servers = [...this.#servers, server];
    this.#choice = this.#trying(server);
  }

  /** Replaces the discovered servers. The configured ones and the one in use stay. */
  onDiscovered(discovered: readonly S[]): void {
    const servers = new Set([...this.#configured, this.server, ...discovered]);
    for (const server of this.#servers) if (!servers.has(server)) this.#identity.forget(server);
    this.#servers = [...servers];
  }

  #trying(server: S): Choice<S> {
    assert(this.#servers.includes(server), "The server in use is one of the client's servers");
    return { is: "trying", server };
  }
}
