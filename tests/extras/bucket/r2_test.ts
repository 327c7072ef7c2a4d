import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { wranglerDev } from "../../integrations/cloudflare/wrangler.ts";
import { bundleForAll, runtimesIgnored } from "../../runtimes/runtimes.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("a store in R2, in workerd", { ignore: runtimesIgnored }, async (t) => {
  const project = tempDirectory();
  await bundleForAll(
    fileURLToPath(new URL("r2_worker.ts", import.meta.url)),
    `${project}/worker.js`,
  );
  const config = {
    name: "bucket",
    main: "worker.js",
    compatibility_date: "2026-01-01",
    r2_buckets: [{ binding: "BUCKET", bucket_name: "stores" }],
  };
  await Deno.writeTextFile(`${project}/wrangler.json`, JSON.stringify(config));
  await using worker = await wranglerDev(project);
  const call = async (path) => await (await fetch(worker.url + path)).json();

  await t.step("it passes the adapter suite", async () => {
    assertEquals(await call("/suite"), { count: 13, failures: [] });
  });

  await t.step("requests that open it at once write in one order", async () => {
    assertEquals(await call("/"), 2);
    assertEquals((await Promise.all([1, 2, 3, 4].map(() => call("/")))).sort(), [3, 4, 5, 6]);
    assertEquals(await call("/slots"), 1_024);
  });
});
