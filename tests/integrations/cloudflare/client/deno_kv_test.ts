import { assertEquals } from "@std/assert";
import { assertLikeDeno, STEPS } from "../../../extras/deno_kv/compare.ts";
import { runtimesIgnored } from "../../../runtimes/runtimes.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { sized } from "../../../support/size.ts";
import { Workerd } from "../workerd.ts";

Deno.test("openKv() in a Worker", { ignore: runtimesIgnored }, async (t) => {
  const script = await bundleProgram(new URL("./deno_kv_worker.js", import.meta.url));
  await using workerd = await Workerd.start(script, { KVORUM: "Store" });
  const run = async (path: string) => {
    const response = await fetch(`${workerd.url}/${path}`);
    assertEquals(response.status, 200, workerd.log);
    return await response.json();
  };

  await t.step("concurrent requests share a database, at one request per operation", async () => {
    await Promise.all(Array.from({ length: 20 }, () => run("count")));
    assertEquals(await run("requests"), 40);
  });

  await t.step("a watch sees a write after a restart", async () => {
    await workerd.restart();
    assertEquals(await Promise.all([run("watch"), run("count")]), ["21", 21]);
  });

  await t.step("a listing shrinks a batch that exceeds the object's limit of 16 MiB", async () => {
    assertEquals(await run("listLarge/260"), Array.from({ length: 260 }, (_, at) => at));
  });

  await t.step("random programs behave like Deno KV", async () => {
    for (let seed = 31; seed <= 30 + sized(2, 10); seed++) {
      await assertLikeDeno(seed, await run(`program/${seed}/${STEPS}`));
    }
  });
});
