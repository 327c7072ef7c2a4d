import { assert, assertEquals, assertThrows } from "@std/assert";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { type BackupFile, backupsAmong } from "../../../../src/server/serve/backups/backup_file.ts";
import { chooseBackup } from "../../../../src/server/serve/backups/choose_backup.ts";
import {
  DEFAULT_RETENTION,
  expiredBackups,
} from "../../../../src/server/serve/backups/retention.ts";
import { backupAt, HOUR_MS, restartAt } from "./snapshots.ts";

const range = (from: number, before: number, step = 1) =>
  Array.from({ length: Math.ceil((before - from) / step) }, (_, at) => from + at * step);
const hoursOf = (files: BackupFile[]) => files.map(({ timeMs }) => timeMs / HOUR_MS);
const sorted = (files: BackupFile[]) => files.toSorted((a, b) => a.timeMs - b.timeMs);

/** What remains if each backup is added in turn. */
function afterAdding(files: BackupFile[], retention = DEFAULT_RETENTION): BackupFile[] {
  let kept: BackupFile[] = [];
  for (const file of files) {
    kept = sorted([...kept, file]);
    const expired = expiredBackups(kept, file, retention);
    kept = kept.filter((it) => !expired.includes(it));
  }
  return kept;
}

const FORTY_DAYS = range(0, 960).map((hour) => backupAt(hour, hour));
const KEPT_HOURS = [...range(10 * 24 + 23, 912, 24), ...range(912, 960)];

Deno.test("expiredBackups() keeps the newest 48, and the last of each of 30 days", () => {
  assertEquals(hoursOf(afterAdding(FORTY_DAYS)), KEPT_HOURS);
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
      followsRestart: false,
      isEncrypted: false,
    },
    {
      name: names[0],
      timeMs: timeMs + 1,
      clusterId: 0xabn,
      revision: 10,
      followsRestart: true,
      isEncrypted: true,
    },
  ]);
});

Deno.test("chooseBackup() takes the newest backup only if no other can be meant", () => {
  const choose = (...files: BackupFile[]) => chooseBackup(files, (name) => `dir/${name}`);
  assertEquals(choose(), null);
  assertEquals(choose(backupAt(1, 5), backupAt(2, 9), backupAt(3, 9)), backupAt(3, 9));
  const listedBy = (...files: BackupFile[]) =>
    assertThrows(() => choose(...files), Error, "Name one of").message.match(/(?<=dir\/)\S+/g);
  const [full, emptied, restored] = [backupAt(2, 9), backupAt(4, 2), backupAt(5, 99, 8n)];
  assertEquals(listedBy(backupAt(1, 5), full, backupAt(3, 1), emptied), [full.name, emptied.name]);
  assertEquals(listedBy(backupAt(1, 5), full, restored), [full.name, restored.name]);
  const overtaking = backupAt(5, 31);
  assertEquals(listedBy(full, restartAt(2.001, 8), overtaking), [full.name, overtaking.name]);
  // Two members backed up at the same time, and the clock of one was an hour ahead.
  assertEquals(choose(full, backupAt(3, 8), overtaking), overtaking);
});
