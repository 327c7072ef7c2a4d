import { CommandError } from "../../base/command_error.ts";
import type { FlagValues } from "./flags.ts";
import { type Needs, OWN, OWN_GUARD, readWrite, type ServeFlag } from "./serve_flag.ts";
import { LEVEL_FLAG, parseFeatureLevel } from "./level_flag.ts";
import { parseInteger } from "./values.ts";
import { type BackendTarget, backendTarget, spoolOf } from "./backend_target.ts";

/** The flags that name a serverless store. */
const LOCATION_FLAGS: readonly ServeFlag[] = [
  OWN_GUARD.with({ needs: backendNeeds }).text(
    "backend",
    "Database that holds the store, instead of a Raft cluster: postgres://..., " +
      "sqlite:PATH, s3://BUCKET/PREFIX, the http(s):// URL of a Deno KV database, or " +
      "file:PATH for a Deno KV file.",
  ),
  OWN.text("backend-name", "Name of the store in the --backend database.", "default"),
  OWN_GUARD.text("backend-schema", "PostgreSQL schema of the store's tables."),
  OWN.boolean(
    "backend-paged",
    "Let a SQLite store grow larger than memory, by loading its data on demand. Only one " +
      "process can then open the file.",
  ),
];

/** The flags of a command that opens a serverless store. */
export const STORE_FLAGS: readonly ServeFlag[] = [...LOCATION_FLAGS, LEVEL_FLAG];

/** The option `lockClockErrorMs`, for commands that wait for locks. */
export const LOCK_CLOCK_FLAG: ServeFlag = OWN.duration(
  "backend-lock-clock-error",
  "How wrong a wall clock may be, as the option lockClockErrorMs. A crashed holder's lock in " +
    "--backend is freed at once if its lease ended this long ago. If unset, no wall clock ends a lock.",
  "0s",
  { least: 0 },
);

/** The flags of `kvorum serve` that apply only to an instance of a serverless store. */
export const BACKEND_FLAGS: readonly ServeFlag[] = [
  ...LOCATION_FLAGS,
  OWN.with({ needs: listenerNeeds }).text(
    "backend-listen-url",
    "Direct PostgreSQL URL on which to listen for changes. Set it if --backend points to a " +
      "connection pooler, such as PgBouncer.",
  ),
  OWN.text("backend-pool-size", "Maximum number of PostgreSQL connections that run queries.", "4"),
  LOCK_CLOCK_FLAG,
];

/** A store in a shared database. */
export interface BackendSettings extends BackendTarget {
  readonly name: string;
  readonly schema?: string | undefined;
  readonly isPaged?: boolean;
  readonly featureLevel?: number | undefined;
  readonly lockClockErrorMs?: number | undefined;
  readonly listenUrl?: string | undefined;
  readonly poolSize?: number | undefined;
}

/**
 * Reads the store's flags, or returns null without `--backend`.
 *
 * @param raftFlags The flags that must not be given with it.
 * @throws {CommandError}
 */
export function parseBackend(
  flags: FlagValues,
  raftFlags: readonly string[],
): BackendSettings | null {
  const backend = parseStore(flags, raftFlags);
  if (backend === null) refuseLevelForCluster(flags);
  return backend;
}

/** @throws {CommandError} if `--feature-level` is given, which only a cluster's members take */
export function refuseLevelForCluster(flags: FlagValues): void {
  if (parseFeatureLevel(flags) === undefined) return;
  throw new CommandError(
    "--feature-level requires --backend; for a cluster, pass it to the members",
  );
}

/** Like {@linkcode parseBackend}, but accepts `--feature-level` without `--backend`. */
export function parseStore(
  flags: FlagValues,
  raftFlags: readonly string[],
): BackendSettings | null {
  requirePostgres(flags, "backend-schema");
  const isPaged = flags.boolean("backend-paged");
  if (isPaged && backendTarget(flags.get("backend"))?.kind !== "sqlite") {
    throw new CommandError("--backend-paged requires sqlite:PATH in --backend");
  }
  if (flags.get("backend") === "") {
    if (flags.isGiven("backend")) throw new CommandError("--backend must not be empty");
    const orphan = ["backend-name", LOCK_CLOCK_FLAG.name].find((name) => flags.isGiven(name));
    if (orphan === undefined) return null;
    throw new CommandError(`--${orphan} requires --backend`);
  }
  const target = backendTarget(flags.get("backend"));
  if (target === null) {
    throw new CommandError(
      "--backend must be a postgres://, s3:// or http(s):// URL, sqlite:PATH or file:PATH",
    );
  }
  const schema = flags.get("backend-schema") || undefined;
  const conflict = raftFlags.find((name) => flags.isGiven(name));
  if (conflict === undefined) {
    const featureLevel = parseFeatureLevel(flags);
    const { name: clockFlag } = LOCK_CLOCK_FLAG;
    const margin = flags.isGiven(clockFlag) &&
      { lockClockErrorMs: Math.ceil(flags.durationMs(clockFlag)) };
    return { ...target, name: flags.get("backend-name"), schema, isPaged, featureLevel, ...margin };
  }
  throw new CommandError(`--${conflict} applies to a Raft member: remove it or --backend`);
}

/**
 * The same for `kvorum serve`.
 * @throws {CommandError}
 */
export function parseServedBackend(
  flags: FlagValues,
  raftFlags: readonly string[],
): BackendSettings | null {
  const backend = parseStore(flags, raftFlags);
  requirePostgres(flags, "backend-listen-url");
  requirePostgres(flags, "backend-pool-size");
  if (backend?.kind !== "postgres") return backend;
  const poolSize = parseInteger(flags.get("backend-pool-size"));
  if (poolSize === null) throw new CommandError("--backend-pool-size must be an integer");
  return { ...backend, listenUrl: flags.get("backend-listen-url") || undefined, poolSize };
}

function requirePostgres(flags: FlagValues, name: string): void {
  if (!flags.isGiven(name) || flags.get(name) === "") return;
  if (backendTarget(flags.get("backend"))?.kind === "postgres") return;
  throw new CommandError(`--${name} requires a postgres:// URL in --backend`);
}

function backendNeeds(value: string, flags: FlagValues): Needs {
  const store = backendTarget(value);
  const spools = (store?.kind === "file" || store?.kind === "sqlite") && flags.get("backup") !== "";
  return { store, ...spools && readWrite(spoolOf(store)) };
}

function listenerNeeds(location: string, flags: FlagValues): Needs {
  const isPostgres = backendTarget(flags.get("backend"))?.kind === "postgres";
  return isPostgres ? { store: { kind: "postgres", location } } : {};
}
