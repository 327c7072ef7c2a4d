import type { FlagValues } from "./flags.ts";
import { type Needs, OWN, readWrite, type ServeFlag } from "./serve_flag.ts";

/** The flags of the audit log, named like those of Kubernetes. */
export const AUDIT_FLAGS: readonly ServeFlag[] = [
  OWN.with({ needs: auditNeeds }).text(
    "audit-log-path",
    "Audit log file: records each request with its user and keys. Default: none",
  ),
  OWN.number("audit-log-maxsize", "Size (MB) at which the audit log is rotated.", 100, {
    least: 1,
    most: 1_000_000,
  }),
  OWN.number("audit-log-maxbackup", "Number of rotated audit log files to keep.", 10, {
    least: 0,
    // A log collector can keep more.
    most: 100,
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

function auditNeeds(path: string, flags: FlagValues): Needs {
  if (path === "") return {};
  const length = flags.number("audit-log-maxbackup");
  return readWrite(path, ...Array.from({ length }, (_, i) => `${path}.${i + 1}`));
}
