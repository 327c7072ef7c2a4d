import type { Clock } from "../../base/clock.ts";
import type { AuthenticateRequest } from "../../proto/auth.ts";
import { isAuthDisabled } from "../errors.ts";
import type { Login } from "./login.ts";
import { LOGIN_TIMEOUT_MS } from "../limits.ts";
import { isDenial, type RetryPolicy } from "./retry_policy.ts";

/**
 * The placeholder token while authentication is disabled. Safety: once it is enabled, servers
 * reject it.
 */
const NO_TOKEN = "none";

/** The token that all requests of a `FetchTransport` share. Only one login runs at a time. */
export class SharedToken {
  readonly #clock: Clock;
  readonly #policy: RetryPolicy;
  readonly #login: Login;
  readonly #authenticate: (request: AuthenticateRequest) => Promise<string>;
  #token: Promise<string> | null = null;
  /**
   * When the next request starts a new login, because this one has timed out or its backoff has
   * passed.
   */
  #expiry = { atMs: 0 };

  /** @param authenticate Exchanges the credentials for a token. */
  constructor(
    clock: Clock,
    policy: RetryPolicy,
    login: Login,
    authenticate: (request: AuthenticateRequest) => Promise<string>,
  ) {
    this.#clock = clock;
    this.#policy = policy;
    this.#login = login;
    this.#authenticate = authenticate;
  }

  /** Returns the token, logging in if necessary. */
  get(): Promise<string> {
    if (this.#token === null || this.#clock.nowMs() >= this.#expiry.atMs) {
      this.#token = this.#logIn();
    }
    return this.#token;
  }

  /** Discards a token that a server rejected, unless it has already been replaced. */
  drop(token: Promise<string>): void {
    if (this.#token === token) this.#token = null;
  }

  async #logIn(): Promise<string> {
    // Each login has its own, because one that has timed out may still finish after the next.
    const expiry = this.#expiry = { atMs: this.#clock.nowMs() + LOGIN_TIMEOUT_MS };
    try {
      const token = await this.#authenticate(await this.#login());
      expiry.atMs = Infinity;
      this.#policy.admitted();
      return token;
    } catch (error) {
      if (isAuthDisabled(error)) {
        expiry.atMs = Infinity;
        return NO_TOKEN;
      }
      expiry.atMs = isDenial(error) ? this.#clock.nowMs() + this.#policy.denied() : 0;
      throw isDenial(error) ? this.#login.denialOf?.(error) ?? error : error;
    }
  }
}
