import { assertEquals } from "@std/assert";
import { Turns } from "../../../src/integrations/stores/writes/turns.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("Turns leaves other users a longer gap after a slow attempt, up to a limit", () => {
  const gaps = [100, 500, 12_000].map((tookMs) => {
    const turns = new Turns(new ManualClock());
    turns.record("a", { previous: 1, revision: 2, hadConflict: true, tookMs });
    return turns.waitMs("a");
  });
  assertEquals(gaps, [750, 1_500, 2_000]);
});
