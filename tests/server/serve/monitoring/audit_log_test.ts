import { sleep } from "../../../support/sleep.ts";
import { assert, assertEquals, assertThrows } from "@std/assert";
import { AuditLog } from "../../../../src/server/serve/monitoring/audit_log.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { IS_WINDOWS } from "../../../support/system.ts";

Deno.test("AuditLog rotates, keeps at most filesMax old files, and appends after a restart", async () => {
  const dir = tempDirectory();
  const path = `${dir}/audit`;
  const settings = { path, bytesMax: 10, filesMax: 2 };
  for (const line of ["one\n", "two\n", "three\n", "four\n", "five\n", "six\n"]) {
    await using log = new AuditLog(settings, () => {});
    log.write(line);
  }
  const read = (suffix: string) => Deno.readTextFileSync(path + suffix);
  assertEquals([read(""), read(".1"), read(".2")], ["six\n", "four\nfive\n", "three\n"]);
  assertEquals([...Deno.readDirSync(dir)].length, 3);
  if (!IS_WINDOWS) assertEquals(Deno.statSync(path).mode! & 0o777, 0o600);
});

Deno.test({
  name: "AuditLog drops records while the disk is full, and reports the count afterwards",
  ignore: Deno.build.os !== "linux",
  async fn() {
    const dir = tempDirectory();
    const path = `${dir}/audit`;
    // Every write to /dev/full fails with ENOSPC.
    Deno.symlinkSync("/dev/full", path);
    const reports: [string | null, number][] = [];
    const log = new AuditLog(
      { path, bytesMax: 1_000, filesMax: 0 },
      (...report) => reports.push(report),
    );
    log.write("lost\n");
    log.write("lost\n");
    while (reports.length === 0) await sleep(5);
    Deno.removeSync(path);
    log.write("kept\n");
    await log[Symbol.asyncDispose]();
    assertEquals(reports, [["no space left on device", 2], [null, 2]]);
    const [empty, lost, kept] = Deno.readTextFileSync(path).split("\n");
    assertEquals([empty, JSON.parse(lost).lostCount, kept], ["", 2, "kept"]);
  },
});

for (const filesMax of [0, 1]) {
  Deno.test(`AuditLog recreates a deleted file, with filesMax ${filesMax}`, async () => {
    const path = `${tempDirectory()}/audit`;
    const reports: unknown[] = [];
    await using log = new AuditLog(
      { path, bytesMax: 10, filesMax },
      (...report) => reports.push(report),
    );
    log.write("a full file\n");
    while (Deno.statSync(path).size === 0) await sleep(5);
    Deno.removeSync(path);
    log.write("the next\n");
    await log[Symbol.asyncDispose]();
    assertEquals([Deno.readTextFileSync(path), reports], ["the next\n", []]);
  });
}

Deno.test("AuditLog fails at startup if its file is not writable", () => {
  const settings = { path: "/nowhere/audit", bytesMax: 1, filesMax: 1 };
  const error = assertThrows(() => new AuditLog(settings, () => {}), Error);
  assert(error.message.startsWith("Cannot write --audit-log-path /nowhere/audit"), error.message);
});
