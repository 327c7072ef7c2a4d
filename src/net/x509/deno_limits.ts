/** Certificates that etcd, Node.js and Bun accept, but that Deno's TLS stack cannot handle. */
import process from "node:process";

/** Whether these limits apply to this process. */
export const HAS_DENO_LIMITS: boolean = process.versions.deno !== undefined;

/**
 * The message for such a certificate.
 * @param feature What Deno lacks, as a plural noun phrase.
 */
export function denoCannotVerify(feature: string): string {
  return `Deno cannot verify ${feature}; run Kvorum on Node.js or Bun (KVORUM_RUNTIME=node), or ` +
    "reissue the certificate";
}

/** The message for a version 1 leaf, which `openssl x509 -req` issues without an extension file. */
export const VERSION_1: string = `${denoCannotVerify("X.509 v1 certificates")} as v3 by adding ` +
  "an extension such as extendedKeyUsage=serverAuth,clientAuth";
