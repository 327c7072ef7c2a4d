import { sized } from "../support/size.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { PARTITION_OWNERS } from "./partition_simulation.ts";

Deno.test("partitions keep one owner and their checkpoints, and even out after faults", async () => {
  await assertPasses(PARTITION_OWNERS, suiteSeeds(sized(2, 20)));
});
