/**
 * Converts between a `CryptoKey` and the record in which Deno stores one.
 * Ref: deno, ext/crypto/make_key.rs.
 */
import { der, Tag } from "../../base/der.ts";

/** What Deno stores of a `CryptoKey`. */
export interface KeyRecord {
  readonly type: "CryptoKey";
  readonly keyType: "secret" | "private" | "public";
  readonly extractable: boolean;
  readonly usages: KeyUsage[];
  readonly algorithm: { readonly name: string };
  /**
   * Plain bytes for the curves in `CURVE_ARCS`. RSA keys are in PKCS #1, private EC keys in PKCS
   * #8, and public EC keys are points. The public key of a generated pair has the data of the
   * private key.
   */
  readonly keyData: Uint8Array | { readonly type: string; readonly data: Uint8Array };
}

/** The method with which Deno's own objects describe themselves for storage. */
const DENO_RECORD = Symbol.for("Deno.core.hostObject");
/** The last number of each curve's object identifier, 1.3.101.N. Ref: RFC 8410 §3. */
const CURVE_ARCS: ReadonlyMap<string, number> = new Map([
  ["X25519", 110],
  ["X448", 111],
  ["Ed25519", 112],
]);
/** The algorithm identifier `rsaEncryption`, in DER. Ref: RFC 8017 §A.1. */
const RSA = Uint8Array.of(48, 13, 6, 9, 42, 134, 72, 134, 247, 13, 1, 1, 1, 5, 0);

/** The record of each key that was read, so that a changed value can be stored with its key. */
const records = new WeakMap<object, KeyRecord>();

/** Creates the key that a record describes. Rejects if this runtime lacks its algorithm. */
export async function importKey(record: KeyRecord): Promise<CryptoKey> {
  const { algorithm, extractable, usages } = record;
  const [format, bytes] = await standardFormOf(record);
  const data = new Uint8Array(bytes);
  const key = await crypto.subtle.importKey(format, data, algorithm, extractable, usages);
  records.set(key, record);
  return key;
}

/**
 * The record of a key. Web Crypto exports keys only asynchronously, and not all of them.
 *
 * @throws {TypeError} if the key's data is out of reach
 */
export function keyRecord(key: CryptoKey): KeyRecord {
  const record = records.get(key) ?? Reflect.get(key, DENO_RECORD)?.call(key);
  if (record) return record;
  throw new TypeError(
    "Cannot store the value: only Deno can store a new CryptoKey. Store the result of exportKey()",
  );
}

type StandardForm = [format: "raw" | "pkcs8" | "spki", bytes: Uint8Array];

async function standardFormOf({ keyType, algorithm, keyData }: KeyRecord): Promise<StandardForm> {
  if (keyData instanceof Uint8Array) {
    const arc = CURVE_ARCS.get(algorithm.name);
    if (keyType !== "private" || arc === undefined) return ["raw", keyData];
    const curve = der(Tag.Sequence, der(Tag.ObjectIdentifier, Uint8Array.of(43, 101, arc)));
    return ["pkcs8", pkcs8Of(curve, der(Tag.OctetString, keyData))];
  }
  const isRsa = algorithm.name.startsWith("RSA");
  const { type, data } = keyData;
  if (type === "public" && isRsa) {
    return ["spki", der(Tag.Sequence, RSA, der(Tag.BitString, Uint8Array.of(0), data))];
  }
  if (type !== "private") return ["raw", data];
  const pkcs8 = isRsa ? pkcs8Of(RSA, data) : data;
  return keyType === "private" ? ["pkcs8", pkcs8] : ["spki", await publicPartOf(pkcs8, algorithm)];
}

/** Web Crypto can separate the two parts of a key only as a JSON Web Key. */
async function publicPartOf(pkcs8: Uint8Array, algorithm: Algorithm): Promise<Uint8Array> {
  const { subtle } = crypto;
  const { name } = algorithm;
  const usage = name === "ECDH" ? "deriveBits" : name === "RSA-OAEP" ? "decrypt" : "sign";
  const pair = await subtle.importKey("pkcs8", new Uint8Array(pkcs8), algorithm, true, [usage]);
  const { kty, crv, x, y, n, e } = await subtle.exportKey("jwk", pair);
  const jwk = (kty === "RSA" ? { kty, n, e } : { kty, crv, x, y }) as JsonWebKey;
  const key = await subtle.importKey("jwk", jwk, algorithm, true, []);
  return new Uint8Array(await subtle.exportKey("spki", key));
}

/** Ref: RFC 5208 §5. */
function pkcs8Of(algorithm: Uint8Array, key: Uint8Array): Uint8Array {
  return der(
    Tag.Sequence,
    der(Tag.Integer, Uint8Array.of(0)),
    algorithm,
    der(Tag.OctetString, key),
  );
}
