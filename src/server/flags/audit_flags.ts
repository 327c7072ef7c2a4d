import { type FlagSpec, type FlagValues, numberFlag, textFlag } from "./flags.ts";

/** The limit on rotated files; use a log collector to keep more. */
export const BACKUPS_MAX = 100;
/** The default number of rotated files. */
export const BACKUPS = 10;

/** The flags of the audit log, named like those of Kubernetes. */
export const AUDIT_FLAGS: readonly FlagSpec[] = [
  textFlag(
    "audit-log-path",
    "Audit log file: records each request with its user and keys. Default: none",
  ),
  numberFlag("audit-log-maxsize", "Size (MB) at which the audit log is rotated.", 100, {
    least: 1,
    most: 1_000_000,
  }),
  numberFlag("audit-log-maxbackup", "Number of rotated audit log files to keep.", BACKUPS, {
    least: 0,
    most: BACKUPS_MAX,
  }),
];

/** The audit log's file and rotation. */
export interface AuditSettings {
  readonly path: string;
  readonly bytesMax: number;
  /** The rotated files to keep besides the current one. */
  readonly filesMax: number;
}

/** Reads the flags. Returns null if auditing is off. */
export function parseAudit(flags: FlagValues): AuditSettings | null {
  const path = flags.get("audit-log-path");
  if (path === "") return null;
  return {
    path,
    bytesMax: flags.number("audit-log-maxsize") * 1_000_000,
    filesMax: flags.number("audit-log-maxbackup"),
  };
}
