import type { Clock } from "../../base/clock.ts";
import { watchRequest } from "../../platform/request_end.ts";
import type { KvorumError } from "../errors.ts";
import { LOGIN_TIMEOUT_MS } from "../limits.ts";
import { isDenial, type RetryPolicy } from "./retry_policy.ts";
import type { TokenSource } from "./token_source.ts";

/** The result of a login over `fetch`. */
export interface AcceptedToken {
  /** The value of the header of that name, or "" to send none. */
  readonly authorization: string;
  /** See `bearerIdOf`. */
  readonly bearer: string | undefined;
}

/** The headers of a request with this token. */
export function headersOf(token: AcceptedToken | null): Record<string, string> {
  return token?.authorization ? { authorization: token.authorization } : {};
}

/** A login in progress, or its outcome. */
interface SharedLogin {
  /** When the next request starts another: after its timeout, or the backoff after a denial. */
  expiresAtMs: number;
  /** Each has a promise of its own, because in a Worker a promise ends with its request. */
  readonly callers: PromiseWithResolvers<AcceptedToken>[];
  token?: AcceptedToken;
  denial?: KvorumError;
}

/** The token that all requests of a `FetchTransport` share. Only one login runs at a time. */
export class SharedToken {
  readonly #clock: Clock;
  readonly #policy: RetryPolicy;
  readonly #source: TokenSource;
  readonly #logIn: () => Promise<AcceptedToken>;
  #login: SharedLogin | null = null;
  #rejected: AcceptedToken | null = null;

  constructor(
    clock: Clock,
    policy: RetryPolicy,
    source: TokenSource,
    logIn: () => Promise<AcceptedToken>,
  ) {
    this.#clock = clock;
    this.#policy = policy;
    this.#source = source;
    this.#logIn = logIn;
  }

  /** The token, unless the client must log in first. */
  get current(): AcceptedToken | undefined {
    return this.#login?.token;
  }

  /** Returns the token, logging in if necessary. */
  get(): Promise<AcceptedToken> {
    if (this.#login === null || this.#clock.nowMs() >= this.#login.expiresAtMs) {
      this.#login = { expiresAtMs: this.#clock.nowMs() + LOGIN_TIMEOUT_MS, callers: [] };
      this.#run(this.#login);
    }
    const { token, denial, callers } = this.#login;
    const caller = Promise.withResolvers<AcceptedToken>();
    if (token !== undefined) caller.resolve(token);
    else if (denial !== undefined) caller.reject(denial);
    else callers.push(caller);
    return caller.promise;
  }

  /** Discards a token that a server rejected, unless it has already been replaced. */
  drop(token: AcceptedToken): void {
    if (this.current !== token) return;
    this.#login = null;
    this.#rejected = token;
  }

  /** Returns the token whose rejection has caused this login, if any. */
  takeRejected(): AcceptedToken | null {
    const rejected = this.#rejected;
    this.#rejected = null;
    return rejected;
  }

  /** It changes only its own record, because a login that has timed out may end after the next. */
  async #run(login: SharedLogin): Promise<void> {
    const watch = watchRequest(this.#clock, () => {
      login.expiresAtMs = 0;
      watch?.stop();
    });
    try {
      login.token = await this.#logIn();
      login.expiresAtMs = Infinity;
      this.#policy.admitted();
      for (const { resolve } of login.callers.splice(0)) resolve(login.token);
    } catch (error) {
      login.expiresAtMs = isDenial(error) ? this.#clock.nowMs() + this.#policy.denied() : 0;
      if (isDenial(error)) login.denial = this.#source.denialOf(error);
      for (const { reject } of login.callers.splice(0)) reject(login.denial ?? error);
    } finally {
      watch?.stop();
    }
  }
}
