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
  /** The failed attempts to reach our cluster since it last responded. */
  #misses = 0;

  /** Zero until a server reports it. A read replica may not know it yet. */
  get clusterId(): bigint {
    return this.#clusterId;
  }

  /** Decides on the cluster ID that one of `serverCount` servers reports. */
  identify(server: S, clusterId: bigint, serverCount: number): Kinship {
    const reported = this.#reported;
    const ours = this.#clusterId ||= clusterId;
    if (clusterId === ours) {
      this.#misses = 0;
      for (const [other, id] of reported) if (id !== ours) reported.set(other, "foreign");
      if (ours !== 0n) reported.set(server, ours);
      return "same";
    }
    assert(ours !== 0n, "The first cluster that a client reaches is its own");
    const before = reported.get(server);
    if (clusterId === 0n || before === "foreign") return "foreign";
    if (before !== ours) reported.set(server, clusterId);
    const isMajority = 2 * [...reported.values()].filter((id) => id === clusterId).length >
      serverCount;
    if (this.#misses < serverCount - 1 || before !== ours && !isMajority) return "foreign";
    reported.clear();
    reported.set(server, this.#clusterId = clusterId);
    this.#misses = 0;
    return "replaced";
  }

  /** Records an attempt that has not reached our cluster. */
  onMiss(): void {
    this.#misses++;
  }

  /** Forgets a server that is no longer an endpoint. */
  forget(server: S): void {
    this.#reported.delete(server);
  }
}
