import { assertEquals, assertThrows } from "@std/assert";
import { CommandError } from "../../../src/base/command_error.ts";
import { parseFlags } from "../../../src/server/flags/flags.ts";
import { parseStorage, STORAGE_FLAGS } from "../../../src/server/flags/storage_flags.ts";

const parse = (...args: string[]) =>
  parseStorage(parseFlags(STORAGE_FLAGS, args), "n", false).maintenance;
const HOUR_MS = 3_600_000;

Deno.test("parseStorage() has etcd's defaults", () => {
  assertEquals(parse(), {
    quotaBytes: 0,
    compaction: null,
    compactsNearQuota: true,
    hashCheckIntervalMs: 0,
    compactionCheckIntervalMs: 0,
  });
});

Deno.test("parseStorage() keeps all history for an explicit retention of 0", () => {
  assertEquals(parse("--auto-compaction-retention=0").compactsNearQuota, false);
});

Deno.test("parseStorage() accepts hours, durations and revision counts as etcd does", () => {
  const policy = (...args: string[]) => parse(...args).compaction;
  const retention = "--auto-compaction-retention";
  assertEquals(policy(retention, "2"), { mode: "periodic", retentionMs: 2 * HOUR_MS });
  assertEquals(policy(retention, " 2 \r"), policy(retention, "2"));
  assertEquals(policy(retention, "10m "), policy(retention, "10m"));
  assertEquals(policy("--auto-compaction-mode=revision", retention, "5 "), {
    mode: "revision",
    retainedRevisions: 5,
  });
  assertEquals(parse(retention, " "), parse());
  assertEquals(policy(retention, "10m"), { mode: "periodic", retentionMs: 600_000 });
  const byRevision = ["--auto-compaction-mode", "revision"];
  assertEquals(policy(...byRevision, retention, "1000"), {
    mode: "revision",
    retainedRevisions: 1_000,
  });
  assertEquals(policy(...byRevision, retention, "0"), null);
  assertEquals(parse("--quota-backend-bytes", "-1").quotaBytes, -1);
  assertEquals(parse("--corrupt-check-time", "1m").hashCheckIntervalMs, 60_000);
});

Deno.test("parseStorage() rejects invalid values and names the flag", () => {
  const cases: [string[], string][] = [
    [["--auto-compaction-mode", "daily"], "must be one of periodic, revision"],
    [["--auto-compaction-retention", "soon"], "hours or a duration"],
    [["--auto-compaction-mode", "revision", "--auto-compaction-retention", "1h"], "of revisions"],
    [["--quota-backend-bytes", "2GB"], "--quota-backend-bytes must be a whole number"],
    [["--corrupt-check-time", "5"], "--corrupt-check-time must be a duration"],
  ];
  for (const [args, message] of cases) {
    assertThrows(() => parse(...args), CommandError, message);
  }
});
