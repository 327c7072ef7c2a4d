import type { KnownRights } from "../../api/services/watch_service.ts";
import type { CallContext } from "../../api/call_context.ts";
import type { Credentials } from "../../api/auth/logins.ts";
import type { CallerResolver } from "../../api/served_api.ts";
import type { Clock, Stoppable } from "../../base/clock.ts";
import { KvorumError } from "../../client/errors.ts";
import type { ClientTransport, RelayedCall } from "../../client/transport/transport.ts";
import { LeaseTable } from "../../core/lease/lease_table.ts";
import { grantedKeys, UserRights } from "../../core/state_machine/auth/user_rights.ts";
import { Login } from "../../proto/login.ts";
import { LOCAL_CALLER } from "./local_caller.ts";
import { FEED, type RightsResponse } from "../../proto/feed.ts";

/** Interval between checks for changed users and roles. */
const CHECK_INTERVAL_MS = 5_000;
/**
 * Cached rights are fetched again after this long, because tokens expire without notice. They stay
 * in effect while the cluster is unreachable.
 */
const RIGHTS_TTL_MS = 60_000;
/** The most callers remembered. The least recently seen one is evicted and has to log in again. */
const CALLERS_MAX = 10_000;

/** A client that has presented a token. */
interface Caller {
  readonly login: number;
  readonly token: string;
  /** The caller's rights, or null while they are unknown. */
  rights: UserRights | null;
  /** When `rights` was fetched. */
  fetchedAtMs: number;
  fetching: Promise<void> | null;
  /**
   * When a scoped token expires, in Unix time; it does so while the cluster is unreachable, too.
   */
  expiresAtMs: number;
}

/** Stays empty: lease permissions are checked by the cluster. */
const LEASES = new LeaseTable();
/** The embedding program has the read replica's own rights. */
const OWN_RIGHTS = new UserRights("", [], true, [], LEASES, () => true);

/**
 * The clients of a read replica and their rights. Only the cluster can verify a token, so the
 * replica sends it along with each forwarded call, and once to fetch its bearer's rights. A revoked
 * role applies at once to linearizable reads and within seconds to other reads; an expired token
 * applies within a minute.
 */
export class Callers implements CallerResolver, KnownRights {
  /** Tokens are always recorded, because the cluster may enable authentication at any time. */
  readonly isAuthEnabled = true;
  readonly #transport: ClientTransport;
  readonly #clock: Clock;
  readonly #onError: (error: unknown) => void;
  readonly #byToken = new Map<string, Caller>();
  readonly #byLogin = new Map<number, Caller>();
  readonly #timer: Stoppable;
  #lastLogin: number = Login.Internal;
  #isEnabled: boolean;
  #authRevision = -1;
  #version = 1;
  #checking: Promise<void> | null = null;
  /** The next check, shared by reads that started after the running check did. */
  #nextCheck: Promise<void> | null = null;
  /** Called after the rights of any caller may have changed. */
  onChange: () => void = () => {};
  /** Called each time the cluster reports whether authentication is enabled. */
  onAuthStatus: (isEnabled: boolean) => void = () => {};

