import { assertEquals } from "@std/assert";
import { COLUMNS, type Outcome } from "../../bench/support/faults/cells.ts";
import type { Call } from "../../bench/support/faults/load.ts";

/** A call with the revision 0 has failed. */
function call(
  kind: Call["kind"],
  member: number,
  startMs: number,
  endMs: number,
  revision: number,
) {
  return { kind, member, startMs, endMs, revision, hasFailed: revision === 0 };
}

Deno.test("The cells of `bench faults` start at the fault, and count what never arrived", () => {
  const outcome: Outcome = {
    faultMs: 1_000,
    endMs: 20_000,
    calls: [
      call("small", 2, 0, 500, 0),
      call("small", 1, 900, 3_000, 2),
      call("small", 1, 10_000, 10_100, 3),
      call("small", 0, 10_000, 20_000, 0),
      call("read", 1, 2_000, 2_500, 1),
      call("read", 0, 10_000, 12_000, 0),
    ],
    watchers: [0, 1, 2].flatMap((member) => [
      { member, hasAllUrls: true, arrivalsMs: { 2: member === 0 ? 7_000 : 2_900, 3: 10_200 } },
      { member, hasAllUrls: false, arrivalsMs: member === 0 ? {} : { 2: 3_000, 3: 10_100 } },
    ]),
    lostTtlSeconds: [4, 10, 4],
    elections: 1,
    cpuWaitMs: 1_900,
  };
  const cells = Object.entries(COLUMNS).map(([title, cellOf]) => [title, cellOf(outcome)]);
  assertEquals(Object.fromEntries(cells), {
    "response": "10.0",
    "recovery": "2.0/never",
    "read gap": "1.5/11.0",
    "event": "0.1/4.0",
    "one URL": "0.0/17.0",
    "failed puts": "1 of 3",
    "failed gets": "1 of 2",
    "lost locks": "2+1",
    "elections": "1",
    "CPU wait": "10%",
  });
});
