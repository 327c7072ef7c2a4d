import { assertEquals } from "@std/assert";
import { ReplacementLimit } from "../../../../src/backend/member/links/replacement_limit.ts";

Deno.test("ReplacementLimit allows a minority of leaders in a row, and each of them again", () => {
  const limit = new ReplacementLimit(1_000);
  limit.onReplaced(1n, 0);
  assertEquals([3, 4, 5].map((voters) => limit.allows(2n, voters, 2_000)), [false, false, true]);
  limit.onReplaced(2n, 2_000);
  assertEquals([1n, 2n, 3n].map((leader) => limit.allows(leader, 5, 4_000)), [true, true, false]);
  assertEquals(limit.allows(3n, 5, 12_000), true);
  limit.onReplaced(3n, 12_000);
  assertEquals(limit.allows(4n, 5, 14_000), true);
});

Deno.test("ReplacementLimit keeps a late successor until it is prompt, for at most five minutes", () => {
  for (const [lateUntilMs, endMs] of [[20_000, 30_000], [400_000, 300_000]]) {
    const limit = new ReplacementLimit(1_000);
    limit.onReplaced(1n, 0);
    for (let nowMs = 5_000; nowMs <= lateUntilMs; nowMs += 5_000) limit.onOverdue(nowMs);
    assertEquals([endMs - 1, endMs].map((nowMs) => limit.allows(2n, 3, nowMs)), [false, true]);
  }
});
