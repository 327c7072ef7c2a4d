import { assert, assertEquals } from "@std/assert";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { Workerd } from "../workerd.ts";

Deno.test("a Durable Object's storage passes the adapter suite", { ignore }, async (t) => {
  const script = await bundleProgram(new URL("./adapter_worker.ts", import.meta.url));
  await using workerd = await Workerd.start(script, { Suite: "Suite" });
  const titles: string[] = await workerd.run("titles", "Suite/suite");
  assert(titles.length > 0);
  for (const title of titles) {
    await t.step(title, async () => {
      assertEquals(await workerd.run("run", "Suite/suite", title), "passed");
    });
  }
});
