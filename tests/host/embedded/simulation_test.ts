import { scaled } from "../../support/soak.ts";
import { assertPasses, suiteSeeds } from "../../sweep/simulator.ts";
import { PEERS } from "./simulation/peers_simulation.ts";
import { EMBEDDED } from "./simulation/simulation.ts";

Deno.test("an embedded cluster keeps every write while members join, move and lose disks", async () => {
  await assertPasses(EMBEDDED, suiteSeeds(scaled(10, 30)));
});

Deno.test("programs with the option peers keep one cluster and every write", async () => {
  await assertPasses(PEERS, suiteSeeds(scaled(18, 36)));
});
