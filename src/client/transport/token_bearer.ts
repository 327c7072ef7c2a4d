/** Reads the bearer of a scoped token. It checks no signature: only the cluster can do that. */
import { MalformedBytesError } from "../../base/byte_reader.ts";
import { latin1Bytes } from "../../base/bytes.ts";
import { decode } from "../../proto/codec.ts";
import { TokenScope } from "../../proto/tokens.ts";

/** A token of `issueToken`. Its second part encodes the issuer, the subject and the permissions. */
const SCOPED_TOKEN = /^kvs1\.([\w-]+)\./;

/** The encoded scope of a scoped token, or undefined for any other text. */
export function encodedScopeOf(token: string): string | undefined {
  return SCOPED_TOKEN.exec(token.replace(/^Bearer /, ""))?.[1];
}

/** The issuer and subject of a scoped token, or null for any other text. Not verified. */
export function bearerOf(token: string): Pick<TokenScope, "user" | "subject"> | null {
  const scope = encodedScopeOf(token);
  if (scope === undefined) return null;
  try {
    return decode(TokenScope, decodeBase64Url(scope));
  } catch (error) {
    if (error instanceof MalformedBytesError || error instanceof DOMException) return null;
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
 * Decodes a part of a token.
 * @throws {DOMException} if it is not base64url
 */
export function decodeBase64Url(text: string): Uint8Array {
  return latin1Bytes(atob(text.replaceAll("-", "+").replaceAll("_", "/")));
}