  /**
   * @param transport The read replica's own connection to the cluster.
   * @param isEnabled Whether authentication is assumed to be enabled until the cluster responds.
   * @param onError Called with unexpected errors.
   */
  constructor(
    transport: ClientTransport,
    clock: Clock,
    isEnabled: boolean,
    onError: (error: unknown) => void,
  ) {
    this.#onError = onError;
    this.#transport = transport;
    this.#clock = clock;
    this.#isEnabled = isEnabled;
    this.#timer = clock.every(CHECK_INTERVAL_MS, () => this.#checkNow());
    this.#checkNow();
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** Whether the cluster has reported `isEnabled`, which is only assumed before. */
  get isKnown(): boolean {
    return this.#authRevision >= 0;
  }

  get version(): number {
    return this.#version;
  }

  rightsOf(login: number): UserRights | "user name empty" | "old auth revision" {
    if (login === Login.Internal) return OWN_RIGHTS;
    if (login === Login.Anonymous) return "user name empty";
    const caller = this.#byLogin.get(login);
    if (caller === undefined || caller.expiresAtMs <= this.#clock.wallMs()) {
      return "old auth revision";
    }
    // Until the rights arrive, the caller's requests are forwarded to the cluster.
    if (caller.rights === null) caller.fetching ??= this.#fetchRights(caller);
    return caller.rights ?? "old auth revision";
  }

  /** When the caller's token expires, in Unix time; infinite unless it is a scoped token. */
  expiryOf(login: number): number {
    return this.#byLogin.get(login)?.expiresAtMs ?? Infinity;
  }

  callerOf({ token }: Credentials): number | Promise<number> {
    if (!token) return Login.Anonymous;
    const caller = this.#callerWith(token.replace(/^Bearer /, ""));
    if (caller.rights !== null || !this.#isEnabled) return caller.login;
    // Wait for the rights, or a watch that the copy can serve would be forwarded for its lifetime.
    return (caller.fetching ??= this.#fetchRights(caller)).then(() => caller.login);
  }

  /** Does nothing: calls of unverified callers are forwarded, and the cluster rejects them. */
  requireAuthenticated(): void {}

  /**
   * The identity and token with which a call is forwarded, or undefined to use the replica's own.
   */
  relayed(context: CallContext): RelayedCall | undefined {
    const { caller, requestIdentity } = context;
    if (caller === Login.Internal) return LOCAL_CALLER.relayed(context);
    const { client = 0n, sequence = 0, ageMs } = requestIdentity ?? {};
    return { client, sequence, ageMs, token: this.#byLogin.get(caller)?.token ?? "" };
  }

  /** Resolves once all rights are current as of this call. Concurrent calls share one request. */
  async confirm(): Promise<void> {
    if (this.#isEnabled) await this.refresh();
  }

  /** Like `confirm`, but also while authentication is disabled. Never rejects. */
  refresh(): Promise<void> {
    return this.#nextCheck ??= this.#checkAgain();
  }

  async #checkAgain(): Promise<void> {
    await this.#checking;
    this.#nextCheck = null;
    await this.#checkNow();
  }

  /** Checks for changed users and roles, or joins the running check. Never rejects. */
  #checkNow(): Promise<void> {
    return this.#checking ??= this.#check().catch(this.#onError).finally(() =>
      this.#checking = null
    );
  }

  /** Stops the periodic check. */
  close(): void {
    this.#timer.stop();
  }

  #callerWith(token: string): Caller {
    const known = this.#byToken.get(token);
    const caller = known ?? {
      login: ++this.#lastLogin,
      token,
      rights: null,
      fetchedAtMs: 0,
      fetching: null,
      expiresAtMs: Infinity,
    };
    // Reinsertion keeps the map ordered from least to most recently seen.
    this.#byToken.delete(token);
    this.#byToken.set(token, caller);
    this.#byLogin.set(caller.login, caller);
    const [oldest] = this.#byToken.values();
    if (this.#byToken.size > CALLERS_MAX) {
      this.#byToken.delete(oldest.token);
      this.#byLogin.delete(oldest.login);
    }
    return caller;
  }

  async #check(): Promise<void> {
    const response = await this.#requestRights(undefined);
    if (response === null) return;
    const { enabled, authRevision } = response;
    this.onAuthStatus(enabled);
    const oldMs = this.#clock.nowMs() - RIGHTS_TTL_MS;
    for (const caller of this.#byToken.values()) {
      if (caller.fetchedAtMs < oldMs) caller.rights = null;
    }
    if (enabled === this.#isEnabled && authRevision === this.#authRevision) return;
    if (enabled) {
      await Promise.all([...this.#byToken.values()].map((caller) => this.#fetchRights(caller)));
    }
    this.#isEnabled = enabled;
    this.#authRevision = authRevision;
    this.#version++;
    this.onChange();
  }

  async #fetchRights(caller: Caller): Promise<void> {
    const requestedAtMs = this.#clock.wallMs();
    const response = await this.#requestRights({ client: 0n, sequence: 0, token: caller.token });
    if (response?.expiresInMs) caller.expiresAtMs = requestedAtMs + response.expiresInMs;
    // If the rights cannot be fetched, the caller's requests are forwarded to the cluster.
    caller.rights = response && rightsOf(response);
    caller.fetchedAtMs = this.#clock.nowMs();
    caller.fetching = null;
  }

  async #requestRights(relayed: RelayedCall | undefined): Promise<RightsResponse | null> {
    const options = { deadlineMs: CHECK_INTERVAL_MS };
    try {
      return await this.#transport.call(
        FEED.Rights,
        {},
        (response) => response,
        relayed === undefined ? options : { ...options, relayed },
      );
    } catch (error) {
      // An outage shows in the replica's status, and a rejected token in its bearer's own calls.
      if (!(error instanceof KvorumError) || error.code === "INTERNAL") this.#onError(error);
      return null;
    }
  }
}

function rightsOf({ name, isRoot, permissions }: RightsResponse): UserRights {
  return new UserRights(name, [], isRoot, [grantedKeys(permissions)], LEASES, () => true);
}
