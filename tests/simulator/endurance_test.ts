import { sized } from "../support/size.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { ENDURANCE } from "./endurance/simulation.ts";

Deno.test("A majority serves crowds, bursts and slow links beside a lasting fault", async () => {
  await assertPasses(ENDURANCE, suiteSeeds(sized(7, 21)));
});
