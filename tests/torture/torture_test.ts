import { assert, assertEquals } from "@std/assert";
import { CuttableDisk } from "../e2e/cuttable_disk.ts";
import { SERVER_RUNTIME } from "../support/server_runtime.ts";
import { sized } from "../support/size.ts";
import { corrupt } from "./corruption.ts";
import { torture } from "./torture.ts";

const ROUNDS = sized(5, 20);
const POWER_LOSSES = 4;

for (const storage of SERVER_RUNTIME === "deno" ? ["deno-kv", "file"] : ["file"]) {
  Deno.test(`kvorum serve --storage ${storage} loses nothing in ${ROUNDS} kills under load`, async () => {
    const { lost } = await torture(storage, ROUNDS, 1);
    assertEquals(lost, []);
  });

  Deno.test(`${storage} storage has every acknowledged write or refuses, whichever file is corrupted`, async () => {
    const { intact, refused } = await corrupt(storage, 1);
    assert(intact > 0 && refused >= 6, `${intact} intact, ${refused} refused`);
  });

  Deno.test({
    name:
      `kvorum serve --storage ${storage} loses nothing in ${POWER_LOSSES} power losses under load`,
    ignore: !CuttableDisk.isPossible,
    async fn() {
      await using disk = await CuttableDisk.make();
      const { lost } = await torture(storage, POWER_LOSSES, 2, undefined, disk);
      assertEquals(lost, []);
    },
  });
}
