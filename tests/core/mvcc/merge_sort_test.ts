import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { MergeSort } from "../../../src/core/mvcc/merge_sort.ts";

type Pair = [key: number, place: number];

Deno.test("MergeSort agrees with Array.sort() for any step size", async () => {
  const keys = fc.array(fc.nat(9), { maxLength: 70, size: "max" });
  await fc.assert(fc.property(keys, fc.integer({ min: 1, max: 200 }), (keys, stepUnits) => {
    const pairs = keys.map((key, place): Pair => [key, place]);
    const order = (a: Pair, b: Pair) => a[0] - b[0];
    const sort = new MergeSort(pairs.slice(), order);
    let sorted: Pair[] | null = null;
    let steps = 0;
    while (sorted === null) {
      const budget = { units: stepUnits };
      sorted = sort.step(budget);
      assert(budget.units >= 0 && (sorted !== null || budget.units === 0));
      steps++;
    }
    assertEquals(sorted, pairs.toSorted(order));
    assert(keys.length < 2 || steps >= keys.length / stepUnits);
    assert(steps <= 1 + (keys.length * 7) / stepUnits);
  }));
});
