import type { Served } from "../../api/contract.ts";
import type { ServiceSet } from "../../api/served_api.ts";
import { ServingStack } from "../../api/serving_stack.ts";
import { KvorumError } from "../../client/errors.ts";
import type { Channel } from "../../net/channel/channel.ts";
import { ReadReplicaApi } from "../read_replica/read_replica_api.ts";
import { hostOf } from "../read_replica/host.ts";
import { CachedReplicator, type ReadReplicaOptions } from "../read_replica/cached_replicator.ts";
import { LOCAL_CALLER } from "../read_replica/local_caller.ts";
import type { MvccStore } from "../../core/mvcc/store.ts";
import { Login } from "../../proto/login.ts";
import type { Services } from "../../proto/all_calls.ts";
import { JOBS } from "../../proto/jobs.ts";
import { JOURNAL } from "../../proto/journal.ts";
import { KEYS } from "../../proto/keys.ts";
import { KV } from "../../proto/kv.ts";
import { LEASE } from "../../proto/lease.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { WATCH } from "../../proto/watch.ts";
import type { WorkerStatus } from "./status.ts";
import { failingOfflineWrites } from "./offline_writes.ts";

/** The services that tabs cannot call, which keeps the worker small. */
type Omitted =
  | "FEED"
  | "CLUSTER"
  | "MAINTENANCE"
  | "AUTH"
  | "LOCK"
  | "ELECTION"
  | "DATABASES"
  | "CLOCK"
  | "TOKENS";

/** The calls that tabs may make: keys, jobs, watches, leases and journals. */
const TAB_CALLS: readonly Rpc[] = Object.values(
  { KV, KEYS, JOBS, WATCH, LEASE, JOURNAL } satisfies Omit<Services, Omitted>,
).flatMap(Object.values);

/** All tabs that share a worker have the same user, so they get the replica's own rights. */
const TABS = {
  isAuthEnabled: false,
  callerOf: () => Login.Internal,
  requireAuthenticated() {},
};

/** The read replica inside a worker, served to the tabs that share it. */
export class SharedReplica {
  readonly #cached: CachedReplicator;
  readonly #stack: ServingStack<ServiceSet>;

  private constructor(cached: CachedReplicator) {
    this.#cached = cached;
    const { replicator, cluster } = cached;
    const transport = failingOfflineWrites(cluster.transport, cluster.clock);
    const api = new ReadReplicaApi(replicator, transport, LOCAL_CALLER);
    this.#stack = new ServingStack({
      // Cluster ID 0 matches any cluster, so that tabs keep working after a restore.
      host: Object.defineProperty(hostOf(replicator), "clusterId", { value: 0n }),
      served: TAB_CALLS.map((rpc) => cancellable(api.serve(rpc))),
      slices: replicator.slices,
      logins: TABS,
      onInternalError: (error) => replicator.report(error),
      close() {},
    });
  }

  /** See `ReadReplica.open`. */
  static async open(options: ReadReplicaOptions): Promise<SharedReplica> {
    return new SharedReplica(await CachedReplicator.open(options));
  }

  /** Whether local reads are allowed: there is a copy, and it is within `maxAgeMs`. */
  get isFresh(): boolean {
    return this.#cached.replicator.isFresh;
  }

  /** The copy's store, or null without a copy. */
  get store(): MvccStore | null {
    return this.#cached.replicator.copy?.store ?? null;
  }

  get status(): WorkerStatus {
    const { copy, state, lag, failure } = this.#cached.replicator;
    return {
      ...this.#cached.status,
      state,
      ...lag !== null && { isLagging: true },
      clusterId: copy?.header.clusterId ?? 0n,
      ...state === "refused" && failure instanceof KvorumError && { code: failure.code },
    };
  }

  /**
   * Serves the client at the other end of a channel. Call it in the event-loop turn that created
   * the channel.
   */
  attach(channel: Channel): void {
    this.#stack.sockets.attach(channel, Login.Internal);
  }

  /** The client's end of a connection inside this worker. */
  dial(): Channel {
    return this.#stack.sockets.connect();
  }

  /** Disconnects the tabs, stores the copy and stops. */
  async close(): Promise<void> {
    this.#stack.close();
    await this.#cached.close();
  }
}

/**
 * Makes a write end with the tab's deadline, abort or disconnect, so that the worker does not send
 * it later. A connection passes those on only to calls that are marked as waiting.
 */
function cancellable(served: Served): Served {
  if (served.rpc.retry === "always") return served;
  return { ...served, rpc: { ...served.rpc, waits: true } } as Served;
}
