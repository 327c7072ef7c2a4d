/** IP addresses in one spelling each, so that they compare as text. */
import { isIP } from "node:net";
import { toHex } from "../../base/hex.ts";

/**
 * The canonical form of an address; other text is returned as it is. A dual-stack listener sees
 * the IPv4 peer `a.b.c.d` as `::ffff:a.b.c.d`, which becomes `a.b.c.d` again.
 */
export function canonicalAddress(address: string): string {
  if (isIP(address) !== 6) return address;
  const short = new URL(`http://[${address.replace(/%.*/, "")}]`).hostname.slice(1, -1);
  const mapped = /^::ffff:([0-9a-f]+):([0-9a-f]+)$/.exec(short);
  if (mapped === null) return short;
  const groups = mapped.slice(1).map((group) => parseInt(group, 16));
  return groups.flatMap((group) => [group >> 8, group & 0xff]).join(".");
}

/**
 * The canonical form of an address in network order.
 * @throws {RangeError} unless it has 4 or 16 bytes
 */
export function addressFromBytes(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join(".");
  if (bytes.length !== 16) throw new RangeError(`an IP address cannot have ${bytes.length} bytes`);
  return canonicalAddress(toHex(bytes).match(/.{4}/g)!.join(":"));
}
