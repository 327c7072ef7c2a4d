import { createHmac, timingSafeEqual, X509Certificate } from "node:crypto";
import { concatBytes } from "../../../base/bytes.ts";
import { CommandError } from "../../../base/command_error.ts";
import type { Authority } from "./secure_folder.ts";

/** The lifetime of an invitation. */
export const INVITATION_SECONDS = 3_600;
/** The fingerprint and the MAC are truncated to this length. */
const DIGEST_BYTES = 16;

/** The argument of `--join`. */
export interface Invitation {
  /** A member's client address, as `host:port`. */
  readonly address: string;
  /** The fingerprint of the cluster's CA certificate. */
  readonly fingerprint: Uint8Array;
  /** The expiry time and its MAC under the CA's private key, in hexadecimal. */
  readonly secret: string;
}

/** Creates an invitation, as one shell word. */
export function writeInvitation(authority: Authority, address: string, nowMs: number): string {
  const endSeconds = Math.floor(nowMs / 1_000) + INVITATION_SECONDS;
  const end = new Uint8Array(new Uint32Array([endSeconds]).buffer);
  const text = concatBytes([fingerprintOf(authority.cert), end, macOf(authority, end)]);
  return `${address}/${text.toBase64({ alphabet: "base64url", omitPadding: true })}`;
}

/**
 * Parses an invitation.
 * @throws {CommandError} if it is malformed
 */
export function readInvitation(text: string): Invitation {
  const match = /^([^/\s]+:\d{1,5})\/([\w-]{48})$/.exec(text.trim());
  if (match === null || URL.parse(`https://${match[1]}`) === null) {
    throw new CommandError("--join must be a complete invitation, as printed by `kvorum invite`");
  }
  const bytes = Uint8Array.fromBase64(match[2], { alphabet: "base64url" });
  return {
    address: match[1],
    fingerprint: bytes.slice(0, DIGEST_BYTES),
    secret: bytes.slice(DIGEST_BYTES).toHex(),
  };
}

/** Whether an invitation's secret was made with this CA's key and has not expired. */
export function isInvited(authority: Authority, secret: string, nowMs: number): boolean {
  if (!/^[0-9a-f]{40}$/.test(secret)) return false;
  const bytes = Uint8Array.fromHex(secret);
  const end = bytes.slice(0, 4);
  const isOurs = timingSafeEqual(bytes.slice(4), macOf(authority, end));
  return isOurs && new Uint32Array(end.buffer)[0] * 1_000 > nowMs;
}

/** The truncated SHA-256 fingerprint of a CA certificate. */
export function fingerprintOf(cert: string): Uint8Array {
  const { fingerprint256 } = new X509Certificate(cert);
  return Uint8Array.fromHex(fingerprint256.replaceAll(":", "")).subarray(0, DIGEST_BYTES);
}

function macOf({ key }: Authority, end: Uint8Array): Uint8Array {
  const digest = createHmac("sha256", key).update("kvorum invitation").update(end).digest();
  return new Uint8Array(digest).subarray(0, DIGEST_BYTES);
}
