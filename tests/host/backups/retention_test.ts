import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { SeededPrng } from "../../../src/base/prng.ts";
import { countToSkip } from "../../../src/core/mvcc/skipped_revisions.ts";
import { type BackupFile, backupsAmong } from "../../../src/host/backups/backup_file.ts";
import { chooseBackup } from "../../../src/host/backups/choose_backup.ts";
import { lineageOf } from "../../../src/host/backups/lineages.ts";
import { DEFAULT_RETENTION, expiredBackups } from "../../../src/host/backups/retention.ts";
import { backupAt, HOUR_MS, named, restartAt } from "./snapshots.ts";

const range = (from: number, before: number, step = 1) =>
  Array.from({ length: Math.ceil((before - from) / step) }, (_, at) => from + at * step);
const hoursOf = (files: BackupFile[]) => files.map(({ timeMs }) => timeMs / HOUR_MS);
const sorted = (files: BackupFile[]) => files.toSorted((a, b) => a.timeMs - b.timeMs);

const choose = (...files: BackupFile[]) =>
  chooseBackup(files, 1_000 * HOUR_MS, (name) => `dir/${name}`);
const listedBy = (...files: BackupFile[]) =>
  assertThrows(() => choose(...files), Error, "Name one of").message.match(/(?<=dir\/)\S+/g);

/** What remains if each backup is added in turn. */
function afterAdding(files: BackupFile[], retention = DEFAULT_RETENTION): BackupFile[] {
  let kept: BackupFile[] = [];
  for (const file of files) {
    kept = sorted([...kept, file]);
    const expired = expiredBackups(lineageOf(kept, file), file, retention);
    kept = kept.filter((it) => !expired.includes(it));
  }
  return kept;
}

const FORTY_DAYS = range(0, 960).map((hour) => backupAt(hour, hour));
const KEPT_HOURS = [...range(10 * 24 + 23, 912, 24), ...range(912, 960)];

Deno.test("expiredBackups() keeps the newest 48, and the last of each of 30 days", () => {
  assertEquals(hoursOf(afterAdding(FORTY_DAYS)), KEPT_HOURS);
});

Deno.test("expiredBackups() keeps the hourly backups beside those of many instances at once", () => {
  const burst = range(1, 60).map((at) => backupAt(960 + at / 1_000, 960));
  const kept = afterAdding([...FORTY_DAYS, ...burst], {
    ...DEFAULT_RETENTION,
    intervalMs: HOUR_MS,
  });
  assertEquals(hoursOf(kept).filter((hour) => hour > 912 && hour < 960), range(913, 960));
  assertEquals(hoursOf(kept).filter((hour) => hour > 960).length, 49);
});

Deno.test("expiredBackups() expires one day only, after a year's outage or a jump of the clock", () => {
  const listed = KEPT_HOURS.map((hour) => backupAt(hour, hour));
  const expired = expiredBackups(listed, backupAt(10_000, 960), DEFAULT_RETENTION);
  assertEquals(hoursOf(expired), [10 * 24 + 23, 912]);
});

Deno.test("expiredBackups() spares other clusters, higher revisions and later times", () => {
  const listed = [backupAt(1, 5), backupAt(2, 5, 8n), backupAt(3, 6), backupAt(9, 5)];
  assertEquals(hoursOf(expiredBackups(listed, backupAt(5, 5), { newest: 1, days: 0 })), [1]);
});

Deno.test("expiredBackups() keeps the last backup before an empty restart, whose revision is passed", () => {
  const files = range(0, 200).map((hour) =>
    hour === 6 ? restartAt(hour, 1) : backupAt(hour, hour < 6 ? 100 + hour : hour * 10 - 59)
  );
  assertEquals(hoursOf(afterAdding(files)).slice(0, 4), [5, 6, 23, 47]);
});

Deno.test("expiredBackups() leaves a successor of every backup, with stale listings and wrong clocks", () => {
  const prng = new SeededPrng(1);
  const upTo = (count: number) => Math.floor(prng.next() * count);
  for (let round = 0; round < 200; round++) {
    const all = sorted(range(0, 12).map(() => backupAt(upTo(60), upTo(6), BigInt(upTo(2)))));
    const deleted = new Set(
      all.flatMap((added) =>
        expiredBackups(all.filter(() => upTo(4) > 0), added, { newest: 1, days: upTo(2) })
      ),
    );
    for (const { clusterId, revision, timeMs } of deleted) {
      assert(
        all.some((it) =>
          !deleted.has(it) && it.clusterId === clusterId && it.revision >= revision &&
          it.timeMs > timeMs
        ),
      );
    }
  }
});

Deno.test("backupsAmong() reads the names of every release, and no others", () => {
  const names = [
    "kvorum-20270105T120000001Z-ab-r10-restarted-0123abcd.snapshot.age",
    "kvorum-20270105T120000000Z-ab-r9.snapshot",
    "kvorum-20271305T120000000Z-ab-r9.snapshot",
    "kvorum-20270105T120000000Z-ab-r9.snapshot.bak",
    "kvorum-20270105T120000000Z.unverified",
  ];
  const timeMs = Date.UTC(2027, 0, 5, 12);
  assertEquals(backupsAmong(names), [
    {
      name: names[1],
      timeMs,
      clusterId: 0xabn,
      revision: 9,
      origin: null,
      followsRestart: false,
      isEncrypted: false,
    },
    {
      name: names[0],
      timeMs: timeMs + 1,
      clusterId: 0xabn,
      revision: 10,
      origin: null,
      followsRestart: true,
      isEncrypted: true,
    },
  ]);
});

