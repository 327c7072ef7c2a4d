/**
 * X.509 for TLS: parsing (here), chain verification, host names and revocation. One verifier on
 * every runtime gives a chain the same verdict on every member, and the same as etcd. Certificates
 * are parsed from their exact bytes into a {@linkcode ParsedCertificate}. Ref: RFC 5280 §4.
 *
 * Why not `X509Certificate`: it accepts trailing bytes and looks for PEM inside DER, so the
 * certificate that it reports need not be the one that the TLS handshake used.
 */
import { toHex } from "../../base/hex.ts";
import { addressFromBytes } from "./ip_address.ts";
import { contentOf, type DerValue, readDer, readOne, Tag } from "../../base/der.ts";
import { decodeAscii, decodeString } from "./strings.ts";

/** The fields of a certificate that verification needs. OIDs and names are DER in hexadecimal. */
export interface ParsedCertificate {
  readonly raw: Uint8Array;
  readonly version: number;
  /** Lower-case hexadecimal without leading zeros. */
  readonly serial: string;
  readonly issuer: string;
  readonly subject: string;
  /** The subject's last common name, as in etcd; empty if it has none. */
  readonly commonName: string;
  readonly issuerCommonName: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** SubjectPublicKeyInfo in DER. */
  readonly publicKey: Uint8Array;
  /** The value of its subject key identifier in DER, or null. Verification does not use it. */
  readonly keyIdentifier: Uint8Array | null;
  readonly signedBytes: Uint8Array;
  readonly signatureAlgorithm: DerValue;
  readonly signature: Uint8Array;
  /** Whether basic constraints and key usage allow it to sign certificates. */
  readonly isAuthority: boolean;
  /** How many intermediates may follow it in a chain. */
  readonly intermediatesMax: number;
  /** Extended key usages; null if it is not restricted. */
  readonly purposes: readonly string[] | null;
  readonly dnsNames: readonly string[];
  readonly addresses: readonly string[];
  /** All subject alternative names, as GeneralName values. */
  readonly alternativeNames: readonly DerValue[];
  /** Name constraints, as GeneralName values. */
  readonly permittedNames: readonly DerValue[];
  readonly excludedNames: readonly DerValue[];
  readonly policies: PolicyExtensions;
  readonly hasUnknownCriticalExtension: boolean;
  /** Whether it has the obsolete unique IDs, or any other field beside its extensions. */
  readonly hasUniqueIds: boolean;
}

/** A certificate's policy extensions. A count is Infinity if its constraint is absent. */
export interface PolicyExtensions {
  readonly asserted: readonly string[];
  /** For a policy of the issuer's domain, the equivalent ones of the subject's. */
  readonly mappings: ReadonlyMap<string, readonly string[]>;
  readonly requireExplicitAfter: number;
  readonly inhibitMappingAfter: number;
  readonly inhibitAnyAfter: number;
}

/** The tags of the GeneralName kinds in use. */
export const NameTag = {
  Email: 0x81,
  Dns: 0x82,
  Directory: 0xa4,
  Uri: 0x86,
  Address: 0x87,
} as const;

const Extension = {
  KeyUsage: "551d0f",
  AlternativeNames: "551d11",
  BasicConstraints: "551d13",
  NameConstraints: "551d1e",
  CrlDistributionPoints: "551d1f",
  CertificatePolicies: "551d20",
  PolicyMappings: "551d21",
  PolicyConstraints: "551d24",
  ExtendedKeyUsage: "551d25",
  InhibitAnyPolicy: "551d36",
} as const;
const KNOWN_EXTENSIONS: readonly string[] = Object.values(Extension);
const SUBJECT_KEY_IDENTIFIER = "551d0e";
const COMMON_NAME = "550403";
const VERSION_TAG = 0xa0;
const EXTENSIONS_TAG = 0xa3;
const KEY_CERT_SIGN = 0x04;
/** Deno's parser gives up on anything longer, and then skips its checks. */
const CERTIFICATE_BYTES_MAX = 65_535;

