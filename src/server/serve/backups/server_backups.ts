/** Connects backups to a server's log, metrics and data directory. */
import type { Metrics } from "../../../api/metrics/metric.ts";
import type { Backend } from "../../../backend/backend.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { BackupMonitor } from "../../../host/backups/backup_monitor.ts";
import type { BackupHost, BackupPlan, HostBackups } from "../../../host/backups/plan.ts";
import type { ServeOptions } from "../../flags/serve_flags.ts";
import { holdsData } from "../data/data_directory.ts";
import type { Logger } from "../monitoring/log.ts";
import type { LocalData } from "./spool.ts";

/**
 * Prepares a server's backups, which have yet to be started. Returns null without a plan.
 * @param data Null if the server keeps no data on this machine.
 */
export function serverBackups(
  plan: BackupPlan | null,
  backend: Backend,
  data: LocalData | null,
  logger: Logger,
  metrics: Metrics,
): HostBackups | null {
  const backups = plan && plan.attach({
    backend,
    dataPath: data?.path ?? null,
    spool: data === null ? undefined : spoolIn(data),
    onSaved({ file: { revision }, byteLength: bytes, deleted }, path) {
      logger.log("info", "server/backup", "saved backup", { path, revision, bytes, deleted });
    },
    onFailure(error) {
      const fields = { destination: plan.location, error };
      logger.log("error", "server/backup", "backup failed and will be retried", fields);
    },
  });
  metrics.add(...(backups?.monitor ?? new BackupMonitor(backend, null)).metrics());
  return backups;
}

/**
 * Refuses the first start of a lone member beside its backups. Call it before anything is written
 * to the data directory, because a restore needs that empty.
 *
 * @throws {CommandError} if the destination has backups, or cannot be listed
 */
export async function rejectEmptyStart(options: ServeOptions): Promise<void> {
  const { backup, storage, initialMembers, peers, discovery, joinsExisting, secure } = options;
  const mayJoin = peers !== null || discovery !== null || joinsExisting || secure?.invitation;
  if (backup === null || storage === "memory" || initialMembers.length !== 1 || mayJoin) return;
  // --force-new-cluster has its own error for a directory without data.
  if (options.forcesNewCluster || await holdsData(options.dataDir)) return;
  const objection = await objectionOf(options);
  if (objection !== null) throw new CommandError(objection.message);
}

/**
 * Returns the reason why a member must not form a new cluster beside its backups, if there is one.
 * Unlike {@linkcode rejectEmptyStart}, it is for a member that has already created its storage.
 */
export async function objectToNewMember(options: ServeOptions): Promise<Error | null> {
  const objection = await objectionOf(options);
  return objection &&
    new CommandError(
      `${objection.message}. Empty ${options.dataDir}, which holds no keys, before a restore`,
    );
}

/** A member in memory is exempt, because it starts empty every time. */
async function objectionOf({ backup, storage }: ServeOptions): Promise<Error | null> {
  if (backup === null || storage === "memory") return null;
  return await backup.objectToNewStore().catch((error) => {
    throw new CommandError(reasonOf(error), { cause: error });
  });
}

/** A static import would slow down the start of every member without backups. */
function spoolIn(data: LocalData): BackupHost["spool"] {
  return async (content, size) => (await import("./spool.ts")).spool(data, content, size);
}
