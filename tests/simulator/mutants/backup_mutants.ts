import type { Mutant } from "./mutant_source.ts";

/** Bugs that delete a needed backup, or that trust a wrong one. */
export const BACKUP_MUTANTS: readonly Mutant[] = [
  {
    name: "retention deletes a backup with a higher revision",
    file: "host/backups/backup_file.ts",
    search: " &&\n    newer.revision >= older.revision",
    replace: "",
    caughtBy: [
      "host/backups/retention_test.ts",
      "expiredBackups() spares other clusters, higher revisions and later times",
    ],
  },
  {
    name: "retention deletes another cluster's backup",
    file: "host/backups/backup_file.ts",
    search: "newer.clusterId === older.clusterId && ",
    replace: "",
    caughtBy: [
      "host/backups/retention_test.ts",
      "expiredBackups() spares other clusters, higher revisions and later times",
    ],
  },
  {
    name: "retention deletes the last backup before an empty restart",
    file: "host/backups/retention.ts",
    search: " || isAtRestart",
    replace: "",
    caughtBy: [
      "host/backups/retention_test.ts",
      "expiredBackups() keeps the last backup before an empty restart, whose revision is passed",
    ],
  },
  {
    name: "a restore takes the newest backup of a cluster that restarted empty",
    file: "host/backups/choose_backup.ts",
    search: "meant.includes(file)",
    replace: "file === files.at(-1)",
    caughtBy: [
      "host/backups/retention_test.ts",
      "chooseBackup() takes the newest backup only if no other can be meant",
    ],
  },
  {
    name: "a backup's stored bytes are not compared",
    file: "host/backups/add_backup.ts",
    search: "equalBytes(await read.finish(), await written.finish())",
    replace: "read.byteLength === written.byteLength",
    caughtBy: [
      "extras/bucket/backups/destinations_test.ts",
      "addBackup() keeps the old backup, and not the new, if the stored bytes differ",
    ],
  },
  {
    name: "an unverified object counts as a backup",
    file: "extras/bucket/backups/bucket_destination.ts",
    search: ".filter((name) => !this.#isHidden(name))",
    replace: "",
    caughtBy: [
      "extras/bucket/backups/destinations_test.ts",
      "a backup whose completion arrives after its clean-up does not count",
    ],
  },
  {
    name: "the marker of an upload in doubt is deleted",
    file: "extras/bucket/backups/bucket_destination.ts",
    search: "if (isInDoubt) ",
    replace: "if (false) ",
    caughtBy: [
      "extras/bucket/backups/destinations_test.ts",
      "a backup whose completion arrives after its clean-up does not count",
    ],
  },
  {
    name: "a member backs up without a quorum",
    file: "host/backups/backup_attempts.ts",
    search: "\n    await backend.linearize({ signal });",
    replace: "",
    caughtBy: [
      "host/backups/backup_schedule_test.ts",
      "BackupSchedule takes no backup that a quorum has not confirmed",
    ],
  },
  {
    name: "a restore takes the lineages of one cluster ID for one",
    file: "host/backups/lineages.ts",
    search: "next && linked.get(next.storages[0])",
    replace: "null",
    caughtBy: [
      "host/backups/retention_test.ts",
      "chooseBackup() asks after an empty restart, although the revision has passed the old one",
    ],
  },
  {
    name: "automatic retention deletes another writer's backups",
    file: "host/backups/retention.ts",
    search: " && isPrunedBy(added, it)",
    replace: "",
    caughtBy: [
      "host/backups/retention_test.ts",
      "expiredBackups() deletes only the backups of its own writer",
    ],
  },
];
