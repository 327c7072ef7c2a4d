/** A user whose credentials were verified. */
export interface VerifiedUser {
  readonly name: string;
  /** Identifies the user together with their current password. */
  readonly login: number;
  /** The auth revision at which the credentials were verified. */
  readonly revision: number;
}

/** A token format: issues and verifies the tokens that clients send after logging in. */
export interface Tokens {
  /** Whether `issue` accepts the login of a sign-in. */
  readonly hasSignIns?: boolean;
  /**
   * Issues a token.
   * @throws {RpcError} if this server can only verify tokens
   */
  issue(user: VerifiedUser): string | Promise<string>;
  /**
   * Exchanges a valid token for the one to use from now on: the same one if its expiry is fixed.
   */
  renew(token: string, user: VerifiedUser): string | Promise<string>;
  /**
   * The token's login, or null if the token is invalid or this member cannot verify it yet.
   * @param acceptsExpired Whether to accept a token that expired because it was not used.
   */
  loginOf(token: string, acceptsExpired?: boolean): TokenLogin | Promise<TokenLogin>;
}

/** The result of verifying a token. */
export type TokenLogin = number | "old auth revision" | null;