/** @throws {RangeError} unless `raw` is exactly one certificate in DER */
export function parseCertificate(raw: Uint8Array): ParsedCertificate {
  if (raw.length > CERTIFICATE_BYTES_MAX) throw new RangeError("the certificate exceeds 64 KiB");
  const [signed, algorithm, signature, ...surplus] = readDer(readOne(raw, Tag.Sequence));
  const fields = readDer(contentOf(signed, Tag.Sequence));
  const version = fields[0]?.tag === VERSION_TAG
    ? integerOf(readOne(fields.shift()!.content, Tag.Integer)) + 1
    : 1;
  const [serial, signedAlgorithm, issuer, validity, subject, publicKey, ...optional] = fields;
  const [notBefore, notAfter, ...moreTimes] = readDer(contentOf(validity, Tag.Sequence));
  const [keyAlgorithm, keyBits, ...moreKeys] = readDer(contentOf(publicKey, Tag.Sequence));
  const signatureBits = contentOf(signature, Tag.BitString);
  const isWellFormed = surplus.length + moreTimes.length + moreKeys.length === 0 &&
    keyAlgorithm?.tag === Tag.Sequence && contentOf(keyBits, Tag.BitString)[0] === 0 &&
    signatureBits[0] === 0 && hexOf(algorithm) === hexOf(signedAlgorithm);
  if (!isWellFormed) throw new RangeError("malformed certificate");
  const extensions = readExtensions(optional.find(({ tag }) => tag === EXTENSIONS_TAG));
  return {
    raw,
    version,
    serial: serialOf(serial),
    issuer: hexOf(issuer),
    subject: hexOf(subject),
    commonName: commonNameIn(subject),
    issuerCommonName: commonNameIn(issuer),
    notBefore: dateOf(notBefore),
    notAfter: dateOf(notAfter),
    publicKey: publicKey.whole,
    keyIdentifier: extensions.values.get(SUBJECT_KEY_IDENTIFIER) ?? null,
    signedBytes: signed.whole,
    signatureAlgorithm: algorithm,
    signature: signatureBits.subarray(1),
    ...interpret(extensions.values),
    policies: policiesOf(extensions.values),
    hasUnknownCriticalExtension: extensions.hasUnknownCritical,
    hasUniqueIds: optional.some(({ tag }, i) => tag !== EXTENSIONS_TAG || i > 0),
  };
}

/** A serial number in the form in which serial numbers are compared. */
export function serialOf(serial: DerValue | undefined): string {
  return toHex(contentOf(serial, Tag.Integer)).replace(/^0+(?=.)/, "");
}

function hexOf(sequence: DerValue | undefined): string {
  return toHex(contentOf(sequence, Tag.Sequence));
}

function integerOf(content: Uint8Array): number {
  return content.reduce((sum, byte) => sum * 256 + byte, 0);
}

function commonNameIn(name: DerValue): string {
  const attribute = readDer(name.content).flatMap(({ content }) => readDer(content))
    .map(({ content }) => readDer(content))
    .findLast(([kind]) => toHex(contentOf(kind, Tag.ObjectIdentifier)) === COMMON_NAME);
  if (attribute === undefined) return "";
  if (attribute.length !== 2) throw new RangeError("malformed common name");
  return decodeString(attribute[1]);
}

function dateOf(time: DerValue | undefined): Date {
  const text = time === undefined ? "" : decodeAscii(time.content);
  // Ref: RFC 5280 §4.1.2.5.1: two-digit years run from 1950 to 2049.
  const century = time?.tag !== Tag.UtcTime ? "" : text < "50" ? "20" : "19";
  const parts = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(century + text);
  const [, year, month, day, ...clock] = parts ?? [];
  const date = new Date(`${year}-${month}-${day}T${clock.join(":")}Z`);
  if (parts === null || Number.isNaN(date.getTime())) throw new RangeError("malformed validity");
  return date;
}

