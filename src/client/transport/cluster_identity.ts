import { assert } from "../../base/assert.ts";

/** Why a client leaves a server whose cluster is "foreign". */
export const FOREIGN = "the endpoint belongs to another cluster";

/** How the cluster of a server relates to the client's. */
export type Kinship = "same" | "replaced" | "foreign";

/**
 * Decides which cluster is the client's: the first that it has reached.
 *
 * Safety: a write that another cluster takes would be lost for this one. But a restore from a
 * backup changes the ID. So a new ID replaces ours only when no endpoint serves ours any more, and
 * it comes from an endpoint that did, or from a majority of the endpoints.
 */
export class ClusterIdentity<S> {
  #clusterId = 0n;
  /** The cluster that each server reported last; "foreign" if ours was still running then. */
  readonly #reported = new Map<S, bigint | "foreign">();
  /**
   * The servers at which an attempt has missed our cluster since it last responded.
   * Safety: not a count, because concurrent requests can miss it at one server many times.
   */
  readonly #missed = new Set<S>();

  /** Zero until a server reports it. A read replica may not know it yet. */
  get clusterId(): bigint {
    return this.#clusterId;
  }

  /** Decides on the cluster ID that one of `servers` reports. */
  identify(server: S, clusterId: bigint, servers: readonly S[]): Kinship {
    const reported = this.#reported;
    const ours = this.#clusterId ||= clusterId;
    if (clusterId === ours) {
      this.#missed.clear();
      for (const [other, id] of reported) if (id !== ours) reported.set(other, "foreign");
      if (ours !== 0n) reported.set(server, ours);
      return "same";
    }
    assert(ours !== 0n, "The first cluster that a client reaches is its own");
    const before = reported.get(server);
    if (clusterId === 0n || before === "foreign") return "foreign";
    if (before !== ours) reported.set(server, clusterId);
    const isMajority = 2 * [...reported.values()].filter((id) => id === clusterId).length >
      servers.length;
    const isGone = servers.every((other) => other === server || this.#missed.has(other));
    if (!isGone || before !== ours && !isMajority) return "foreign";
    reported.clear();
    reported.set(server, this.#clusterId = clusterId);
    this.#missed.clear();
    return "replaced";
  }

  /** Records an attempt that has not reached our cluster at a server. */
  onMiss(server: S): void {
    this.#missed.add(server);
  }

  /** Forgets a server that is no longer an endpoint. */
  forget(server: S): void {
    this.#reported.delete(server);
    this.#missed.delete(server);
  }
}
