import { Login } from "../../proto/login.ts";
import type { Remote } from "../../base/remote.ts";
import type { Auditor } from "../audit.ts";
import { ANONYMOUS_CONTEXT, type CallContext } from "../call_context.ts";
import { rpcError } from "../errors.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import { isScopedToken, scopedLoginOf } from "./scoped_tokens.ts";
import { SignedTokens } from "./signed_tokens.ts";
import type { TokenLogin, Tokens, VerifiedUser } from "./tokens.ts";

/** The credentials of a request, on any protocol. */
export interface Credentials {
  /** A token, with or without the `Bearer` prefix. */
  readonly token?: string | null | undefined;
  /** Whether to accept a token that has expired. */
  readonly acceptsExpired?: boolean;
  /** The common name of the client certificate, if the listener verifies certificates. */
  readonly certificateName?: string | null | undefined;
  /** The client's connection. */
  readonly remote?: Remote | undefined;
}

/** Resolves credentials to logins, and issues tokens. */
export class Logins {
  readonly #backend: Backend;
  readonly #tokens: Tokens;
  readonly #auditor: Auditor | null;

  /** @param auditor Receives the calls that are rejected here, before they reach a guard. */
  constructor(
    backend: Backend,
    tokens: Tokens = new SignedTokens(backend),
    auditor: Auditor | null = null,
  ) {
    this.#backend = backend;
    this.#tokens = tokens;
    this.#auditor = auditor;
  }

  /**
   * Whether callers must be identified. A backend that sleeps may not know until it has caught up.
   */
  get isAuthEnabled(): boolean {
    return this.#backend.machine.auth.isEnabled || this.#backend.onDemand !== null;
  }

  /** Whether the token format can name a sign-in. */
  get hasSignIns(): boolean {
    return this.#tokens.hasSignIns === true;
  }

  /**
   * Returns the login for a request's token or, if it has none, for its certificate.
   * @throws {RpcError} "invalid auth token" or "old auth revision"
   */
  callerOf(credentials: Credentials): number | Promise<number> {
    return this.#backend.onDemand?.refresh()?.then(() => this.#identify(credentials)) ??
      this.#identify(credentials);
  }

  #identify(credentials: Credentials): number | Promise<number> {
    const { token, certificateName, acceptsExpired } = credentials;
    const { auth } = this.#backend.machine;
    // Like etcd, ignore tokens while authentication is disabled.
    if (!auth.isEnabled) return Login.Anonymous;
    if (token) {
      const bare = bareToken(token);
      const login = this.#loginOf(bare, acceptsExpired);
      return typeof login === "number" ? login : this.#recheck(bare, login, credentials);
    }
    return certificateName
      ? auth.loginOf(certificateName, false) ?? Login.Anonymous
      : Login.Anonymous;
  }

  /**
   * A token's login by this member's state, or null if it is invalid. A token that has expired from
   * disuse counts as valid, because another member may still accept it.
   */
  async currentLoginOf(token: string): Promise<number | null> {
    const login = await this.#loginOf(bareToken(token), true);
    return typeof login === "number" ? login : null;
  }

  /** @throws {RpcError} if the caller is anonymous or must log in again */
  requireAuthenticated(context: CallContext, call: string): void {
    const { auth } = this.#backend.machine;
    const rights = auth.isEnabled ? auth.rightsOf(context.caller) : null;
    if (typeof rights !== "string") return;
    const error = rpcError(rights);
    this.#auditor?.record(call, "", {}, context, error);
    throw error;
  }

  /**
   * Issues a token to a user whose password was verified.
   * @throws {RpcError} if this server can only verify tokens
   */
  issue(user: VerifiedUser): string | Promise<string> {
    return this.#tokens.issue(user);
  }

  /** Exchanges a valid token for the one to use from now on. */
  renew(token: string, user: VerifiedUser): string | Promise<string> {
    const bare = bareToken(token);
    // Safety: only its issuer can extend a scoped token.
    return isScopedToken(bare) ? bare : this.#tokens.renew(bare, user);
  }

  #loginOf(token: string, acceptsExpired: boolean | undefined): TokenLogin | Promise<TokenLogin> {
    if (isScopedToken(token)) return scopedLoginOf(this.#backend, token);
    return this.#tokens.loginOf(token, acceptsExpired);
  }

  /** Retries after a linearizable read: this member may lag behind the user, secret or password. */
  async #recheck(
    token: string,
    first: TokenLogin | Promise<TokenLogin>,
    { remote, acceptsExpired }: Credentials,
  ): Promise<number> {
    const login = await first;
    if (typeof login === "number") return login;
    await this.#backend.linearize(NO_LEASES);
    const known = await this.#loginOf(token, acceptsExpired);
    if (typeof known === "number") return known;
    const error = rpcError(known ?? "invalid auth token");
    const context = remote === undefined ? ANONYMOUS_CONTEXT : { ...ANONYMOUS_CONTEXT, remote };
    this.#auditor?.record("token", "", {}, context, error);
    throw error;
  }
}

function bareToken(token: string): string {
  return token.startsWith("Bearer ") ? token.slice("Bearer ".length) : token;
}
