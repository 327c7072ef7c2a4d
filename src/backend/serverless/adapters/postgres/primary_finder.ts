/**
 * Chooses the server among the hosts of a URL and the addresses of each.
 *
 * Safety: a switchover can leave the old primary running and read-only, with data that goes stale.
 * A read-only server is therefore used only when every other one has responded and is a standby.
 */
import { DatabaseRejectedError, DatabaseUnavailableError } from "../../errors.ts";
import { KIND, sqlStateOf, standbyError } from "./classify_error.ts";
import { CONNECT_TIMEOUT_MS, Connector, disconnect } from "./connect.ts";
import type { Address, ConnectionSettings } from "./connection_string.ts";
import { type Client, runStatement } from "./driver.ts";
import {
  differInFamilyOnly,
  type Endpoint,
  endpointsOf,
  isSameHost,
  type Resolve,
  resolveHost,
} from "./endpoints.ts";
import { withTimeLimit } from "./time_limit.ts";

/** The start time tells one server under two addresses from two servers. */
const ROLE = `SELECT pg_is_in_recovery() AS is_standby,
  current_setting('transaction_read_only') = 'on' AS is_read_only,
  extract(epoch FROM pg_postmaster_start_time()) AS started`;

/** A connection to a server that is not a standby. */
interface Candidate {
  readonly client: Client;
  readonly endpoint: Endpoint;
  readonly isReadOnly: boolean;
  readonly started?: unknown;
}

/** What a search has found so far, besides a writable server. */
interface Search {
  readonly signal: AbortSignal;
  readonly readOnly: Candidate[];
  /** In the order of the attempts. Standbys are among them, without an endpoint. */
  readonly failures: { readonly endpoint?: Endpoint; readonly error: unknown }[];
}

/** Opens connections to the primary. */
export class PrimaryFinder {
  readonly #settings: ConnectionSettings;
  readonly #connector: Connector;
  readonly #resolve: Resolve;
  /** Tried first, so that a silent host costs one timeout and not one for each connection. */
  #lastPrimary: Endpoint | null = null;
  #hasSeveralIps = false;

  /** @param warn Receives a problem with the settings, once. */
  constructor(
    settings: ConnectionSettings,
    warn: (problem: string) => void,
    resolve: Resolve = resolveHost,
  ) {
    this.#settings = settings;
    this.#connector = new Connector(settings, warn);
    this.#resolve = resolve;
  }

  /** Whether the URL leads to more than one endpoint. */
  get #hasAlternatives(): boolean {
    return this.#settings.addresses.length > 1 || this.#hasSeveralIps;
  }

  /** Connects to a writable server, or else to the only server that is not a standby. */
  async connect(signal: AbortSignal): Promise<Client> {
    return (await this.#find(signal)).client;
  }

  async #find(signal: AbortSignal): Promise<Candidate> {
    const search: Search = { signal, readOnly: [], failures: [] };
    let chosen: Candidate | null = null;
    try {
      const isLast = (address: Address) => isSameHost(address, this.#lastPrimary);
      for (const address of movedToFront(this.#settings.addresses, isLast)) {
        chosen ??= await this.#searchHost(address, search);
      }
      chosen ??= soleReadOnly(search);
      this.#lastPrimary = chosen.endpoint;
      return chosen;
    } finally {
      const unused = search.readOnly.filter((candidate) => candidate !== chosen);
      await Promise.all(unused.map(({ client }) => disconnect(client, false)));
    }
  }

  /** Returns a writable server of one host, and records the others in `search`. */
  async #searchHost(address: Address, search: Search): Promise<Candidate | null> {
    const { signal } = search;
    const noteFailure = (endpoint: Endpoint) => (error: unknown) => {
      // As in libpq, a server that rejects the credentials ends the search.
      if (signal.aborted || sqlStateOf(error)?.startsWith("28")) throw error;
      search.failures.push({ endpoint, error });
      return null;
    };
    const resolving = endpointsOf(address, this.#resolve);
    const endpoints = await withTimeLimit(resolving, this.#timeoutMs, "DNS response", signal)
      .catch(noteFailure(address)) ?? [];
    if (endpoints.length > 0) this.#hasSeveralIps = endpoints.length > 1;
    for (const endpoint of movedToFront(endpoints, ({ ip }) => ip === this.#lastPrimary?.ip)) {
      const writable = await this.#tryEndpoint(endpoint, search).catch(noteFailure(endpoint));
      if (writable !== null) return writable;
    }
    return null;
  }

  async #tryEndpoint(endpoint: Endpoint, search: Search): Promise<Candidate | null> {
    const client = await this.#connector.connect(endpoint, search.signal);
    const needsWrites = this.#settings.values.target_session_attrs === "read-write";
    // With one endpoint, the check is left to the reads, which make it anyway.
    if (!this.#hasAlternatives && !needsWrites) return { client, endpoint, isReadOnly: false };
    const [role] = await withTimeLimit(
      runStatement(client, ROLE),
      this.#timeoutMs,
      "response",
      search.signal,
    )
      .catch(async (error) => {
        await disconnect(client, true);
        throw error;
      });
    const isReadOnly = role.is_read_only === true;
    const candidate = { client, endpoint, isReadOnly, started: role.started };
    if (!isReadOnly) return candidate;
    if (role.is_standby || needsWrites) {
      await disconnect(client, false);
      const error = role.is_standby
        ? standbyError()
        : new DatabaseRejectedError("the PostgreSQL database is read-only");
      search.failures.push({ error });
    } else search.readOnly.push(candidate);
    return null;
  }

  get #timeoutMs(): number {
    return this.#settings.connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
  }
}

/**
 * The read-only server of a search that found no writable one.
 * @throws if it may be stale
 */
function soleReadOnly({ readOnly, failures }: Search): Candidate {
  const [first] = readOnly;
  if (first === undefined) {
    // A server that is down may be the primary, whatever is wrong with the others.
    const outage = failures.find(({ error }) => !(error instanceof DatabaseRejectedError));
    throw (outage ?? failures[0]).error;
  }
  if (readOnly.some(({ started }) => started !== first.started)) {
    const problem = "several servers are read-only, and none is known to be current";
    throw new DatabaseUnavailableError(KIND, new Error(problem), problem);
  }
  const unknown = failures.find(({ endpoint }) =>
    endpoint !== undefined && !differInFamilyOnly(endpoint, first.endpoint)
  );
  if (unknown === undefined) return first;
  const problem = "one server is read-only, and another that may be the primary is unreachable";
  throw new DatabaseUnavailableError(KIND, new Error(problem, { cause: unknown.error }), problem);
}

function movedToFront<T>(items: readonly T[], isFirst: (item: T) => boolean): T[] {
  return [...items.filter(isFirst), ...items.filter((item) => !isFirst(item))];
}
