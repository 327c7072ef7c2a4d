/** Connects backups to a server's log, metrics and data directory. */
import type { Metrics } from "../../../api/metrics/metric.ts";
import type { Backend } from "../../../backend/backend.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { BackupMonitor } from "../../../host/backups/backup_monitor.ts";
import type { BackupHost, BackupPlan, HostBackups } from "../../../host/backups/plan.ts";
import type { ServeOptions } from "../../flags/serve_flags.ts";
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
 * Returns the reason why a member must not form a new cluster beside its backups, if there is one.
 * A member in memory is exempt, because it starts empty every time.
 */
export async function objectToNewMember(
  { backup, storage, dataDir }: Pick<ServeOptions, "backup" | "storage" | "dataDir">,
): Promise<Error | null> {
  if (backup === null || storage === "memory") return null;
  const objection = await backup.objectToNewStore().catch((error) => {
    throw new CommandError(reasonOf(error), { cause: error });
  });
  return objection &&
    new CommandError(
      `${objection.message}. Empty ${dataDir}, which holds no keys, before a restore`,
    );
}

/** A static import would slow down the start of every member without backups. */
function spoolIn(data: LocalData): BackupHost["spool"] {
  return async (content, size) => (await import("./spool.ts")).spool(data, content, size);
}
