import { sign, X509Certificate } from "node:crypto";
import { der, readDer, Tag } from "../../../src/base/der.ts";
import { writePem } from "../../../src/net/x509/pem.ts";
import { parseCertificate } from "../../../src/net/x509/x509.ts";

/** Certificates are shared by the tests of a file. */
const DIRECTORY = Deno.makeTempDirSync({ prefix: "kvorum-certificates-" });
globalThis.addEventListener("unload", () => Deno.removeSync(DIRECTORY, { recursive: true }));

export const CA = "basicConstraints=critical,CA:TRUE";
export const LOCAL = "subjectAltName=DNS:localhost,IP:127.0.0.1";

/** A certificate with its key. `cert` includes the intermediates. */
export interface Issued {
  readonly path: string;
  readonly cert: string;
  readonly key: string;
  readonly der: Uint8Array;
  readonly chain: Uint8Array[];
}

interface Options {
  /** Self-signed without one. */
  readonly by?: Issued;
  /** Lines of an extension file, or null for X.509 v1. */
  readonly extensions?: string | null;
  readonly key?: string;
  readonly more?: string;
}

function openssl(line: string, ...more: string[]): void {
  const args = [...line.split(" ").filter(Boolean), ...more];
  const { success, stderr } = new Deno.Command("openssl", { args }).outputSync();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
}

/** Issues a certificate with the openssl command, into `PATH.crt` and `PATH.key`. */
export function issue(name: string, options: Options = {}): Issued {
  const { by, extensions = LOCAL, key = "ec -pkeyopt ec_paramgen_curve:P-256", more = "" } =
    options;
  const path = `${Deno.makeTempDirSync({ dir: DIRECTORY })}/it`;
  const subject = name.startsWith("/") ? name : `/CN=${name}`;
  openssl(
    `req -new -utf8 -nodes -newkey ${key} -keyout ${path}.key -out ${path}.csr -subj`,
    subject,
  );
  const signer = by ? `-CA ${by.path}.crt -CAkey ${by.path}.key` : `-signkey ${path}.key`;
  Deno.writeTextFileSync(`${path}.ext`, extensions ?? LOCAL);
  openssl(
    `x509 -req -in ${path}.csr ${signer} -days 2 -extfile ${path}.ext ${more} -out ${path}.crt`,
  );
  const issued = new Uint8Array(new X509Certificate(Deno.readTextFileSync(`${path}.crt`)).raw);
  const der = extensions === null ? asVersion1(issued, `${by?.path ?? path}.key`) : issued;
  const own = writePem({ label: "CERTIFICATE", bytes: der });
  const isBelowRoot = by === undefined || isRoot(by);
  const cert = own + (isBelowRoot ? "" : by.cert);
  Deno.writeTextFileSync(`${path}.crt`, cert);
  const chain = [der, ...isBelowRoot ? [] : by.chain];
  return { path, cert, key: Deno.readTextFileSync(`${path}.key`), der, chain };
}

/** Like {@linkcode issue}, but runs openssl on first use, so that a file loads without it. */
export function issueLazily(name: string, options: Options = {}): Issued {
  let issued: Issued | undefined;
  return new Proxy({} as Issued, {
    get: (_, field: keyof Issued) => (issued ??= issue(name, options))[field],
  });
}

/** Drops the version and the extensions and signs again: newer OpenSSL issues only v3. */
function asVersion1(certificate: Uint8Array, keyFile: string): Uint8Array {
  const [signed, algorithm] = readDer(readDer(certificate)[0].content);
  const fields = der(Tag.Sequence, ...readDer(signed.content).slice(1, -1).map((f) => f.whole));
  const signature = sign("sha256", fields, Deno.readTextFileSync(keyFile));
  return der(
    Tag.Sequence,
    fields,
    algorithm.whole,
    der(Tag.BitString, Uint8Array.of(0), signature),
  );
}

function isRoot({ der }: Issued): boolean {
  const { subject, issuer } = parseCertificate(der);
  return subject === issuer;
}

/** A CRL in PEM, signed by `by`. */
export function revoke(by: Issued, ...revoked: Issued[]): string {
  const dir = Deno.makeTempDirSync({ dir: DIRECTORY });
  Deno.writeTextFileSync(`${dir}/index`, "");
  Deno.writeTextFileSync(
    `${dir}/conf`,
    `[ca]\ndefault_ca=x\n[x]\ndatabase=${dir}/index\ndefault_md=sha256\ndefault_crl_days=2\n`,
  );
  const ca = `ca -config ${dir}/conf -cert ${by.path}.crt -keyfile ${by.path}.key`;
  for (const { path } of revoked) openssl(`${ca} -revoke ${path}.crt`);
  openssl(`${ca} -gencrl -out ${dir}/crl`);
  return Deno.readTextFileSync(`${dir}/crl`);
}
