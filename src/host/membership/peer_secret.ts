import { equalBytes } from "../../base/bytes.ts";
import { toHex } from "../../base/hex.ts";
import { hmac, sha256 } from "../../base/sha256.ts";
import { encodeUtf8 } from "../../base/utf8.ts";

/** Long enough to resist guessing on a public port. */
const SECRET_LENGTH_MIN = 32;

/** The body of the response to a peer without the secret. */
export const PEER_REFUSAL = "The peer secret is missing or wrong.\n";

/**
 * The secret that members present to each other where clients can reach the peer paths, too.
 *
 * It travels as a WebSocket subprotocol, the one header that the standard WebSocket API can set. It
 * is in no URL, so neither member lists nor access logs show it.
 */
export class PeerSecret {
  /** What this member presents: a digest of the first secret, which is a valid header token. */
  readonly credential: string;
  /** The signing keys. They cannot be derived from the credential that peers send in a header. */
  readonly #keys: readonly Uint8Array[];
  readonly #accepted: readonly Uint8Array[];

  /**
   * @param secrets The first is presented and all are accepted, so that a secret can be rotated.
   * @throws {TypeError} if there is none, or one is too short
   */
  constructor(secrets: readonly string[]) {
    if (secrets.length === 0 || secrets.some((one) => !(one?.length >= SECRET_LENGTH_MIN))) {
      throw new TypeError(`A peer secret must have at least ${SECRET_LENGTH_MIN} characters`);
    }
    const credentials = secrets.map((secret) =>
      `kvorum-peer.${toHex(digestOf(`kvorum peer secret ${secret}`))}`
    );
    this.credential = credentials[0];
    this.#accepted = credentials.map(digestOf);
    this.#keys = secrets.map((secret) => digestOf(`kvorum peer key ${secret}`));
  }

  /** Signs a text with the first secret. */
  sign(text: string): string {
    return signatureOf(this.#keys[0], text);
  }

  /** Whether `signature` is valid for `text` under any accepted secret. */
  hasSigned(text: string, signature: string): boolean {
    const shown = digestOf(signature);
    return this.#keys.some((key) => equalBytes(digestOf(signatureOf(key, text)), shown));
  }

  /** Whether a credential is accepted. Comparing digests leaks nothing through timing. */
  accepts(credential: string | null | undefined): boolean {
    const shown = digestOf(credential ?? "");
    return this.#accepted.some((accepted) => equalBytes(accepted, shown));
  }
}

/** The credential in a peer's WebSocket upgrade or plain request. */
export function credentialOf({ headers }: Request): string | undefined {
  return headers.get("sec-websocket-protocol") ??
    headers.get("authorization")?.replace(/^Bearer /, "");
}

function signatureOf(key: Uint8Array, text: string): string {
  return toHex(hmac(key, encodeUtf8(text)));
}

function digestOf(text: string): Uint8Array {
  return sha256(encodeUtf8(text));
}
