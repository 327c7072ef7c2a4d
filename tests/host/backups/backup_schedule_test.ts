import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import fs from "node:fs";
import { historyOf } from "../../../src/api/services/history.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { backupFile, backupsAmong } from "../../../src/host/backups/backup_file.ts";
import { BackupSchedule } from "../../../src/host/backups/backup_schedule.ts";
import { storagesOf } from "../../../src/host/backups/lineages.ts";
import { DirectoryDestination } from "../../../src/server/serve/backups/directory_destination.ts";
import { LocalMember } from "../../support/local_member.ts";
import { TurningClock } from "../../support/manual_clock.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { backupAt, HOUR_MS } from "./snapshots.ts";

/** A member at hour 100, with an hourly schedule that has yet to start. */
function scheduled(dir = tempDirectory()) {
  const clock = new TurningClock();
  clock.advance(100 * HOUR_MS);
  const resources = new AsyncDisposableStack();
  const backend = resources.use(new LocalMember(clock));
  const failures: string[] = [];
  const settings = {
    location: dir,
    intervalMs: HOUR_MS,
    encrypt: null,
    openCount: 0,
    isOpen: false,
    encryption: () => Promise.resolve(settings.encrypt),
    open() {
      settings.openCount++;
      settings.isOpen = true;
      const close = () => settings.isOpen = false;
      return Object.assign(new DirectoryDestination(dir), { [Symbol.dispose]: close });
    },
  };
  const schedule = resources.use(
    new BackupSchedule(settings, { backend, onFailure: (cause) => void failures.push(cause) }),
  );
  const idleTimers = clock.timers;
  const asleep = () => until(() => !settings.isOpen && clock.timers > idleTimers, 1);
  const files = () => backupsAmong(fs.readdirSync(dir));
  return Object.assign(resources, {
    dir,
    clock,
    backend,
    schedule,
    settings,
    monitor: schedule.monitor,
    failures,
    files,
    place: (hour: number, clusterId = backend.clusterId, revision = 1) =>
      fs.writeFileSync(`${dir}/${backupAt(hour, revision, clusterId).name}`, ""),
    /** Places a backup as another member's schedule would name it. */
    placeAutomatic(hour: number): void {
      const origin = { storages: storagesOf(historyOf(backend)), writer: "automatic" };
      const { name } = backupFile({ ...backupAt(hour, 1, backend.clusterId), origin });
      fs.writeFileSync(`${dir}/${name}`, "");
    },
    restarts: () => files().map((file) => file.followsRestart),
    count: () => files().length,
    start(encrypt = null): void {
      settings.encrypt = encrypt;
      schedule.start(Promise.resolve(true));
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
  member.placeAutomatic(99.5);
  member.place(100, member.backend.clusterId + 1n);
  member.start();
  await member.asleep();
  assertEquals(member.monitor.status(), { exists: true, ageMs: HOUR_MS / 2, error: "", notes: [] });
  await member.pass(0.49);
  assertEquals(member.count(), 2);
  await member.pass(0.11);
  assertEquals([member.count(), member.monitor.ageMs], [3, 0]);
  // Another member comes first.
  member.placeAutomatic(101.6);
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
  assertEquals(member.failures, ["a file exists where a directory is needed"]);
  fs.rmSync(dir);
  await member.pass(10 / 3_600);
  assertEquals([member.count(), member.monitor.problems()], [1, []]);
});

Deno.test("BackupSchedule takes no backup that a quorum has not confirmed", async () => {
  await using member = scheduled();
  // The quorum is lost after the check of whether a backup is due.
  let count = 0;
  member.backend.linearize = () =>
    ++count === 1 ? Promise.resolve() : Promise.reject(new MemberError("no leader", "no leader"));
  member.start();
  await member.asleep();
  assertEquals([member.count(), member.monitor.error], [0, "no leader"]);
});

Deno.test("BackupSchedule releases the snapshot of a stalled backup, which then never counts", async () => {
  await using member = scheduled();
  const { freezer } = member.backend;
  const begin = freezer.beginBackup.bind(freezer);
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

Deno.test("BackupSchedule reports within two minutes that its destination is gone", async () => {
  await using member = scheduled();
  member.start();
  await member.asleep();
  fs.rmSync(member.dir, { recursive: true });
  await member.pass(2 / 60);
  assertEquals(member.monitor.error, "no such file or directory");
  await member.pass(10 / 3_600);
  assertEquals(
    [member.count(), member.failures.at(-1)],
    [1, "the destination no longer has this store's backups"],
  );
});

Deno.test("BackupSchedule reports a destination that hangs", async () => {
  await using member = scheduled();
  const [listing, resumed] = [Promise.withResolvers(), Promise.withResolvers()];
  const { open } = member.settings;
  const list = () => (listing.resolve(), resumed.promise);
  member.settings.open = () => Object.assign(open(), { list });
  member.start();
  await listing.promise;
  member.clock.advance(120_000);
  assertEquals(member.monitor.error, "the destination has not responded for 120 s");
  resumed.resolve([]);
  await member.asleep();
});

Deno.test("BackupSchedule names its history, and spares the older names", async () => {
  await using member = scheduled();
  for (let hour = 0; hour < 60; hour++) member.place(99 + hour / 100);
  member.start();
  await member.asleep();
  const writers = member.files().map(({ origin }) => origin?.writer);
  assertEquals(writers, [...Array(60).fill(undefined), "automatic"]);
});

Deno.test("BackupSchedule backs up at once beside another history of its cluster ID, and only once", async () => {
  await using old = scheduled();
  await using emptied = scheduled(old.dir);
  for (const member of [old, emptied]) {
    member.start();
    await member.asleep();
  }
  for (const member of [old, emptied]) await member.pass(0.5);
  const lineages = old.files().map(({ origin }) => origin.storages[0]);
  assertEquals([lineages.length, new Set(lineages).size], [2, 2]);
});

Deno.test("BackupSchedule links a new member's storage to the history at once", async () => {
  await using member = scheduled();
  member.start();
  await member.asleep();
  const { members } = member.backend.machine;
  const [own] = members.list();
  const list = [own, { ...own, id: 2n, instanceId: Uint8Array.of(1) }];
  members.list = () => list;
  await member.pass(2 / 60);
  await member.pass(2 / 60);
  const [first, second, ...others] = member.files().map(({ origin }) => origin.storages);
  assertEquals([second[0], second.length, others], [first[0], 2, []]);
});

Deno.test("backUpIfDue() takes a backup for an hourly trigger that comes a little early", async () => {
  await using member = scheduled();
  const { schedule, clock, settings } = member;
  const [first, shared] = await Promise.all([schedule.backUpIfDue(), schedule.backUpIfDue()]);
  assertEquals([first.name, shared.name], [member.files()[0].name, first.name]);
  clock.advance(60_000);
  assertEquals([await schedule.backUpIfDue(), settings.openCount], [null, 1]);
  clock.advance(HOUR_MS / 2);
  assertEquals([await schedule.backUpIfDue(), settings.openCount], [null, 2]);
  clock.advance(HOUR_MS / 2 - 65_000);
  assertEquals((await schedule.backUpIfDue()).time, new Date(101 * HOUR_MS - 5_000));
});

Deno.test("backUpIfDue() waits for the backup in progress, and rejects after a failure", async () => {
  await using member = scheduled();
  member.start();
  assertEquals((await member.schedule.backUpIfDue()).name, member.files()[0].name);
  assertEquals(member.count(), 1);
  member.clock.sleep(HOUR_MS);
  member.backend.linearize = () => Promise.reject(new MemberError("no leader", "no leader"));
  const error = await assertRejects(() => member.schedule.backUpIfDue(), Error, ": no leader");
  assertEquals([error.code, member.failures], ["UNAVAILABLE", ["no leader"]]);
});
