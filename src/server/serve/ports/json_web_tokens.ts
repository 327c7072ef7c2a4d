import { JOSEError } from "jose/errors";
import { SignJWT } from "jose/jwt/sign";
import { jwtVerify } from "jose/jwt/verify";
import { type Backend, NO_LEASES } from "../../../backend/backend.ts";
import { SignedTokens } from "../../../api/auth/signed_tokens.ts";
import type { TokenLogin, Tokens, VerifiedUser } from "../../../api/auth/tokens.ts";
import { dropOldest } from "../../../base/maps.ts";
import { GrpcCode, RpcError } from "../../../base/rpc_error.ts";
import type { LoginSettings } from "../../flags/login_flags.ts";
import { readTokenKeys, type TokenKeys } from "./token_keys.ts";

/** The size of the cache of verified tokens. The oldest is evicted first. */
const CACHED_TOKENS_MAX = 16_384;
/** A longer token is rejected without parsing; the claims are only a name and a few numbers. */
const TOKEN_LENGTH_MAX = 8_192;

/**
 * Returns a factory for the tokens that `--auth-token` selects.
 * @throws {CommandError} for unusable
 * keys
 */
export async function tokenMaker(
  { tokenSeconds, jwt }: LoginSettings,
): Promise<(backend: Backend) => Tokens> {
  if (jwt === null) return (backend) => new SignedTokens(backend, tokenSeconds);
  const keys = await readTokenKeys(jwt);
  return (backend) => new JsonWebTokens(backend, keys, jwt.seconds);
}

/** A token's claims, with etcd's names. */
interface Claims {
  readonly username: string;
  readonly revision: number;
  /** The expiry time, in seconds since the Unix epoch. */
  readonly exp: number;
  readonly nbf?: number;
}

/**
 * etcd's `--auth-token jwt`: tokens that name a user and an auth revision, signed with the
 * operator's key. They become invalid with any change to users or roles, and expire whether or not
 * they are used.
 *
 * Safety: the flag selects the algorithm, never the token (RFC 8725 §3.1). A token without an
 * expiry is rejected. The signing key can impersonate any user, so clients never see it. Ref: RFC
 * 7515, RFC 7519, etcd server/auth/jwt.go.
 */
export class JsonWebTokens implements Tokens {
  readonly #backend: Backend;
  readonly #keys: TokenKeys;
  readonly #seconds: number;
  readonly #cache = new Map<string, Claims>();

  constructor(backend: Backend, keys: TokenKeys, seconds: number) {
    this.#backend = backend;
    this.#keys = keys;
    this.#seconds = seconds;
  }

  async issue({ name, revision }: VerifiedUser): Promise<string> {
    const { method, signingKey } = this.#keys;
    if (signingKey === null) {
      throw new RpcError(
        GrpcCode.UNKNOWN,
        "auth: token signing attempted with verify-only key",
      );
    }
    const exp = Math.floor(this.#nowSeconds + this.#seconds);
    const claims: Claims = { exp, revision, username: name };
    const header = { alg: method, typ: "JWT" };
    return await new SignJWT({ ...claims }).setProtectedHeader(header).sign(signingKey);
  }

  /**
   * Safety: a JWT is never extended. Otherwise a stolen one would work forever without a password.
   */
  renew(token: string): string {
    return token;
  }

  loginOf(token: string): TokenLogin | Promise<TokenLogin> {
    const cached = this.#cache.get(token);
    return cached === undefined ? this.#verifyAndCache(token) : this.#loginBy(cached);
  }

  async #verifyAndCache(token: string): Promise<TokenLogin> {
    const claims = await this.#read(token);
    if (claims === null) return null;
    // The issuer is ahead of this member, which may be missing a password change.
    if (claims.revision > this.#backend.machine.auth.revision) {
      await this.#backend.linearize(NO_LEASES);
    }
    const login = this.#loginBy(claims);
    if (typeof login !== "number") return login;
    this.#cache.set(token, claims);
    dropOldest(this.#cache, CACHED_TOKENS_MAX);
    return login;
  }

  #loginBy({ username, revision, exp, nbf = 0 }: Claims): TokenLogin {
    const { auth } = this.#backend.machine;
    const nowSeconds = this.#nowSeconds;
    if (exp <= nowSeconds || nbf > nowSeconds) return null;
    if (revision < auth.revision) return "old auth revision";
    // Users and roles are unchanged since the password was checked.
    return auth.loginOf(username, true);
  }

  /** Returns the claims of a token with a valid signature, and otherwise null. */
  async #read(token: string): Promise<Claims | null> {
    if (token.length > TOKEN_LENGTH_MAX) return null;
    const { method, verifyingKey } = this.#keys;
    const rules = { algorithms: [method], currentDate: new Date(this.#backend.clock.wallMs()) };
    try {
      return claimsIn((await jwtVerify(token, verifyingKey, rules)).payload);
    } catch (error) {
      if (error instanceof JOSEError) return null;
      throw error;
    }
  }

  get #nowSeconds(): number {
    return this.#backend.clock.wallMs() / 1_000;
  }
}

function claimsIn(payload: Record<string, unknown>): Claims | null {
  const { username, revision, exp, nbf } = payload;
  const isValid = typeof username === "string" && typeof revision === "number" &&
    typeof exp === "number" && (nbf === undefined || typeof nbf === "number");
  return isValid ? { username, revision, exp, ...(nbf === undefined ? {} : { nbf }) } : null;
}
