import { assertPasses, suiteSeeds } from "../../sweep/simulator.ts";
import { RESTORE } from "./simulation/restore_simulation.ts";

Deno.test("a lock has one holder and rising tokens across restores and revocations", () =>
  assertPasses(RESTORE, suiteSeeds(4)));
