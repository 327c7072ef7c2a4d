import { X509Certificate } from "node:crypto";
import { CommandError } from "../../../base/command_error.ts";
import type { TlsFiles } from "../../../net/tls/settings.ts";
import { readClientSecrets, readServerSecrets } from "../../../net/tls/tls_files.ts";
import type { CertificateObservation } from "./diagnose.ts";

/**
 * Tracks the certificates in use. Like the listeners, it adopts new files only once certificate,
 * key and CA bundle load together, so a half-finished renewal does not hide the expiry of the old
 * certificate.
 */
export class CertificateWatch {
  readonly #files: readonly TlsFiles[];
  /** What last loaded from each set of files, by path. */
  readonly #loaded = new Map<TlsFiles, ReadonlyMap<string, CertificateObservation>>();
  /** The certificate flags whose files do not load at present. */
  unloadable: readonly string[] = [];

  constructor(files: readonly TlsFiles[]) {
    this.#files = files;
    this.refresh();
  }

  /** The validity of each certificate in use. One that several flags name is listed once. */
  get certificates(): CertificateObservation[] {
    const all = this.#files.flatMap((files) => [...this.#loaded.get(files) ?? []]);
    return [
      ...new Map(all.toReversed().map(([path, seen]) => [`${path} ${seen.toMs}`, seen])).values(),
    ];
  }

  /** Reads the files again. */
  refresh(): void {
    const unloadable: string[] = [];
    for (const files of this.#files) {
      try {
        this.#loaded.set(files, load(files));
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        // The listener logs the cause.
        unloadable.push(`${files.prefix}cert-file`);
      }
    }
    this.unloadable = unloadable;
  }
}

function load(files: TlsFiles): Map<string, CertificateObservation> {
  const { prefix, certFile, clientCertFile, trustedCaFile } = files;
  const { cert, ca } = readServerSecrets(files);
  const loaded = new Map<string, CertificateObservation>();
  if (ca !== undefined) loaded.set(trustedCaFile, validityOf(`${prefix}trusted-ca-file`, ca));
  if (clientCertFile !== "") {
    loaded.set(
      clientCertFile,
      validityOf(`${prefix}client-cert-file`, readClientSecrets(files).cert),
    );
  }
  return loaded.set(certFile, validityOf(`${prefix}cert-file`, cert));
}

/**
 * A chain ends with its first certificate to expire. A CA bundle ends with its last, because it
 * holds both CAs during a rotation.
 */
function validityOf(flag: string, pems: string): CertificateObservation {
  const all = pems.split(/(?=-----BEGIN)/).map((pem) => {
    const { validFrom, validTo } = new X509Certificate(pem);
    return { flag, fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) };
  }).sort((a, b) => a.toMs - b.toMs);
  if (!flag.endsWith("ca-file")) return all[0];
  return { ...all.at(-1)!, fromMs: Math.min(...all.map(({ fromMs }) => fromMs)) };
}
