/** What `postgresDatabase` accepts. */
import { storeNameOf } from "../../database.ts";
import { checkInteger, type OptionList } from "../../../../platform/options.ts";

/**
 * The part of a `pg.Pool` that a store uses. The pool must be of `pg` 8.3 or later, without
 * `pg.native` or the option `pipeline`. Its own TLS settings and connection timeouts apply. For a
 * password that changes, such as an IAM token, give it a function as its `password`.
 *
 * The store borrows at most `poolSize` connections, and closes any that has an open transaction.
 * While the pool is exhausted, the store opens them beyond the pool's `max`, so the database must
 * allow that many more.
 */
export interface PostgresPool {
  /** Checks out a client. */
  connect(): Promise<PostgresPoolClient>;
}

/** The part of a `pg.PoolClient` that a store uses. */
export interface PostgresPoolClient {
  /** Runs a query object of the driver. */
  query(query: never): unknown;
  /** Returns the client to its pool, which closes it if `isBroken` is true. */
  release(isBroken?: boolean): void;
  /** Adds a listener for connection errors. */
  on(event: "error", listener: () => void): unknown;
  /** Removes that listener. */
  off(event: "error", listener: () => void): unknown;
}

/** Options of {@linkcode postgresDatabase}. */
export interface PostgresOptions {
  /**
   * Separates several stores in one database.
   *
   * @default {"default"}
   */
  readonly name?: string | undefined;
  /**
   * The schema of the tables, which is created if missing.
   *
   * @default {the connection's search path}
   */
  readonly schema?: string | undefined;
  /**
   * A direct connection or a session pooler, for change notifications. Set it if the store's URL
   * names a pooler or proxy, or if you pass a pool. Without notifications, instances that have
   * watchers poll.
   */
  readonly listenUrl?: string | undefined;
  /**
   * The most connections for statements. Watchers need one more.
   *
   * @default {4}
   */
  readonly poolSize?: number | undefined;
  /**
   * A connection that is unused for this long (ms) is closed.
   *
   * @default {5000}
   */
  readonly idleTimeoutMs?: number | undefined;
}

/** The options with their defaults. */
export interface CheckedOptions extends PostgresOptions {
  readonly name: string;
  readonly poolSize: number;
  readonly idleTimeoutMs: number;
}

const OPTIONS: OptionList<PostgresOptions> = {
  name: "any",
  schema: "any",
  listenUrl: "any",
  poolSize: "any",
  idleTimeoutMs: "any",
};
/**
 * Options of `pg.Pool`, and other words for the name, whose neglect would select the default store.
 */
const HINTS = {
  max: "use poolSize",
  idleTimeoutMillis: "use idleTimeoutMs",
  ssl: "set sslmode in the URL",
  store: "use name",
  storeName: "use name",
};

/**
 * Checks the options and fills in the defaults.
 * @throws {TypeError} naming the invalid option
 */
export function checkOptions(options: PostgresOptions): CheckedOptions {
  const name = storeNameOf(options, OPTIONS, HINTS);
  // Four connections serve an append, a read and two snapshot uploads at once.
  const { schema, listenUrl, poolSize = 4, idleTimeoutMs = 5_000 } = options;
  // The name becomes part of statements, and of a channel name of at most 63 bytes.
  if (schema !== undefined && !(typeof schema === "string" && /^[\w-]{1,56}$/.test(schema))) {
    throw new TypeError('Invalid option schema: use 1 to 56 letters, digits, "_" or "-"');
  }
  checkInteger("poolSize", poolSize, 1, 100);
  checkInteger("idleTimeoutMs", idleTimeoutMs, 0, 86_400_000);
  return { name, schema, listenUrl, poolSize, idleTimeoutMs };
}
