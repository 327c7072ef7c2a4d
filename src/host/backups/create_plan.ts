/** Makes the value of the option `backup` from a destination and its options. */
import type { ListedBackup, ReadBackupOptions } from "../../backend/backups.ts";
import { CommandError, reasonOf } from "../../base/command_error.ts";
import { TIMER_MS_MAX } from "../../base/limits.ts";
import { withoutPasswords } from "../../base/url_password.ts";
import { KvorumError } from "../../client/errors.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { checkOptions, type OptionList } from "../../platform/options.ts";
import type { Cipher } from "./age.ts";
import type { BackupFile } from "./backup_file.ts";
import { BackupSchedule } from "./backup_schedule.ts";
import { chooseBackup, describeBackup } from "./choose_backup.ts";
import type { OpenDestination } from "./destination.ts";
import { listedBackup } from "./lineages.ts";
import type { BackupHost, BackupPlan, HostBackups } from "./plan.ts";

const INTERVAL_MS = { least: 1_000, default: 3_600_000 };

/** How often a host backs up, and for whom it encrypts. */
export interface BackupOptions {
  /**
   * The time (ms) between backups, at least 1,000. The newest 48 are kept, and each day's last for
   * 30 days.
   *
   * @default {3600000} (one hour)
   */
  readonly intervalMs?: number | undefined;
  /**
   * Public keys of age (`age1…`). The private key of any of them decrypts the backups. It must
   * not be present and undefined, as from an unset variable.
   *
   * @default {no encryption}
   */
  readonly recipients?: string | readonly string[];
}

/** For `checkOptions`. */
export const BACKUP_OPTIONS: OptionList<BackupOptions> = { intervalMs: "any", recipients: "any" };

/**
 * @param location The destination's absolute path or URL.
 * @throws {TypeError} if an option is invalid
 */
export function createPlan(
  location: string,
  open: OpenDestination,
  options: BackupOptions,
): BackupPlan {
  const { intervalMs = INTERVAL_MS.default } = options;
  if (!Number.isFinite(intervalMs) || intervalMs < INTERVAL_MS.least || intervalMs > TIMER_MS_MAX) {
    throw new TypeError(
      `Invalid option intervalMs: must be a number from ${INTERVAL_MS.least} to ${TIMER_MS_MAX}`,
    );
  }
  // Safety: an unset variable must not turn the encryption off.
  const recipients = "recipients" in options ? keysOf(options.recipients, "recipients") : null;
  return new Plan(withoutPasswords(location), open, intervalMs, recipients);
}

class Plan implements BackupPlan {
  readonly location: string;
  readonly intervalMs: number;
  readonly #open: OpenDestination;
  readonly #recipients: readonly string[] | null;

  constructor(
    location: string,
    open: OpenDestination,
    intervalMs: number,
    recipients: readonly string[] | null,
  ) {
    this.location = location;
    this.intervalMs = intervalMs;
    this.#open = open;
    this.#recipients = recipients;
  }

  async prepare(): Promise<void> {
    await this.#encryption();
  }

  attach(host: BackupHost): HostBackups {
    const { location, intervalMs } = this;
    const encryption = () => this.#encryption();
    return new BackupSchedule({ location, intervalMs, open: this.#open, encryption }, host);
  }

  async objectToNewStore(): Promise<Error | null> {
    const newest = (await this.#files()).at(-1);
    if (newest === undefined) return null;
    return new KvorumError(
      "FAILED_PRECONDITION",
      `Cannot start a new, empty store: ${this.location} has backups, so data may have been lost ` +
        `(the newest was ${describeBackup(newest)}). Restore a backup, choose another ` +
        "destination, or delete those backups",
    );
  }

  async list(): Promise<ListedBackup[]> {
    return (await this.#files()).map(listedBackup);
  }

  async read(options?: ReadBackupOptions): Promise<ListedBackup & AsyncIterable<Uint8Array>> {
    const { name, identities } = checkOptions(options, { name: "any", identities: "any" });
    if (name !== undefined && typeof name !== "string") {
      throw new TypeError("Invalid option name: must be the name of a listed backup");
    }
    const decrypt = identities === undefined ? null : await decryptionOf(identities);
    const file = this.#choose(await this.#files(), name);
    if (file.isEncrypted && decrypt === null) {
      const message = `The backup ${file.name} is encrypted: pass the option identities`;
      throw new KvorumError("FAILED_PRECONDITION", message);
    }
    const chunks = () => this.#download(file.name, file.isEncrypted ? decrypt : null);
    return { ...listedBackup(file), [Symbol.asyncIterator]: chunks };
  }

  async #encryption(): Promise<Cipher | null> {
    if (this.#recipients === null) return null;
    const { encryptionFor } = await import("./age.ts");
    const subject = "Each of the option recipients";
    return asOption(() => encryptionFor(this.#recipients!, subject));
  }

  async #files(): Promise<BackupFile[]> {
    try {
      const destination = await this.#open(new AbortController().signal);
      try {
        return await destination.isMissing?.() ? [] : await destination.list();
      } finally {
        destination[Symbol.dispose]();
      }
    } catch (cause) {
      const message = `Cannot list the backups in ${this.location}: ${reasonOf(cause)}`;
      throw new KvorumError("UNAVAILABLE", message, { cause });
    }
  }

  #choose(files: readonly BackupFile[], name: string | undefined): BackupFile {
    let file: BackupFile | null | undefined;
    try {
      file = name === undefined
        ? chooseBackup(files, PLATFORM_CLOCK.wallMs(), (name) => `{ name: "${name}" }`)
        : files.find((file) => file.name === name);
    } catch (error) {
      throw new KvorumError("FAILED_PRECONDITION", reasonOf(error));
    }
    if (file) return file;
    const wanted = name === undefined ? "verified backup" : "verified backup of that name";
    throw new KvorumError("NOT_FOUND", `There is no ${wanted} in ${this.location}`);
  }

  async *#download(name: string, decrypt: Cipher | null): AsyncGenerator<Uint8Array> {
    const destination = await this.#open(new AbortController().signal);
    try {
      const { chunks } = await destination.read(name);
      yield* decrypt === null ? chunks : decrypt(chunks);
    } catch (cause) {
      throw new Error(`Cannot read the backup ${name}: ${reasonOf(cause)}`, { cause });
    } finally {
      destination[Symbol.dispose]();
    }
  }
}

async function decryptionOf(identities: string | readonly string[]): Promise<Cipher> {
  const subject = "The option identities";
  const files = keysOf(identities, "identities").map((text) => ({ subject, text }));
  const { decryptionWith } = await import("./age.ts");
  return asOption(() => decryptionWith(files));
}

/** Safety: age accepts an empty list, and writes a file that no key decrypts. */
function keysOf(value: unknown, option: string): string[] {
  const keys = [value].flat();
  if (keys.length > 0 && keys.every((key) => typeof key === "string" && key.trim() !== "")) {
    return (keys as string[]).map((key) => key.trim());
  }
  throw new TypeError(`Invalid option ${option}: give it one key or several, or omit it`);
}

/** In a program, an invalid key is a caller's mistake. */
function asOption(parse: () => Cipher): Cipher {
  try {
    return parse();
  } catch (error) {
    throw error instanceof CommandError ? new TypeError(error.message) : error;
  }
}
