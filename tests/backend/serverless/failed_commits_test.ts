/** A database that serves reads while its commits fail. */
import { assertEquals, assertLess, assertRejects } from "@std/assert";
import { DatabaseUnavailableError } from "../../../src/backend/serverless/errors.ts";
import { Deployment } from "./deployment.ts";

const FAULTS = {
  fail: () => Promise.reject(new Error("the call timed out")),
  hang: () => new Promise(() => {}),
};

for (const [fault, append] of Object.entries(FAULTS)) {
  Deno.test(`while commits ${fault}, only a read that can see a due lease fails`, () =>
    new Deployment().run(async (it) => {
      const running = await it.start();
      await running.put("config", "1");
      await running.putFor("code", 5);
      it.database.append = append;
      await it.sleep(6_000);
      for (const instance of [running, await it.start()]) {
        assertEquals(await instance.get("config"), "1");
        await assertRejects(() => instance.get("code"), DatabaseUnavailableError);
        for (let i = 0; i < 100; i++) {
          const startMs = it.world.nowMs;
          assertEquals(await instance.get("config"), "1");
          assertLess(it.world.nowMs - startMs, 50);
          await it.sleep(i % 5 * 600);
        }
      }
      delete it.database.append;
      await it.sleep(35_000);
      assertEquals(await running.get("code"), null);
    }));
}
