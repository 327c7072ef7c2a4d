import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import config from "../../deno.json" with { type: "json" };
import { runDeno } from "../../tools/run_deno.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

Deno.test("The client loads by its path, without an import map", async () => {
  const program = 'console.log(typeof (await import("./mod.ts")).schedule)';
  const { stdout, output } = await runDeno(ROOT, ["eval", "--no-config", "--no-lock", program]);
  assertEquals(stdout, "function\n", output);
});

Deno.test("The client imports the versions that the npm package depends on", () => {
  const importers = { croner: "extras/schedules/cron.ts", "js-base64": "proto/base64.ts" };
  for (const [name, file] of Object.entries(importers)) {
    const source = Deno.readTextFileSync(`${ROOT}/src/${file}`);
    assert(source.includes(`"${config.imports[name]}"`), name);
  }
});

Deno.test("The client type-checks under Deno's default compiler options", async () => {
  const { ok, output } = await runDeno(ROOT, ["check", "--no-config", "--no-lock", "mod.ts"]);
  assert(ok, output);
});
