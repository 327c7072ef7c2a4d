/** Reads the user of a token. It checks no signature: only the cluster can do that. */
import { MalformedBytesError } from "../../base/byte_reader.ts";
import { decodeBase64 } from "../../proto/base64.ts";
import { decode } from "../../proto/codec.ts";
import { TokenScope } from "../../proto/tokens.ts";
import { KvorumError } from "../errors.ts";

/** A token of `issueToken`. Its second part encodes the issuer, the subject and the permissions. */
const SCOPED_TOKEN = /^kvs1\.([\w-]+)\./;
/** The cluster's own token: signature, login number, issue time, and any sign-in. */
const SIGNED_TOKEN = /^[a-zA-Z]{16}\.(\d{1,16})\d{10}(?:\.\d+)?$/;

/** The encoded scope of a scoped token, or undefined for any other text. */
function encodedScopeOf(token: string): string | undefined {
  return SCOPED_TOKEN.exec(token.replace(/^Bearer /, ""))?.[1];
}

/** The issuer and subject of a scoped token, or null for any other text. Not verified. */
export function bearerOf(token: string): Pick<TokenScope, "user" | "subject"> | null {
  const encoded = encodedScopeOf(token);
  const scope = encoded === undefined ? undefined : decodeBase64(encoded);
  if (scope === undefined) return null;
  try {
    return decode(TokenScope, scope);
  } catch (error) {
    if (error instanceof MalformedBytesError) return null;
    throw error;
  }
}

/**
 * Identifies a scoped token's bearer as the server does: by the token's issuer and subject. A token
 * without a subject is identified by its whole scope.
 *
 * Safety: the cluster deduplicates a write only for the bearer that first sent it, so a retry under
 * another bearer could apply it twice. For other kinds of login, the cluster detects such a retry.
 */
export function bearerIdOf(token: string): string | undefined {
  const bearer = bearerOf(token);
  return bearer?.subject ? JSON.stringify([bearer.user, bearer.subject]) : encodedScopeOf(token);
}

/**
 * Returns the part of a token that is the same in all tokens of one user, or null for an unknown
 * format.
 */
export function subjectOf(token: string): string | null {
  const bare = token.replace(/^Bearer /, "");
  const scope = encodedScopeOf(token);
  if (scope !== undefined) return `scope ${scope}`;
  const login = SIGNED_TOKEN.exec(bare)?.[1];
  if (login !== undefined) return `login ${login}`;
  const { username } = claimsOf(bare);
  return typeof username === "string" ? `user ${username}` : null;
}

/**
 * Returns the `quotaBytes` of a scoped token, or 0 for the default and for any other text.
 * Ref: `src/api/auth/scoped_tokens.ts` has the format.
 */
export function quotaOf(token: string): number {
  if (encodedScopeOf(token) === undefined) return 0;
  const [_prefix, _scope, _issuer, _expiry, quota, signature] = token.split(".");
  return signature === undefined ? Infinity : Number(quota) || 0;
}

/**
 * Checks a token against the option `userId`. The cluster rejects text that is no token.
 * @throws {KvorumError} if the token has another subject, or none
 */
export function checkUserId(userId: string | undefined, token: string): void {
  if (userId !== undefined && subjectOf(token) !== null && bearerOf(token)?.subject !== userId) {
    throw new KvorumError("PERMISSION_DENIED", "the token's subject is not the given userId");
  }
}

/** When a JSON Web Token expires, in Unix time (ms), or infinity for any other text. */
export function expiryClaimOf(token: string): number {
  const { exp } = claimsOf(token.replace(/^Bearer /, ""));
  return typeof exp === "number" ? exp * 1_000 : Infinity;
}

/** Returns the claims of a JSON Web Token, or none for any other text. */
function claimsOf(token: string): Record<string, unknown> {
  const payload = /^[\w-]+\.([\w-]+)\.[\w-]+$/.exec(token)?.[1];
  if (payload === undefined) return {};
  try {
    return Object(JSON.parse(new TextDecoder().decode(decodeBase64(payload))));
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DOMException) return {};
    throw error;
  }
}