function readExtensions(field: DerValue | undefined) {
  const values = new Map<string, Uint8Array>();
  let hasUnknownCritical = false;
  const list = field === undefined ? [] : readDer(readOne(field.content, Tag.Sequence));
  if (field !== undefined && list.length === 0) throw new RangeError("empty extension list");
  for (const extension of list) {
    const [oid, ...rest] = readDer(contentOf(extension, Tag.Sequence));
    const id = toHex(contentOf(oid, Tag.ObjectIdentifier));
    const isCritical = rest.length === 2 && booleanOf(rest.shift());
    if (rest.length !== 1 || values.has(id)) throw new RangeError("malformed extension");
    values.set(id, contentOf(rest[0], Tag.OctetString));
    hasUnknownCritical ||= isCritical && !KNOWN_EXTENSIONS.includes(id);
  }
  return { values, hasUnknownCritical };
}

function booleanOf(value: DerValue | undefined): boolean {
  const hex = toHex(contentOf(value, Tag.Boolean));
  if (hex !== "00" && hex !== "ff") throw new RangeError("malformed boolean");
  return hex === "ff";
}

/** The elements of an extension that is a sequence, or null if it is absent. */
function elementsOf(extension: Uint8Array | undefined): DerValue[] | null {
  return extension === undefined ? null : readDer(readOne(extension, Tag.Sequence));
}

/** Ref: RFC 5280 §4.2.1.4, §4.2.1.5, §4.2.1.11 and §4.2.1.14. */
function policiesOf(extensions: ReadonlyMap<string, Uint8Array>): PolicyExtensions {
  const listOf = (id: string) => elementsOf(extensions.get(id)) ?? [];
  const oidAt = (sequence: DerValue, index: number) =>
    toHex(contentOf(readDer(contentOf(sequence, Tag.Sequence))[index], Tag.ObjectIdentifier));
  const constraint = (tag: number) => {
    const count = listOf(Extension.PolicyConstraints).find((field) => field.tag === tag);
    return count === undefined ? Infinity : integerOf(count.content);
  };
  const mappings = new Map<string, string[]>();
  for (const mapping of listOf(Extension.PolicyMappings)) {
    const from = oidAt(mapping, 0);
    if (!mappings.has(from)) mappings.set(from, []);
    mappings.get(from)!.push(oidAt(mapping, 1));
  }
  const inhibitAny = extensions.get(Extension.InhibitAnyPolicy);
  return {
    asserted: listOf(Extension.CertificatePolicies).map((policy) => oidAt(policy, 0)),
    mappings,
    requireExplicitAfter: constraint(0x80),
    inhibitMappingAfter: constraint(0x81),
    inhibitAnyAfter: inhibitAny ? integerOf(readOne(inhibitAny, Tag.Integer)) : Infinity,
  };
}

function interpret(extensions: ReadonlyMap<string, Uint8Array>) {
  const listOf = (id: string) => elementsOf(extensions.get(id));
  // Unused here, but Deno parses it: see `checkLeaf` in verify_chain.ts.
  listOf(Extension.CrlDistributionPoints);
  const basic = listOf(Extension.BasicConstraints) ?? [];
  const pathLength = basic.find(({ tag }) => tag === Tag.Integer);
  const usage = extensions.get(Extension.KeyUsage);
  const maySign = usage === undefined || (readOne(usage, Tag.BitString)[1] & KEY_CERT_SIGN) !== 0;
  const alternativeNames = listOf(Extension.AlternativeNames) ?? [];
  const named = (kind: number) => alternativeNames.filter(({ tag }) => tag === kind);
  const subtrees = (kind: number) =>
    (listOf(Extension.NameConstraints) ?? []).filter(({ tag }) => tag === kind)
      .flatMap(({ content }) => readDer(content))
      .flatMap((subtree) => readDer(contentOf(subtree, Tag.Sequence)).slice(0, 1));
  return {
    isAuthority: basic[0]?.tag === Tag.Boolean && booleanOf(basic[0]) && maySign,
    intermediatesMax: pathLength === undefined ? Infinity : integerOf(pathLength.content),
    purposes: listOf(Extension.ExtendedKeyUsage)?.map(({ content }) => toHex(content)) ?? null,
    alternativeNames,
    dnsNames: named(NameTag.Dns).map(({ content }) => decodeAscii(content)),
    addresses: named(NameTag.Address).map(({ content }) => addressFromBytes(content)),
    permittedNames: subtrees(0xa0),
    excludedNames: subtrees(0xa1),
  };
}
