/** The `secure` folder of a member, which holds its certificates, keys and first password. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rm, rmdir, unlink } from "node:fs/promises";
import {
  makeDirectories,
  renameDurably,
  writeAtomically,
} from "../../../storage/file/durable_files.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { draftsOf } from "../../flags/secure_flags.ts";
import { isFor, isWithinValidity, namesOf } from "../../../net/tls/certificate_rules.ts";
import { DAY_MS, issueCertificate, readIssuer } from "../../../net/tls/certificate.ts";
import { parseCertificate } from "../../../net/x509/x509.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";

/**
 * The CA is valid for all time. A machine that has just booted may have a wrong date, and a CA
 * based on that would be invalid once the clock is set. Ref: RFC 5280 §4.1.2.5.
 */
const UNLIMITED_VALIDITY = { notBefore: new Date(0), notAfter: new Date("9999-12-31T23:59:59Z") };
/** The lifetime of a member's certificate, and how long before its expiry it is renewed. */
const CERTIFICATE_DAYS = 365;
const RENEWED_BEFORE_DAYS = 120;
/**
 * The maximum number of hosts in a certificate. Current hosts take precedence over earlier ones.
 */
const HOSTS_MAX = 32;

/** The password that root gets at the next start. An empty file requests a generated one. */
export const NEW_PASSWORD_FILE = "new-root-password";
/** Root's new password, until it has been shown to the operator. */
export const PASSWORD_FILE = "root-password";

/** This member's client URL, for invitations. */
export const ADDRESS_FILE = "address";

/**
 * The cluster's CA, as PEM. Every member has its key, so that any of them can admit new members.
 */
export interface Authority {
  readonly cert: string;
  readonly key: string;
}

/** Reads and writes the files of one such folder. */
export class SecureFolder {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** The path of the CA certificate. */
  get authorityFile(): string {
    return `${this.path}/ca.pem`;
  }

  /**
   * The CA, or null before the cluster is created or joined.
   * @throws {CommandError}
   */
  async authority(): Promise<Authority | null> {
    const cert = await this.read("ca.pem");
    if (cert === null) return null;
    const key = await this.read("ca-key.pem") ?? "";
    for (const [name, text] of Object.entries({ "ca.pem": cert, "ca-key.pem": key })) {
      if (text.includes("-----END ")) continue;
      throw new CommandError(
        `${this.path}/${name} is missing or truncated: copy it from another member`,
      );
    }
    return { cert, key };
  }

  /**
   * Creates the folder atomically with the CA and any other files, so that a partial folder is
   * never taken for a cluster. If another process has created it first, its folder stays.
   */
  async create(
    { cert, key }: Authority,
    others: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const drafts = draftsOf(this.path);
    const draft = `${drafts}/${crypto.randomUUID()}`;
    try {
      await makeDirectories(draft);
      const files = { "ca.pem": cert, "ca-key.pem": key, ...others };
      for (const [name, text] of Object.entries(files)) {
        await writeAtomically(`${draft}/${name}`, text);
      }
      await renameDurably(draft, this.path);
    } catch (error) {
      if (existsSync(draft)) await retryWhileInUse(() => rm(draft, { recursive: true }));
      if (await this.authority() !== null) return;
      throw new CommandError(`Cannot create ${this.path}: ${reasonOf(error)}`);
    } finally {
      // deno-lint-ignore kvorum/no-silent-catch -- another process may use it, or have removed it
      await rmdir(drafts).catch(() => {});
    }
  }

  /**
   * Issues the member's certificate, unless the current one covers these hosts and is not close to
   * expiry. A running server reloads it automatically.
   */
  async renew(hosts: readonly string[]): Promise<void> {
    const authority = await this.authority();
    if (authority === null || await this.#isUsable(authority, hosts)) return;
    const nowMs = Date.now();
    const { cert, key } = await issueCertificate({
      commonName: "kvorum",
      // Peers may still know only its earlier addresses.
      hosts: [...new Set([...hosts, ...await this.#oldHosts()])].slice(0, HOSTS_MAX),
      notBefore: new Date(nowMs - DAY_MS),
      notAfter: new Date(nowMs + CERTIFICATE_DAYS * DAY_MS),
    }, await readIssuer(authority.cert, authority.key));
    await this.write("key.pem", key);
    await this.write("cert.pem", cert);
  }

  async #oldHosts(): Promise<string[]> {
    try {
      return namesOf(new X509Certificate(await this.read("cert.pem") ?? ""));
    } catch {
      return [];
    }
  }

  async #isUsable(authority: Authority, hosts: readonly string[]): Promise<boolean> {
    const [cert, key] = [await this.read("cert.pem"), await this.read("key.pem")];
    if (!cert?.includes("-----END ") || !key?.includes("-----END ")) return false;
    const [certificate, issuer] = [new X509Certificate(cert), new X509Certificate(authority.cert)];
    return isWithinValidity(certificate, RENEWED_BEFORE_DAYS * DAY_MS) &&
      certificate.checkPrivateKey(createPrivateKey(key)) &&
      certificate.verify(issuer.publicKey) &&
      // A member that joined with a release before 0.15.0 issued its certificate without one.
      (hasKeyIdentifier(certificate) || !hasKeyIdentifier(issuer)) &&
      hosts.every((host) => isFor(certificate, host));
  }

  /**
   * The content of a file, or null if it does not exist.
   * @throws {CommandError}
   */
  read(name: string): Promise<string | null> {
    return this.#ifPresent("read", name, (path) => readFile(path, "utf8"));
  }

  /**
   * Writes a file atomically.
   * @throws {CommandError}
   */
  async write(name: string, text: string): Promise<void> {
    const path = `${this.path}/${name}`;
    try {
      await writeAtomically(path, text);
    } catch (error) {
      throw new CommandError(`Cannot write ${path}: ${reasonOf(error)}`);
    }
  }

  /** Renames a file, unless another member that shares the folder has done so. */
  async rename(from: string, to: string): Promise<void> {
    await this.#ifPresent("rename", from, (path) => renameDurably(path, `${this.path}/${to}`));
  }

  /**
   * Removes a file, if there is one.
   * @throws {CommandError}
   */
  async remove(name: string): Promise<void> {
    await this.#ifPresent("remove", name, (path) => retryWhileInUse(() => unlink(path)));
  }

  /** Calls `use` with a file's path. Returns null if the file does not exist. */
  async #ifPresent<T>(verb: string, name: string, use: (path: string) => Promise<T>) {
    const path = `${this.path}/${name}`;
    try {
      return await use(path);
    } catch (error) {
      if (Object(error).code === "ENOENT") return null;
      throw new CommandError(`Cannot ${verb} ${path}: ${reasonOf(error)}`);
    }
  }
}

/** Generates the CA of a new cluster, with a unique name so that two clusters are not confused. */
export async function generateAuthority(): Promise<Authority> {
  const { cert, key } = await issueCertificate({
    commonName: `Kvorum ${crypto.randomUUID().slice(0, 8)}`,
    hosts: [],
    ...UNLIMITED_VALIDITY,
    isAuthority: true,
  });
  return { cert, key };
}

function hasKeyIdentifier({ raw }: X509Certificate): boolean {
  return parseCertificate(raw).keyIdentifier !== null;
}
