import { assert, assertEquals } from "@std/assert";
import { connect, snapshot } from "../../../../src/client/mod.ts";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { sleep } from "../../../support/sleep.ts";
import { KEEPS_CONNECTION, Workerd } from "../workerd.ts";

Deno.test(
  "an object stays in memory while the reader of its backup pauses",
  { ignore },
  async () => {
    const script = await bundleProgram(new URL("./paged_worker.ts", import.meta.url));
    await using workerd = await Workerd.start(script, { Store: "Store" });
    const contents = JSON.stringify({ from: 0, to: 2_000, valueBytes: 10_000 });
    assertEquals(await workerd.run("fill", "Store/a", contents), null);
    await using client = connect(workerd.urlOf("Store/a"), {
      ...KEEPS_CONNECTION,
      deadlineMs: 120_000,
    });
    let [byteCount, hasPaused] = [0, false];
    for await (const { length } of snapshot(client)) {
      byteCount += length;
      if (hasPaused || byteCount < 1_000_000) continue;
      hasPaused = true;
      // The runtime hibernates an object after 10 s without a message.
      await sleep(14_000);
    }
    assert(byteCount > 20_000_000, `${byteCount}`);
  },
);
