/** Certificate revocation lists. As in etcd, the file is trusted and signatures are not checked. */
import { toHex } from "../../base/hex.ts";
import { contentOf, readDer, Tag } from "../../base/der.ts";
import { readPem } from "./pem.ts";
import { type ParsedCertificate, serialOf } from "./x509.ts";

/** One CRL. Ref: RFC 5280 §5.1. */
export interface RevocationList {
  /** In the form of {@linkcode ParsedCertificate.issuer}. */
  readonly issuer: string;
  readonly serials: ReadonlySet<string>;
}

/**
 * Every CRL in a PEM or DER file.
 * @throws {Error} if there is none, or one is malformed
 */
export function parseRevocationLists(file: Uint8Array): RevocationList[] {
  const blocks = readPem(new TextDecoder().decode(file), /^X509 CRL$/);
  const lists = (blocks.length > 0 ? blocks.map(({ bytes }) => bytes) : [file]).flatMap(readDer);
  if (lists.length === 0) throw new RangeError("the file is empty");
  return lists.map((list) => {
    const [signed] = readDer(contentOf(list, Tag.Sequence));
    const fields = readDer(contentOf(signed, Tag.Sequence));
    // An optional version, the algorithm, the issuer, one or two times, then the optional entries.
    const isTime = fields.map(({ tag }) => tag === Tag.UtcTime || tag === Tag.GeneralizedTime);
    const issuer = toHex(contentOf(fields[isTime.indexOf(true) - 1], Tag.Sequence));
    const entries = fields[isTime.lastIndexOf(true) + 1];
    const revoked = entries?.tag === Tag.Sequence ? readDer(entries.content) : [];
    return {
      issuer,
      serials: new Set(revoked.map(({ content }) => serialOf(readDer(content)[0]))),
    };
  });
}

/**
 * The first revoked certificate on a verified path, intermediates included.
 *
 * Serial numbers are unique per issuer only, so the list of one known CA does not apply to the
 * certificates of another. A list from an unknown issuer applies to all, as every list does in
 * etcd.
 */
export function findRevoked(
  path: readonly ParsedCertificate[],
  anchors: readonly ParsedCertificate[],
  lists: readonly RevocationList[],
): ParsedCertificate | undefined {
  const known = new Set([...path, ...anchors].map(({ subject }) => subject));
  // A root is withdrawn by removing it from the CA bundle.
  const revocable = path.filter(({ issuer, subject }, i) => i === 0 || issuer !== subject);
  return revocable.find(({ issuer, serial }) =>
    lists.some((list) =>
      list.serials.has(serial) && (list.issuer === issuer || !known.has(list.issuer))
    )
  );
}
