import type { HostTransaction } from "../calls/host_transaction.ts";

/** Until when expiring puts use etcd's calls, because the store has rejected Kvorum's. */
export interface KeysFallback {
  untilMs: number;
}

/** What a host tells a client about the place in which it runs. A plain client needs none of it. */
export interface ClientContext {
  /** What to check when a connected server does not respond. */
  readonly advice?: () => string | undefined;
  /** Whether each stream takes a connection, of which a browser or a Worker has only six. */
  readonly hasFewStreams?: boolean;
  /** Why the connected server cannot reach the cluster, or "". */
  readonly upstreamProblem?: () => string;
  /** Each client's scope for the running code, if its calls must stay apart. See `scopeOf`. */
  readonly scopes?: () => WeakMap<object, object> | null;
  /** The host's transaction that the running code is in. */
  readonly transaction?: () => HostTransaction | null;
  /** Names the running code's store, for a client whose requests may reach different stores. */
  readonly storeId?: () => string | undefined;
  /** The fallback that the short-lived clients of one store share. */
  readonly keysFallback?: () => KeysFallback | undefined;
  /** Keeps the client and its host alive until a write of several steps has ended. */
  readonly keepAlive?: (operation: Promise<unknown>) => void;
}
