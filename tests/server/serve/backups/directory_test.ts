import { assert, assertEquals, assertRejects } from "@std/assert";
import fs from "node:fs";
import { concatBytes, equalBytes } from "../../../../src/base/bytes.ts";
import { SizeHistory } from "../../../../src/host/backups/store_size.ts";
import { DirectoryDestination } from "../../../../src/server/serve/backups/directory_destination.ts";
import { checkDirectoryPath } from "../../../../src/server/serve/backups/directory_path.ts";
import { reservedBytes } from "../../../../src/server/serve/backups/disk_room.ts";
import { openDestination } from "../../../../src/server/serve/backups/open_destination.ts";
import { spool } from "../../../../src/server/serve/backups/spool.ts";
import { add, HOUR_MS } from "../../../host/backups/snapshots.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const NEVER = new AbortController().signal;
const [MB, GIB] = [1_000_000, 2 ** 30];
const SMALL = { presentBytes: 1, peakBytes: 1, growthBytes: 0 };
/** No disk has room beside this store. */
const HUGE = { ...SMALL, peakBytes: 2 ** 60 };

Deno.test("openDestination() takes no other URL for a directory", async () => {
  for (const url of ["gs://bucket/prod", "s3:/bucket", "S3://bucket", ""]) {
    await assertRejects(() => openDestination(url, NEVER), Error, "a directory or an s3:// URL");
  }
});

Deno.test("a destination that only resembles a directory takes no backup, but can be listed", async () => {
  const dir = tempDirectory();
  const { file } = await add(new DirectoryDestination(dir));
  for (
    const [given, cause] of [
      ['"s3://bucket/prod"', "has quotes"],
      ["'/var/backups'", "has quotes"],
      [" s3://bucket/prod", "white space"],
      ["/var/backups\r", "white space"],
      ["~/backups", "tilde"],
      ["undefined/kvorum", "unset variable"],
      ["${HOME}/backups", "variable"],
      ["%APPDATA%\\backups", "variable"],
      ["ann@host:/backups", "another machine"],
      ["remote:backups", "another machine"],
      ["BACKUP=s3://bucket", "resembles a URL"],
    ]
  ) {
    const destination = new DirectoryDestination(dir, { given });
    await assertRejects(() => destination.checkWritable(), Error, cause);
    assertEquals(await destination.list(), [file]);
  }
  for (
    const path of ["backups", "./a:b", "/mnt/12:00", "C:\\backups", "\\\\nas\\b$", "my backups"]
  ) {
    checkDirectoryPath(path);
  }
});

Deno.test("a directory on the data's disk says so, and a full one deletes nothing", async () => {
  const dir = tempDirectory();
  const open = (dataPath, size) =>
    new DirectoryDestination(dir, { store: { dataPath, size: () => size } });
  assertEquals(await open(tempDirectory(), SMALL).checkWritable(), { sharesDataDisk: true });
  for (const dataPath of [null, undefined, `${dir}/deleted`]) {
    assertEquals(await open(dataPath, SMALL).checkWritable(), { sharesDataDisk: false });
  }
  const { file } = await add(open(null, HUGE));
  // A host that does not know its disk assumes the worst.
  for (const dataPath of [tempDirectory(), undefined]) {
    await assertRejects(() => add(open(dataPath, HUGE)), Error, " TB more room: ");
  }
  assertEquals(fs.readdirSync(dir), [file.name]);
});

Deno.test("reservedBytes() follows the store's size and growth, and not its quota", () => {
  const clock = new ManualClock();
  const machine = { bytesTotal: MB };
  const whenFull = { spaceUse: () => ({ limitBytes: 2 * GIB }) };
  const sizes = new SizeHistory({ clock, machine, whenFull }, HOUR_MS);
  const disk = { freeBytes: 3 * GIB, totalBytes: 100 * GIB };
  const reservedAfter = (hours: number, bytesTotal: number, backupBytes = 10 * GIB) => {
    for (let hour = 0; hour < hours; hour++) {
      clock.advance(HOUR_MS);
      machine.bytesTotal = bytesTotal;
      sizes.measure();
    }
    return (reservedBytes(disk, sizes.measure(), backupBytes) - GIB) / MB;
  };
  assertEquals(reservedAfter(1, MB), 100 + 2);
  assertEquals(reservedAfter(1, 11 * MB), 100 + 22 + 3 * 40);
  assertEquals(reservedAfter(0, 11 * MB, 12 * MB), 100 + 22 + 3 * 12);
  // A compaction does not free the room at once.
  assertEquals(reservedAfter(1, MB), 100 + 22 + 3 * 40);
  assertEquals(reservedAfter(24, MB), 100 + 2);
  assertEquals(reservedAfter(1, GIB), 100 + 5 * GIB / MB);
  assertEquals(reservedBytes(disk, null, 0), GIB);
});

Deno.test("spool() reads ahead as far as the room lasts, and leaves no file", async () => {
  const dir = tempDirectory();
  const chunks = Array.from({ length: 13 }, (_, at) => new Uint8Array(1_048_576).fill(at));
  for (const [blocksWithRoom, readAhead] of [[9, 13], [1, 8], [0, 4]]) {
    let [readCount, checks] = [0, 0];
    const content = async function* () {
      for (const chunk of chunks) yield (readCount++, chunk);
    };
    await using spooled = await spool(
      { path: dir, spoolPath: `${dir}/spool` },
      content(),
      () => checks++ < blocksWithRoom ? SMALL : HUGE,
    );
    assertEquals([readCount, fs.readdirSync(dir)], [readAhead, []]);
    assert(equalBytes(concatBytes(await Array.fromAsync(spooled)), concatBytes(chunks)));
  }
});
