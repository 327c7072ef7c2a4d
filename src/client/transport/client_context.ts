import type { HostTransaction } from "../calls/host_transaction.ts";

/**
 * If a server rejects Kvorum's own call for puts with a TTL, the client falls back to etcd's calls
 * until `untilMs`.
 */
export interface KeysFallback {
  untilMs: number;
}

/**
 * Information from a host, such as a Worker, about a client's environment. All of it is optional.
 */
export interface ClientContext {
  /** Troubleshooting advice for the error when a connected server does not respond. */
  readonly advice?: () => string | undefined;
  /** Whether each stream takes a connection, of which a browser or a Worker has only six. */
  readonly hasFewStreams?: boolean;
  /** Why the connected server cannot reach the cluster, or "". */
  readonly upstreamProblem?: () => string;
  /** Maps each client to the object that groups its calls in the current request or transaction. */
  readonly scopes?: () => WeakMap<object, object> | null;
  /** The host's transaction that the running code is in. */
  readonly transaction?: () => HostTransaction | null;
  /** Identifies the store of the current request, for a client that can reach several stores. */
  readonly storeId?: () => string | undefined;
  /** The fallback that the short-lived clients of one store share. */
  readonly keysFallback?: () => KeysFallback | undefined;
  /** Keeps the client and its host alive until a write of several steps has ended. */
  readonly keepAlive?: <T>(operation: Promise<T>) => Promise<T>;
}
