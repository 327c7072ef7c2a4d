/** The names that a CA may certify. Ref: RFC 5280 §4.2.1.10. */
import { isIP } from "node:net";
import { equalBytes } from "../../base/bytes.ts";
import { type DerValue, readDer, readOne, Tag } from "../../base/der.ts";
import { isValidFor, normalName } from "./host_names.ts";
import { decodeAscii } from "./strings.ts";
import { NameTag, type ParsedCertificate } from "./x509.ts";

/**
 * Whether a CA's name constraints allow a GeneralName.
 * @throws {RangeError} for a malformed one
 */
export function isPermitted(
  { tag, content }: Pick<DerValue, "tag" | "content">,
  { permittedNames, excludedNames }: ParsedCertificate,
): boolean {
  const permitted = permittedNames.filter((constraint) => constraint.tag === tag);
  const excluded = excludedNames.filter((constraint) => constraint.tag === tag);
  if (permitted.length + excluded.length === 0) return true;
  const isWithin = matcherOf(tag, content);
  if (isWithin === null) return false;
  // Directory names are compared as bytes, so another spelling would escape an exclusion.
  if (tag === NameTag.Directory && excluded.length > 0) return false;
  const isExcluded = excluded.some((constraint) =>
    isWithin(constraint.content) || tag === NameTag.Dns && covers(content, constraint.content)
  );
  return !isExcluded &&
    (permitted.length === 0 || permitted.some((constraint) => isWithin(constraint.content)));
}

/** Returns the test of a name against one constraint, or null if the name cannot be evaluated. */
function matcherOf(tag: number, name: Uint8Array): ((constraint: Uint8Array) => boolean) | null {
  switch (tag) {
    case NameTag.Dns:
      return (domain) => isInDomain(decodeAscii(name), decodeAscii(domain));
    case NameTag.Address:
      return (network) => isInNetwork(name, network);
    case NameTag.Email:
      return (constraint) => isMailboxIn(decodeAscii(name), decodeAscii(constraint));
    case NameTag.Uri: {
      const host = URL.parse(decodeAscii(name))?.hostname ?? "";
      const isDomain = /^[\w.-]+$/.test(host) && isIP(host) === 0;
      return isDomain ? (domain) => isInDomain(host, decodeAscii(domain)) : null;
    }
    case NameTag.Directory:
      return (prefix) => isInDirectory(name, prefix);
    default:
      return null;
  }
}

/** Whether a DNS name, which may be a wildcard, stands for `host`. */
function covers(name: Uint8Array, host: Uint8Array): boolean {
  return isValidFor({ dnsNames: [decodeAscii(name)], addresses: [] }, decodeAscii(host));
}

/** A domain with a leading dot matches only its subdomains. */
function isInDomain(givenName: string, givenDomain: string): boolean {
  const name = normalName(givenName);
  const domain = normalName(givenDomain);
  if (domain === "" || domain.startsWith(".")) return name.endsWith(domain);
  return name === domain || name.endsWith(`.${domain}`);
}

/** @param constraint One mailbox, or a domain. */
function isMailboxIn(mailbox: string, constraint: string): boolean {
  const at = mailbox.lastIndexOf("@") + 1;
  if (!constraint.includes("@")) return isInDomain(mailbox.slice(at), constraint);
  return constraint.slice(0, at) === mailbox.slice(0, at) &&
    normalName(constraint.slice(at)) === normalName(mailbox.slice(at));
}

/** @param network An address followed by its mask. */
function isInNetwork(address: Uint8Array, network: Uint8Array): boolean {
  return network.length === 2 * address.length &&
    address.every((byte, i) => ((byte ^ network[i]) & network[address.length + i]) === 0);
}

function isInDirectory(name: Uint8Array, prefix: Uint8Array): boolean {
  const parts = readDer(readOne(name, Tag.Sequence));
  return readDer(readOne(prefix, Tag.Sequence))
    .every(({ whole }, i) => i < parts.length && equalBytes(whole, parts[i].whole));
}
