import type { Backups } from "../../../backend/backups.ts";
import { type BackupOptions, createPlan } from "../../../host/backups/create_plan.ts";
import { directoryBackups } from "./mod.ts";
import { isPath, openDestination } from "./open_destination.ts";

/**
 * The backups of `--backup`. Unlike `bucketBackups`, it finds AWS's profiles and roles, and an
 * invalid URL or missing keys fail each backup instead of the start.
 */
export function backupsAt(location: string, options: BackupOptions): Backups {
  if (isPath(location)) return directoryBackups(location, options);
  return createPlan(location, (signal) => openDestination(location, signal), options);
}
