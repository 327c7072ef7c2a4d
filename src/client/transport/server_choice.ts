import { assert } from "../../base/assert.ts";
import type { KvorumError } from "../errors.ts";
import { FAILOVER_INTERVAL_MS } from "../limits.ts";
import { ClusterIdentity, type ClusterMatch } from "./cluster_identity.ts";
import { isServerFault } from "./retry_policy.ts";

/**
 * The server in use. It is "trying" from when it is chosen, and "verified" once it has reported the
 * client's cluster. Safety: only a verified server may acknowledge a write.
 */
interface Choice<S> {
  readonly is: "trying" | "verified";
  readonly server: S;
}

/**
 * Chooses the server that a client uses. It does no I/O and reads no clock: a transport reports
 * events, and sends its calls to `server`. An event may concern a server that is no longer in use.
 */
export class ServerChoice<S> {
  readonly configured: readonly S[];
  /** Invariant: it starts with the configured servers, and contains the one in use. */
  #servers: readonly S[];
  #choice: Choice<S>;
  readonly #identity = new ClusterIdentity<S>();
  /** The servers that have failed in a row, since the client last had a stable one. */
  #failureCount = 0;
  #mayFailOverAtMs = 0;

  /** @param firstIndex The position of the first server to try. */
  constructor(servers: readonly S[], firstIndex: number) {
    assert(new Set(servers).size === servers.length, "A client's servers are distinct");
    this.configured = this.#servers = servers;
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

  /** How often all servers have failed in a row. */
  get failedRounds(): number {
    return Math.floor(this.#failureCount / this.#servers.length);
  }

  /** Whether the first round has further servers after the one in use. */
  get hasUntried(): boolean {
    return this.#failureCount < this.#servers.length - 1;
  }

  /** The server that is `offset` places after `server`. */
  after(offset: number, server: S = this.server): S {
    return this.#servers[(this.#servers.indexOf(server) + offset) % this.#servers.length];
  }

  /** Decides on the cluster ID that a server reports. The caller must leave a foreign server. */
  onClusterId(server: S, clusterId: bigint): ClusterMatch {
    const before = this.clusterId;
    // This may be a restore, which only a new round can confirm. That round needs no backoff.
    if (this.#identity.isFirstChange(server, clusterId)) this.#failureCount = 0;
    const match = this.#identity.identify(server, clusterId, this.#servers);
    if (match !== "foreign" && server === this.server) this.#choice = { is: "verified", server };
    else if (this.clusterId !== before || server === this.server) {
      this.#choice = this.#trying(this.server);
    }
    return match;
  }

  /** Decides whether to leave a server that has returned an error. If so, `onFailure` follows. */
  onError(server: S, error: KvorumError, nowMs: number): "stay" | "leave" {
    if (server !== this.server || this.#servers.length === 1) return "stay";
    if (!isServerFault(error) || nowMs < this.#mayFailOverAtMs) return "stay";
    this.#mayFailOverAtMs = nowMs + FAILOVER_INTERVAL_MS;
    return "leave";
  }

  /**
   * Chooses the next server. Concurrent failures at one server cause only one step.
   * @param servedMs How long it has served. One that fails right away starts no new first round.
   */
  onFailure(server: S, servedMs = 0): void {
    if (server !== this.server) return;
    this.#failureCount = servedMs >= FAILOVER_INTERVAL_MS ? 1 : this.#failureCount + 1;
    if (this.#choice.is === "trying") this.#identity.onMiss(server);
    this.#choice = this.#trying(this.after(1));
  }

  /**
   * Starts over at a server that a search has found better, or at the same one for a new login. The
   * membership may have dropped it meanwhile.
   */
  onChosen(server: S): void {
    if (!this.#servers.includes(server)) this.#servers = [...this.#servers, server];
    this.#choice = this.#trying(server);
    this.#failureCount = 0;
  }

  /** Replaces the discovered servers. The configured ones and the one in use stay. */
  onDiscovered(discovered: readonly S[]): void {
    const servers = new Set([...this.configured, this.server, ...discovered]);
    for (const server of this.#servers) if (!servers.has(server)) this.#identity.forget(server);
    this.#servers = [...servers];
  }

  #trying(server: S): Choice<S> {
    assert(this.#servers.includes(server), "The server in use is one of the client's servers");
    return { is: "trying", server };
  }
}