Deno.test("chooseBackup() takes the newest backup only if no other can be meant", () => {
  assertEquals(choose(), null);
  assertEquals(choose(backupAt(1, 5), backupAt(2, 9), backupAt(3, 9)), backupAt(3, 9));
  const [full, emptied] = [backupAt(2, 9), backupAt(4, 2)];
  assertEquals(listedBy(backupAt(1, 5), full, backupAt(3, 1), emptied), [full.name, emptied.name]);
  const overtaking = backupAt(5, 31);
  assertEquals(listedBy(full, restartAt(2.001, 8), overtaking), [full.name, overtaking.name]);
  // Two members backed up at the same time, and the clock of one was an hour ahead.
  assertEquals(choose(full, backupAt(3, 8), overtaking), overtaking);
});

Deno.test("chooseBackup() asks if a later cluster was restored, perhaps from another backup", () => {
  const hour = Date.UTC(2027, 0, 1) / HOUR_MS;
  const old = backupAt(hour, 9);
  const restored = backupAt(hour + 2, 9 + countToSkip(9, (hour + 1) * HOUR_MS), 8n);
  const { message } = assertThrows(() => chooseBackup([old, restored], Infinity, String));
  for (const part of ["2 clusters", old.name, restored.name]) assertStringIncludes(message, part);
});

Deno.test("chooseBackup() takes the highest revision of backups that began together", () => {
  const together = [12, 14, 11, 13].map((it, ms) => named(backupAt(2 + ms / HOUR_MS, it), "1"));
  assertEquals(choose(...together), together[1]);
  const restarted = named(restartAt(2.001, 3), "1");
  assertEquals(listedBy(...together, restarted), [together[1].name, restarted.name]);
});

Deno.test("backupsAmong() reads a name's lineage and writer", () => {
  const file = named(restartAt(1, 9), "a1", "manual");
  assertEquals(
    file.name,
    "kvorum-19700101T010000000Z-7-r9-haaaaaaaa11111111-manual-restarted.snapshot",
  );
  assertEquals(backupsAmong([file.name]), [file]);
});

Deno.test("chooseBackup() asks after an empty restart, although the revision has passed the old one", () => {
  const [old, emptied] = [named(backupAt(2, 9), "123"), named(backupAt(3, 50), "456")];
  assertEquals(listedBy(named(backupAt(1, 5), "123"), old, emptied), [old.name, emptied.name]);
  // A name of level 6 joins only the history that follows it.
  assertEquals(listedBy(backupAt(1, 5), old, emptied), [old.name, emptied.name]);
  assertEquals(choose(backupAt(1, 5), old), old);
});

Deno.test("chooseBackup() asks if only a cron job's backup follows those of level 6", () => {
  const [old, next] = [backupAt(1, 21), named(backupAt(2, 41), "1", "manual")];
  assertEquals(listedBy(old, next), [old.name, next.name]);
});

Deno.test("chooseBackup() follows a history through the replacement of every member", () => {
  const files = ["123", "1234", "1345", "1456"].map((it, hour) => named(backupAt(hour, hour), it));
  assertEquals(choose(...files), files[3]);
  assertEquals(choose(files[0], files[3]), files[3]);
});

Deno.test("chooseBackup() asks if a revision falls within one history", () => {
  const [full, older] = [named(backupAt(1, 9), "1"), named(restartAt(2, 3), "1")];
  const overtaking = named(backupAt(3, 30), "1");
  assertEquals(listedBy(full, older, overtaking), [full.name, overtaking.name]);
});

Deno.test("chooseBackup() asks if a backup is dated in the future", () => {
  const [present, future] = [backupAt(999, 5), backupAt(9_000, 5)];
  assertEquals(listedBy(backupAt(998, 5), present, future), [present.name, future.name]);
  assertEquals(listedBy(future), [future.name]);
  // Synchronized clocks differ a little.
  assertEquals(choose(present, backupAt(1_000.001, 5)), backupAt(1_000.001, 5));
});

Deno.test("expiredBackups() deletes only the backups of its own writer", () => {
  const listed = [
    backupAt(1, 1),
    named(backupAt(2, 2), "1", "manual"),
    named(backupAt(3, 3), "1", "automatic"),
  ];
  const expiredBy = (added) => hoursOf(expiredBackups(listed, added, { newest: 1, days: 0 }));
  assertEquals(expiredBy(named(backupAt(4, 4), "1", "automatic")), [3]);
  assertEquals(expiredBy(named(backupAt(4, 4), "1", "manual")), [1, 2]);
  assertEquals(expiredBy(backupAt(4, 4)), [1]);
});

Deno.test("retention never deletes a backup of another history", () => {
  const files = range(0, 9).map((hour) => named(backupAt(hour, hour), hour < 3 ? "12" : "34"));
  assertEquals(hoursOf(afterAdding(files, { newest: 2, days: 0 })), [1, 2, 7, 8]);
});

Deno.test("retention keeps the last backup before a restart that another writer has recorded", () => {
  const files = [
    named(backupAt(1, 100), "1"),
    named(restartAt(2, 5), "1", "manual"),
    ...range(3, 7).map((hour) => named(backupAt(hour, 100 * hour), "1")),
  ];
  assertEquals(hoursOf(afterAdding(files, { newest: 1, days: 30 })), [1, 2, 6]);
});
