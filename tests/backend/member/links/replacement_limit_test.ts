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

Deno.test("ReplacementLimit keeps a successor that is as slow for five minutes", () => {
  const limit = new ReplacementLimit(1_000);
  limit.onReplaced(1n, 0);
  for (const nowMs of [2_000, 200_000]) limit.onOverdue(2n, 3, nowMs);
  assertEquals([2n, 3n].map((leader) => limit.allows(leader, 3, 301_000)), [false, true]);
  assertEquals(limit.allows(2n, 3, 302_000), true);
});
