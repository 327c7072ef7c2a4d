/** Loads the keys of `--auth-token jwt` as Web Crypto keys. */
import { importPKCS8, importSPKI } from "jose/key/import";
import { Buffer } from "node:buffer";
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import fs from "node:fs/promises";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import type { JwtSettings } from "../../flags/login_flags.ts";

/** The minimum in RFC 7518 §3.3. */
const RSA_BITS_MIN = 2_048;

/** The algorithm and the keys that sign and verify tokens. */
export interface TokenKeys {
  /** The `alg` header value. Ref: RFC 7518 §3.1. */
  readonly method: string;
  /** Null if this member only verifies tokens. */
  readonly signingKey: CryptoKey | Uint8Array | null;
  readonly verifyingKey: CryptoKey | Uint8Array;
}

/** @throws {CommandError} if a key is unreadable, too short or does not fit the algorithm */
export async function readTokenKeys(settings: JwtSettings): Promise<TokenKeys> {
  const { method, privateKeyFile, publicKeyFile } = settings;
  if (method.startsWith("HS")) {
    const secret = await readFile(privateKeyFile);
    const bytesMin = Number(method.slice(2)) / 8;
    if (secret.length >= bytesMin) return { method, signingKey: secret, verifyingKey: secret };
    throw new CommandError(
      `${privateKeyFile} is too short for ${method}: it has ${secret.length} bytes and needs ${bytesMin}`,
    );
  }
  const signer = privateKeyFile === "" ? null : await readKey(privateKeyFile, createPrivateKey);
  const verifier = publicKeyFile === "" ? null : await readKey(publicKeyFile, createPublicKey);
  const publicKey = verifier ?? createPublicKey(signer as KeyObject);
  if (signer !== null && !createPublicKey(signer).equals(publicKey)) {
    throw new CommandError(`${publicKeyFile} and ${privateKeyFile} are not a key pair`);
  }
  const modulusBits = publicKey.asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN;
  if (modulusBits < RSA_BITS_MIN) {
    throw new CommandError(
      `The RSA key in --auth-token is too short: it has ${modulusBits} bits and needs ${RSA_BITS_MIN}`,
    );
  }
  const pem = (key: KeyObject, type: "pkcs8" | "spki") =>
    String(key.export({ type, format: "pem" }));
  try {
    const signingKey = signer && await importPKCS8(pem(signer, "pkcs8"), method);
    return { method, signingKey, verifyingKey: await importSPKI(pem(publicKey, "spki"), method) };
  } catch (error) {
    throw new CommandError(`The keys in --auth-token do not fit ${method}: ${reasonOf(error)}`);
  }
}

async function readKey(path: string, create: (pem: Buffer) => KeyObject): Promise<KeyObject> {
  const bytes = await readFile(path);
  try {
    return create(Buffer.from(bytes));
  } catch {
    // Safety: the parser's message might quote the key file.
    throw new CommandError(`${path} contains no PEM key that --auth-token can use`);
  }
}

async function readFile(path: string): Promise<Uint8Array<ArrayBuffer>> {
  try {
    return new Uint8Array(await fs.readFile(path));
  } catch (error) {
    throw new CommandError(`Cannot read ${path} (--auth-token): ${reasonOf(error)}`);
  }
}
