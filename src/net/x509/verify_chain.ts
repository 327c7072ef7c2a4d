/**
 * Verifies a certificate chain without relying on the runtime. Ref: RFC 5280 §6.1.
 *
 * Safety: when Deno's `node:tls` cannot parse a certificate in a server's chain (X.509 v1, for
 * one), it compares issuer names and checks no signature. If that certificate is the leaf, it does
 * not check that the server holds its private key either. Ref: denoland/deno#36248.
 */
import { Buffer } from "node:buffer";
import { equalBytes } from "../../base/bytes.ts";
import { messageOf } from "../../base/error_message.ts";
import { denoCannotVerify, HAS_DENO_LIMITS, VERSION_1 } from "./deno_limits.ts";
import { der, Tag } from "../../base/der.ts";
import { isPermitted } from "./name_constraints.ts";
import { satisfiesPolicies } from "./policies.ts";
import { signatureProblem } from "./signature.ts";
import { NameTag, parseCertificate, type ParsedCertificate } from "./x509.ts";

/** A certificate was rejected; the message says why. */
export class CertificateError extends Error {
  override name = "CertificateError";

  constructor(reason: string, options?: ErrorOptions) {
    super(`bad certificate: ${reason}`, options);
  }
}

/** The role that a certificate is presented in. */
export type Purpose = "serverAuth" | "clientAuth";

const PURPOSES = { serverAuth: "2b06010505070301", clientAuth: "2b06010505070302" } as const;
const ANY_PURPOSE = "551d2500";
/** This and the next limit bound the work that an unauthenticated connection can cause. */
export const CERTIFICATES_MAX = 16;
const SIGNATURES_MAX = 32;

/**
 * Finds a valid path from the presented leaf to a trust anchor.
 *
 * @param presented The certificates as they were sent, leaf first.
 * @returns the path, from the leaf to the anchor
 * @throws {CertificateError} if there is none
 */
export function verifyChain(
  presented: readonly Uint8Array[],
  anchors: readonly ParsedCertificate[],
  purpose: Purpose,
): ParsedCertificate[] {
  if (presented.length === 0) throw new CertificateError("no certificate was presented");
  if (presented.length > CERTIFICATES_MAX) {
    throw new CertificateError(`the chain has more than ${CERTIFICATES_MAX} certificates`);
  }
  try {
    const [leaf, ...intermediates] = presented.map(parseCertificate);
    checkLeaf(leaf, purpose);
    return new PathSearch(anchors, intermediates, purpose).from(leaf);
  } catch (cause) {
    if (cause instanceof CertificateError) throw cause;
    throw new CertificateError(`cannot parse the chain: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Safety: Deno skips the proof that the peer holds the private key if the leaf is v1 or seems
 * malformed to it. A v3 certificate without unique IDs that `parseCertificate` accepts never does.
 */
function checkLeaf(leaf: ParsedCertificate, purpose: Purpose): void {
  let problem = ownProblem(leaf, purpose);
  if (HAS_DENO_LIMITS && leaf.hasUniqueIds) {
    problem = denoCannotVerify("certificates with unique IDs");
  }
  if (HAS_DENO_LIMITS && leaf.version !== 3) problem = VERSION_1;
  if (problem !== null) throw new CertificateError(`${nameOf(leaf)}: ${problem}`);
}

/** A depth-first search: several CAs can share a name, as during a rotation. */
class PathSearch {
  readonly #anchors: readonly ParsedCertificate[];
  readonly #candidates: readonly ParsedCertificate[];
  readonly #purpose: Purpose;
  #signaturesLeft = SIGNATURES_MAX;
  /** Why the first attempt failed. */
  #problem: string | null = null;

  constructor(
    anchors: readonly ParsedCertificate[],
    intermediates: readonly ParsedCertificate[],
    purpose: Purpose,
  ) {
    this.#anchors = anchors;
    this.#candidates = [...anchors, ...intermediates];
    this.#purpose = purpose;
  }

  from(leaf: ParsedCertificate): ParsedCertificate[] {
    const path = this.#extend([leaf]);
    if (path !== null) return path;
    throw new CertificateError(this.#problem!);
  }

  #extend(path: ParsedCertificate[]): ParsedCertificate[] | null {
    const last = path.at(-1)!;
    if (this.#anchors.some(({ raw }) => equalBytes(raw, last.raw))) {
      if (satisfiesPolicies(path)) return path;
      this.#problem ??= `${nameOf(path[0])} lacks a certificate policy that its CA requires`;
      return null;
    }
    for (const issuer of this.#candidates) {
      if (issuer.subject !== last.issuer || path.includes(issuer)) continue;
      if (this.#signaturesLeft-- === 0) throw new CertificateError("the chain is too ambiguous");
      const problem = this.#linkProblem(path, issuer);
      this.#problem ??= problem;
      const whole = problem === null ? this.#extend([...path, issuer]) : null;
      if (whole !== null) return whole;
    }
    this.#problem ??= unknownAuthority(last);
    return null;
  }

  /** Why `issuer` cannot be the next certificate on the path. */
  #linkProblem(path: readonly ParsedCertificate[], issuer: ParsedCertificate): string | null {
    const last = path.at(-1)!;
    const unsigned = signatureProblem(last, issuer);
    if (unsigned !== null) return `${unknownAuthority(last)}: ${unsigned}`;
    const problem = this.#issuerProblem(path, issuer) ?? ownProblem(issuer, this.#purpose);
    return problem === null ? null : `issuer ${nameOf(issuer)}: ${problem}`;
  }

  #issuerProblem(path: readonly ParsedCertificate[], issuer: ParsedCertificate): string | null {
    // Version 1 cannot mark a certificate as a CA; only the operator can, by trusting it.
    if (issuer.version !== 3) {
      return this.#anchors.includes(issuer) ? null : "X.509 v1 cannot be an intermediate CA";
    }
    if (!issuer.isAuthority) return "it is not a CA";
    if (path.length - 1 > issuer.intermediatesMax) return "its path length limit is exceeded";
    const names = path.flatMap(({ alternativeNames, subject }) => [
      ...alternativeNames,
      ...subject === "" ? [] : [directoryName(subject)],
    ]);
    return names.every((name) => isPermitted(name, issuer))
      ? null
      : "its name constraints do not allow this certificate";
  }
}

function directoryName(subject: string): { tag: number; content: Uint8Array } {
  return { tag: NameTag.Directory, content: der(Tag.Sequence, Buffer.from(subject, "hex")) };
}

/** What is wrong with a certificate regardless of its position on the path. */
function ownProblem(certificate: ParsedCertificate, purpose: Purpose): string | null {
  const { notBefore, notAfter, purposes, hasUnknownCriticalExtension } = certificate;
  const now = new Date();
  if (notAfter < now) return `it expired on ${notAfter.toISOString()}`;
  if (notBefore > now) return `it is not valid until ${notBefore.toISOString()}`;
  if (hasUnknownCriticalExtension) return "it has an unsupported critical extension";
  const isAllowed = purposes?.some((id) => id === PURPOSES[purpose] || id === ANY_PURPOSE) ?? true;
  return isAllowed ? null : `its extendedKeyUsage does not include ${purpose}`;
}

function unknownAuthority(certificate: ParsedCertificate): string {
  const issuer = JSON.stringify(certificate.issuerCommonName);
  return `${nameOf(certificate)} is signed by unknown authority ${issuer}`;
}

function nameOf({ commonName }: ParsedCertificate): string {
  return JSON.stringify(commonName);
}
