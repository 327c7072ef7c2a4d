/** Detects that a member without authentication serves other machines. */
import { pathOf } from "../../api/request_url.ts";
import { remoteOf } from "../../base/remote.ts";

/** The paths of monitoring and of peers, below any base path. They need no user. */
const USERLESS_PATH = /\/((livez|readyz)(\/\w+)?|health|metrics|version|kvorum\/(peer|members))$/;
const LOOPBACK_ADDRESS = /^((::ffff:)?127\.|::1$)/;

/** Whether an IP address is known, and is not a loopback address. */
export function isOutside(address: string): boolean {
  return address !== "" && !LOOPBACK_ADDRESS.test(address);
}

/** The address of a client on another machine. Null for a local client, a probe or a peer. */
export function outsideAddress(request: Request): string | null {
  const { address } = remoteOf(request);
  if (!isOutside(address)) return null;
  return USERLESS_PATH.test(pathOf(request.url)) ? null : address;
}

/** The warning for such a client, which ends with `advice`. */
export function openAccessWarning(address: string, advice: string): string {
  return `Authentication is disabled, and this member has served a client at ${address}. Any ` +
    `client that reaches it can read and change keys, and remove members. ${advice}`;
}
