/** The two sources of connections for statements: a URL, and the application's pool. */
import { CONNECT_TIMEOUT_MS, disconnect } from "./connect.ts";
import type { Connection, Dial } from "./connection_pool.ts";
import { runStatement } from "./driver.ts";
import type { PostgresPool, PostgresPoolClient } from "./options.ts";
import type { PrimaryFinder } from "./primary_finder.ts";
import { FROZEN_MS, setUpIfDirect } from "./session_limits.ts";
import { TimeLimitError, withTimeLimit } from "./time_limit.ts";

/** The longest wait behind the application's queries: a fraction of the shortest lease, 2 s. */
const QUEUE_WAIT_MS_MAX = 250;
/**
 * An extra connection outlives a statement by this long, which covers the next one of a request.
 */
const EXTRA_IDLE_MS = 1_000;

/** What a `pg.Pool` shows of its limit. A wrapper around one may show nothing. */
interface LimitedPool extends PostgresPool {
  readonly options: { max: number };
  readonly totalCount: number;
  readonly waitingCount: number;
  readonly ending?: boolean;
}

/** Opens connections of the adapter's own. */
export function dialWith(finder: PrimaryFinder, idleTimeoutMs: number): Dial {
  return async (signal, onError) => {
    const client = await finder.connect(signal);
    client.on("error", onError);
    return {
      client,
      idleTimeoutMs,
      setup: setUpIfDirect(client.processID, idleTimeoutMs + FROZEN_MS),
      close: (isBroken) => disconnect(client, isBroken),
    };
  };
}

/**
 * Borrows connections from the application's pool.
 *
 * Safety: a lease renewal that waits behind the application's queries loses locks and jobs. While
 * the pool is exhausted, it therefore opens extra connections for the store, with its own settings
 * and hooks.
 */
export function borrowFrom(pool: PostgresPool): Dial {
  return async (signal, onError) => {
    const connection = await checkOut(pool, signal, onError);
    try {
      await requireNoTransaction(connection, signal);
      return connection;
    } catch (error) {
      await connection.close(true);
      throw error;
    }
  };
}

/** A connection whose client is the pool's. */
type Borrowed = Connection & { readonly pooled: PostgresPoolClient };

async function checkOut(
  pool: PostgresPool,
  signal: AbortSignal,
  onError: () => void,
): Promise<Borrowed> {
  const queued = pool.connect();
  if (!isLimited(pool)) return borrowed(await queued, onError);
  try {
    return borrowed(await withTimeLimit(queued, QUEUE_WAIT_MS_MAX, "connection", signal), onError);
  } catch (error) {
    const isExhausted = pool.totalCount >= pool.options.max && !pool.ending && !signal.aborted;
    // The pool's own timeout may be the shorter one.
    const isWaiting = error instanceof TimeLimitError ? pool.waitingCount > 0 : isExhausted;
    if (!isExhausted || !isWaiting) return borrowed(await queued, onError);
  }
  const regular = queued.then((client) => borrowed(client, onError));
  const extra = openExtra(pool, onError);
  // The server may refuse the extra connection, or the queue may be faster after all.
  const first = await Promise.any([regular, extra]).catch(() => extra);
  const closeUnused = async (attempt: Promise<Borrowed>) => {
    const connection = await attempt;
    if (connection !== first) await connection.close(false);
  };
  // The failure of the unused attempt affects no statement.
  Promise.allSettled([regular, extra].map(closeUnused));
  return first;
}

/**
 * Raises the pool's limit for the life of one connection. Below its limit, a pool skips its queue.
 */
async function openExtra(pool: LimitedPool, onError: () => void): Promise<Borrowed> {
  const { max } = pool.options;
  let opening: Promise<PostgresPoolClient>;
  try {
    pool.options.max = pool.totalCount + 1;
    opening = pool.connect();
  } finally {
    // If the server refuses the connection, the pool must not try again for a query of the
    // application.
    pool.options.max = max;
  }
  const connection = borrowed(await opening, onError);
  pool.options.max++;
  return {
    ...connection,
    get idleTimeoutMs() {
      return pool.waitingCount > 0 && !pool.ending ? EXTRA_IDLE_MS : 0;
    },
    close() {
      pool.options.max--;
      return connection.close(true);
    },
  };
}

function borrowed(pooled: PostgresPoolClient, onError: () => void): Borrowed {
  pooled.on("error", onError);
  return {
    pooled,
    client: { query: (query) => pooled.query(query as never) },
    idleTimeoutMs: 0,
    close(isBroken) {
      pooled.release(isBroken);
      pooled.off("error", onError);
      return Promise.resolve();
    },
  };
}

/**
 * Safety: an append commits explicitly, which would commit a transaction that the application left
 * open.
 */
async function requireNoTransaction(
  { pooled, client }: Borrowed,
  signal: AbortSignal,
): Promise<void> {
  // Older versions of the driver do not keep the status. `runStatement` fails inside a transaction.
  const status = (pooled as { getTransactionStatus?(): string }).getTransactionStatus?.();
  if (status === "I") return;
  await withTimeLimit(runStatement(client, "SELECT"), CONNECT_TIMEOUT_MS, "response", signal);
}

function isLimited(pool: PostgresPool): pool is LimitedPool {
  const { options, totalCount, waitingCount } = pool as Partial<LimitedPool>;
  return [options?.max, totalCount, waitingCount].every((count) => typeof count === "number");
}
