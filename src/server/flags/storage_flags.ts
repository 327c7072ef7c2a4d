import { SNAPSHOT_CATCH_UP_ENTRIES, SNAPSHOT_ENTRIES } from "../../base/limits.ts";
import type { CompactionPolicy } from "../../backend/member/maintenance/auto_compaction.ts";
import type { MaintenanceOptions } from "../../backend/member/maintenance/maintenance.ts";
import { CommandError } from "../../base/command_error.ts";
import type { FlagValues } from "./flags.ts";
import { ETCD, OWN, readWrite, type ServeFlag } from "./serve_flag.ts";
import { parseDurationMs } from "./values.ts";

const HOUR_MS = 3_600_000;
/** The values of `--storage`. */
export const STORAGES = ["deno-kv", "file", "memory", "auto"] as const;

/** One of {@linkcode STORAGES}. */
export type StorageKind = typeof STORAGES[number];

/** `--storage`. */
export const STORAGE_FLAG: ServeFlag = OWN.text(
  "storage",
  "Storage backend: file, deno-kv, or memory (lost at exit). With auto, an existing " +
    "directory keeps its backend, and a new one uses file.",
  "auto",
);

const DATA_DIR = ETCD.with({
  needs: (_, flags) => readWrite(dataDirectory(flags, flags.get("name"))),
  guard: {
    ifEmpty: "warn",
    effect: "the data directory is NAME.kvorum in the working directory",
    aliases: ["data", "data-path"],
  },
});

/** The flags for storage, snapshots and compaction. */
export const STORAGE_FLAGS: readonly ServeFlag[] = [
  DATA_DIR.text(
    "data-dir",
    "Path of the data directory. Default: NAME.kvorum, where NAME is --name.",
  ),
  STORAGE_FLAG,
  ETCD.boolean(
    "force-new-cluster",
    "Drop all other members and continue as a new one-member cluster with this member's data. " +
      "Use it after a permanent loss of quorum. It acts once, until a start without it.",
  ),
  ETCD.number(
    "snapshot-count",
    "Number of Raft log entries to apply between two snapshots. 0 uses the default.",
    10_000,
    {
      zero: SNAPSHOT_ENTRIES,
    },
  ),
  ETCD.number(
    "snapshot-catchup-entries",
    "Number of Raft log entries to keep after a snapshot, so that slow followers can catch " +
      "up. 0 uses the default.",
    5_000,
    { zero: SNAPSHOT_CATCH_UP_ENTRIES },
  ),
  ETCD.text(
    "auto-compaction-mode",
    "Unit of --auto-compaction-retention: periodic (time) or revision.",
    "periodic",
  ),
  ETCD.text(
    "auto-compaction-retention",
    "How much history to keep. In periodic mode, a number of hours or a duration such as " +
      "30m; in revision mode, a number of revisions. 0 keeps all. If unset, the default " +
      "compaction applies (docs/operate/cluster.md).",
  ),
  ETCD.number(
    "quota-backend-bytes",
    "Store size (bytes) at which writes fail with a NOSPACE alarm. 0 is 2 GiB, -1 is unlimited.",
    0,
    { least: -Infinity },
  ),
  ETCD.duration(
    "corrupt-check-time",
    "Interval between corruption checks that compare the members' data. 0 disables them.",
    "0s",
    { least: 1_000, zero: 0 },
  ),
  ETCD.duration(
    "compact-hash-check-time",
    "Interval between corruption checks that compare the hashes that members compute when " +
      "they compact. Requires the CompactHashCheck feature gate.",
    "1m",
    { least: 1_000 },
  ),
];

/** The parsed storage flags. */
export interface StorageSettings {
  readonly dataDir: string;
  readonly storage: StorageKind;
  readonly forcesNewCluster: boolean;
  readonly snapshotEntries: number;
  readonly snapshotCatchUpEntries: number;
  readonly maintenance: MaintenanceOptions;
}

/**
 * Reads the flags of the member with this name.
 *
 * @param comparesCompactions Whether the CompactHashCheck feature gate is on.
 * @throws {CommandError}
 */
export function parseStorage(
  flags: FlagValues,
  name: string,
  comparesCompactions: boolean,
): StorageSettings {
  return {
    dataDir: dataDirectory(flags, name),
    storage: flags.oneOf("storage", STORAGES),
    forcesNewCluster: flags.boolean("force-new-cluster"),
    snapshotEntries: flags.number("snapshot-count"),
    snapshotCatchUpEntries: flags.number("snapshot-catchup-entries"),
    maintenance: {
      quotaBytes: flags.number("quota-backend-bytes"),
      compaction: parsePolicy(flags),
      compactsNearQuota: retentionOf(flags) === "",
      hashCheckIntervalMs: flags.durationMs("corrupt-check-time"),
      compactionCheckIntervalMs: comparesCompactions
        ? flags.durationMs("compact-hash-check-time")
        : 0,
    },
  };
}

/** The data directory of the member with this name. */
export function dataDirectory(flags: FlagValues, name: string): string {
  return flags.get("data-dir") || `${name}.kvorum`;
}

/** The value of `--auto-compaction-retention`, or "" if it is unset. */
function retentionOf(flags: FlagValues): string {
  return flags.get("auto-compaction-retention").trim();
}

/** Ref: etcd embed/etcd.go, where a bare number means hours or revisions. */
function parsePolicy(flags: FlagValues): CompactionPolicy | null {
  const mode = flags.oneOf("auto-compaction-mode", ["periodic", "revision"]);
  const retention = retentionOf(flags) || "0";
  const isCount = /^\d{1,15}$/.test(retention);
  if (mode === "revision") {
    if (!isCount) {
      throw new CommandError(
        `--auto-compaction-retention must be a number of revisions: it is "${retention}"`,
      );
    }
    const retainedRevisions = Number(retention);
    return retainedRevisions === 0 ? null : { mode, retainedRevisions };
  }
  const retentionMs = isCount ? Number(retention) * HOUR_MS : parseDurationMs(retention);
  if (retentionMs === null) {
    throw new CommandError(
      `--auto-compaction-retention must be hours or a duration like 30m: it is "${retention}"`,
    );
  }
  return retentionMs === 0 ? null : { mode, retentionMs };
}
