import { assert, assertEquals } from "@std/assert";
import { shareOf } from "../../../../src/client/recipes/partitions/assignment.ts";

Deno.test("shareOf() is even, and a join or departure changes shares in one direction", () => {
  for (const count of [1, 2, 7, 16, 256]) {
    const sharesOf = (length) => Array.from({ length }, (_, rank) => shareOf(count, length, rank));
    for (let workers = 1; workers <= 20; workers++) {
      const [before, after] = [sharesOf(workers), sharesOf(workers + 1)];
      assertEquals(before.reduce((sum, share) => sum + share), count);
      assert(Math.max(...before) - Math.min(...before) <= 1);
      for (let leaver = 0; leaver <= workers; leaver++) {
        assert(after.toSpliced(leaver, 1).every((share, rank) => share <= before[rank]));
      }
    }
  }
});
