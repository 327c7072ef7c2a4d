import { fileURLToPath } from "node:url";
import { pathAfterScheme } from "../runtime/system_syntax.ts";

/** A shared database. */
export interface BackendTarget {
  readonly kind: "postgres" | "remote" | "file" | "sqlite" | "bucket";
  /** The URL, which may hold a password, or the file's absolute path. */
  readonly location: string;
}

/** The path beside a database's file through which a server spools its backups. */
export function spoolOf({ location }: BackendTarget): string {
  return `${location}-spool`;
}

/** Parses the value of `--backend`, or returns null if it names no supported database. */
export function backendTarget(value: string): BackendTarget | null {
  if (/^postgres(ql)?:\/\//.test(value)) return { kind: "postgres", location: value };
  if (value.startsWith("s3://")) return { kind: "bucket", location: value };
  if (/^https?:\/\//.test(value) && URL.canParse(value)) return { kind: "remote", location: value };
  if (/^sqlite:(?!\/\/[^/]|:memory:$)./.test(value)) {
    return { kind: "sqlite", location: pathAfterScheme(value) };
  }
  if (value.startsWith("file:///")) return { kind: "file", location: fileURLToPath(value) };
  return /^file:(?!\/\/)./.test(value) ? { kind: "file", location: pathAfterScheme(value) } : null;
}
