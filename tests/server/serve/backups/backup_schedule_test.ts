import { assert, assertEquals, assertMatch } from "@std/assert";
import fs from "node:fs";
import { MemberError } from "../../../../src/backend/errors.ts";
import { backupsAmong } from "../../../../src/server/serve/backups/backup_file.ts";
import { BackupMonitor } from "../../../../src/server/serve/backups/backup_monitor.ts";
import { BackupSchedule } from "../../../../src/server/serve/backups/backup_schedule.ts";
import { LocalMember } from "../../../support/local_member.ts";
import { TurningClock } from "../../../support/manual_clock.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { until } from "../../../support/until.ts";
import { backupAt, HOUR_MS } from "./snapshots.ts";

/** A member at hour 100, with an hourly schedule that has yet to start. */
function scheduled(dir = tempDirectory()) {
  const clock = new TurningClock();
  clock.advance(100 * HOUR_MS);
  const resources = new AsyncDisposableStack();
  const backend = resources.use(new LocalMember(clock));
  const monitor = new BackupMonitor(backend, HOUR_MS);
  const lines: { msg: string; error?: string }[] = [];
  const logger = { log: (_level, _name, msg, fields) => void lines.push({ msg, ...fields }) };
  const idleTimers = clock.timers;
  const asleep = () => until(() => clock.timers > idleTimers && !isBusy);
  let isBusy = false;
  // During a backup, the only timer is the one that detects a stall after ten minutes.
  const after = clock.after.bind(clock);
  clock.after = (delayMs, fn) => {
    isBusy = delayMs === 600_000;
    return after(delayMs, fn);
  };
  return Object.assign(resources, {
    clock,
    backend,
    monitor,
    lines,
    place: (hour: number, clusterId = backend.clusterId, revision = 1) =>
      fs.writeFileSync(`${dir}/${backupAt(hour, revision, clusterId).name}`, ""),
    restarts: () => backupsAmong(fs.readdirSync(dir)).map((file) => file.followsRestart),
    count: () => backupsAmong(fs.readdirSync(dir)).length,
    start(encrypt = null): void {
      const sources = { backend, monitor, logger, opened: Promise.resolve(true) };
      resources.use(
        new BackupSchedule({ destination: dir, intervalMs: HOUR_MS, encrypt }, sources),
      );
    },
    asleep,
    async pass(hours: number): Promise<void> {
      clock.advance(hours * HOUR_MS);
      await asleep();
    },
  });
}

Deno.test("BackupSchedule takes a backup only when this cluster's newest is an interval old", async () => {
  await using member = scheduled();
  member.place(99.5);
  member.place(100, member.backend.clusterId + 1n);
  member.start();
  await member.asleep();
  assertEquals(member.monitor.status(), { exists: true, ageMs: HOUR_MS / 2, error: "" });
  await member.pass(0.49);
  assertEquals(member.count(), 2);
  await member.pass(0.11);
  assertEquals([member.count(), member.monitor.ageMs], [3, 0]);
  // Another member comes first.
  member.place(101.6);
  await member.pass(1.1);
  assertEquals([member.count(), member.monitor.problems()], [4, []]);
});

Deno.test("BackupSchedule takes one backup at once if its cluster has restarted empty", async () => {
  await using member = scheduled();
  member.place(99.9, member.backend.clusterId, 21);
  member.start();
  await member.asleep();
  assertEquals(member.count(), 2);
  await member.pass(0.5);
  assertEquals(member.restarts(), [false, true]);
  await member.pass(0.6);
  assertEquals(member.restarts(), [false, true, false]);
});

Deno.test("BackupSchedule takes one backup per interval beside a file from the future", async () => {
  await using member = scheduled();
  member.place(99.9);
  member.place(500);
  member.start();
  await member.asleep();
  await member.pass(0.99);
  assertEquals([member.count(), member.monitor.ageMs], [3, 0.99 * HOUR_MS]);
  await member.pass(0.11);
  assertEquals(member.count(), 4);
});

Deno.test("BackupSchedule reports an unusable destination at once, and recovers", async () => {
  const dir = `${tempDirectory()}/backups`;
  fs.writeFileSync(dir, "");
  await using member = scheduled(dir);
  member.start();
  await member.asleep();
  assertMatch(
    member.monitor.problems()[0].message,
    /cannot back up, and no backup is known: a file/,
  );
  assertEquals(member.lines.map(({ msg }) => msg), ["backup failed and will be retried"]);
  fs.rmSync(dir);
  await member.pass(10 / 3_600);
  assertEquals([member.count(), member.monitor.problems()], [1, []]);
});

Deno.test("BackupSchedule takes no backup that a quorum has not confirmed", async () => {
  await using member = scheduled();
  member.backend.linearize = () => Promise.reject(new MemberError("no leader", "no leader"));
  member.start();
  await member.asleep();
  assertEquals([member.count(), member.monitor.error], [0, "no leader"]);
});

Deno.test("BackupSchedule releases the snapshot of a stalled backup, which then never counts", async () => {
  await using member = scheduled();
  const { freezer } = member.backend;
  const begin = freezer.beginBackup;
  let isReleased = false;
  freezer.beginBackup = (origin) => ({ ...begin(origin), release: () => isReleased = true });
  const [stalled, resumed] = [Promise.withResolvers(), Promise.withResolvers()];
  member.start(async function* (content) {
    stalled.resolve();
    await resumed.promise;
    yield* content;
  });
  await stalled.promise;
  member.clock.advance(600_000);
  await until(() => isReleased);
  assertMatch(member.monitor.error, /taken no data for 600 s/);
  resumed.resolve();
  await member.asleep();
  assertEquals(member.count(), 0);
});

Deno.test("BackupMonitor reports an overdue backup, and shows users no path or URL", async () => {
  await using member = scheduled();
  const { monitor, clock } = member;
  clock.advance(2 * HOUR_MS);
  assertEquals(monitor.problems(), []);
  clock.advance(1);
  assertEquals(monitor.problems()[0].message, "A backup is overdue: no backup is known");
  monitor.newestMs = 99 * HOUR_MS;
  assertEquals(monitor.problems()[0].message, "A backup is overdue: the newest backup is 3 h old");
  monitor.error = "https://s3.internal: cannot open '/mnt/internal/x'";
  assertEquals(monitor.status().error, "… cannot open '…'");
  assert(!monitor.problems()[0].message.includes("internal"));
});
