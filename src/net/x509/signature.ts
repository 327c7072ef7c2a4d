/** Verifies certificate signatures. SHA-1 and MD5 are not accepted, as in Go. */
import { messageOf } from "../../base/error_message.ts";
import { toHex } from "../../base/hex.ts";
import { Buffer } from "node:buffer";
import { constants, createPublicKey, type KeyObject, verify } from "node:crypto";
import { contentOf, type DerValue, readDer, readOne, Tag } from "../../base/der.ts";
import { denoCannotVerify, HAS_DENO_LIMITS } from "./deno_limits.ts";
import type { ParsedCertificate } from "./x509.ts";

/** How a signature was made. */
interface Algorithm {
  readonly keyType: string;
  readonly hash: string | null;
  readonly padding?: { readonly padding: number; readonly saltLength: number };
}

/** By OID. Ref: RFC 4055 §5, RFC 5758 §3.2, RFC 8410 §3. */
const ALGORITHMS: Readonly<Record<string, Algorithm>> = {
  "2a864886f70d01010b": { keyType: "rsa", hash: "sha256" },
  "2a864886f70d01010c": { keyType: "rsa", hash: "sha384" },
  "2a864886f70d01010d": { keyType: "rsa", hash: "sha512" },
  "2a8648ce3d040302": { keyType: "ec", hash: "sha256" },
  "2a8648ce3d040303": { keyType: "ec", hash: "sha384" },
  "2a8648ce3d040304": { keyType: "ec", hash: "sha512" },
  "2b6570": { keyType: "ed25519", hash: null },
};
const RSA_ENCRYPTION = "2a864886f70d010101";
const RSA_PSS = "2a864886f70d01010a";
const PSS_HASH_BITS: Readonly<Record<string, number>> = {
  "608648016503040201": 256,
  "608648016503040202": 384,
  "608648016503040203": 512,
};
const RSA_BITS_MIN = 2_048;

/** Why `issuer`'s key does not verify the certificate's signature, or null if it does. */
export function signatureProblem(
  { signatureAlgorithm, signedBytes, signature }: ParsedCertificate,
  issuer: ParsedCertificate,
): string | null {
  const algorithm = algorithmOf(signatureAlgorithm);
  if (algorithm === undefined) return "its signature algorithm is insecure or unsupported";
  let key: KeyObject;
  try {
    key = createPublicKey({ key: Buffer.from(issuer.publicKey), format: "der", type: "spki" });
  } catch (error) {
    const isRsa = toHex(issuer.publicKey).includes(RSA_ENCRYPTION);
    if (HAS_DENO_LIMITS && isRsa) {
      return denoCannotVerify("signatures by RSA keys above 4,096 bits");
    }
    return `its issuer's key is unusable: ${messageOf(error)}`;
  }
  const isP521 = /521/.test(key.asymmetricKeyDetails?.namedCurve ?? "");
  if (HAS_DENO_LIMITS && isP521 && algorithm.hash === "sha256") {
    return denoCannotVerify("P-521 signatures with SHA-256");
  }
  if ((key.asymmetricKeyDetails?.modulusLength ?? Infinity) < RSA_BITS_MIN) {
    return `its issuer's RSA key has fewer than ${RSA_BITS_MIN} bits`;
  }
  const isValid = key.asymmetricKeyType === algorithm.keyType &&
    verify(algorithm.hash, signedBytes, { key, ...algorithm.padding }, signature);
  return isValid ? null : "its signature does not match the key of the CA with that name";
}

function algorithmOf({ content }: DerValue): Algorithm | undefined {
  const [oid, parameters] = readDer(content);
  const id = toHex(contentOf(oid, Tag.ObjectIdentifier));
  if (id !== RSA_PSS) return ALGORITHMS[id];
  // Ref: RFC 4055 §3.1. Without the first parameter the hash is SHA-1.
  const [hashField] = readDer(contentOf(parameters, Tag.Sequence));
  if (hashField?.tag !== 0xa0) return undefined;
  const [hashId] = readDer(readOne(hashField.content, Tag.Sequence));
  const bits = PSS_HASH_BITS[toHex(contentOf(hashId, Tag.ObjectIdentifier))];
  const padding = { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: bits / 8 };
  return bits === undefined ? undefined : { keyType: "rsa", hash: `sha${bits}`, padding };
}
