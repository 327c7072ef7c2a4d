import { sized } from "../support/size.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { PAGES } from "./pages/simulation.ts";

Deno.test("users who edit the same keys lose no update, and see none twice", async () => {
  await assertPasses(PAGES, suiteSeeds(sized(20, 100)));
});
