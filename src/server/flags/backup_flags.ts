import { CommandError } from "../../base/command_error.ts";
import type { Cipher } from "../../host/backups/age.ts";
import { type BackupPlan, planOf } from "../../host/backups/plan.ts";
import { type FlagSpec, type FlagValues, partsOf, textFlag } from "./flags.ts";
import { type Needs, OWN, OWN_GUARD, readWrite, type ServeFlag } from "./serve_flag.ts";

/** A flag that names the recipients of backups. It may be repeated, as in the `age` program. */
export function recipientFlag(name: string): FlagSpec {
  const help = "Comma-separated age public keys (age1...) for which backups are encrypted. " +
    "Default: no encryption";
  return { ...textFlag(name, help), accumulates: true };
}

/** The flags of a member's own backups. */
export const BACKUP_FLAGS: readonly ServeFlag[] = [
  OWN_GUARD.with({ needs: destinationNeeds }).text(
    "backup",
    "Directory or s3://BUCKET/PREFIX for automatic backups. The newest 48 are kept, and each " +
      "day's last for 30 days. Default: none",
  ),
  OWN.duration("backup-interval", "Time between backups.", "1h", { least: 1_000 }),
  { ...recipientFlag("backup-recipient"), ...OWN_GUARD.facts },
];

/**
 * Reads the flags. Returns null without `--backup`. The destination is not validated, because an
 * unusable one must not stop a member.
 * @throws {CommandError}
 */
export async function parseBackup(flags: FlagValues): Promise<BackupPlan | null> {
  const destination = flags.get("backup");
  if (destination === "") {
    const orphan = ["backup-interval", "backup-recipient"].find((name) => flags.isGiven(name));
    if (orphan === undefined) return null;
    throw new CommandError(`--${orphan} requires --backup`);
  }
  // Safety: a number in YAML means nanoseconds, and the newest backups would then span a minute.
  if (flags.clamped.some(({ flag }) => flag === "backup-interval")) {
    throw new CommandError("--backup-interval must be from 1s to 596h, with a unit, as in 30m");
  }
  const isEncrypted = await parseRecipients(flags, "backup-recipient") !== null;
  // This would slow down the start of every member without backups.
  const { backupsAt } = await import("../serve/backups/flag_plan.ts");
  return planOf(backupsAt(destination, {
    intervalMs: flags.durationMs("backup-interval"),
    ...isEncrypted && { recipients: partsOf(flags.get("backup-recipient")) },
  }));
}

/**
 * The encryption that a flag asks for, or null if it is not given.
 * @throws {CommandError} if it is given without a valid public key
 */
export async function parseRecipients(flags: FlagValues, name: string): Promise<Cipher | null> {
  if (!flags.isGiven(name)) return null;
  const recipients = partsOf(flags.get(name));
  // Safety: age accepts an empty list, and writes a file that no key decrypts.
  if (recipients.length === 0) {
    throw new CommandError(`--${name} is empty: give it a value, or omit it`);
  }
  const { encryptionFor } = await import("../../host/backups/age.ts");
  return encryptionFor(recipients, `--${name}`);
}

function destinationNeeds(location: string): Needs {
  return location.startsWith("s3://")
    ? { store: { kind: "bucket", location } }
    : readWrite(location);
}
