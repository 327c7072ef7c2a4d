/** The packed package under Cloudflare's Vitest plugin, as the testing guide uses it. */
import { assert, assertMatch } from "@std/assert";
import { dirname } from "node:path";
import { npmPackage } from "../../../runtimes/npm_program.ts";
import { node, runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { installedPackage } from "../../../support/bundle_program.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { blocksOf } from "../guide.ts";
import { OFFLINE } from "../wrangler.ts";

const PLUGIN = "@cloudflare/vitest-plugin";
const CONFIG = `
import { cloudflareTest } from "${PLUGIN}";
export default {
  plugins: [cloudflareTest({ wrangler: { configPath: "./wrangler.json" } })],
  test: { testTimeout: 60_000, fileParallelism: false },
};`;
const CLASSES = { KVORUM: "Store", OVERRIDING: "Overriding" };

Deno.test("runDurableObjectAlarm() runs due jobs and a subclass's alarm", { ignore }, async () => {
  const project = await installedPackage();
  // npm installs Vitest beside the plugin, as its peer.
  const modules = dirname(dirname(await npmPackage(PLUGIN, "1.11.3")));
  for (const name of ["vitest", "@cloudflare"]) {
    await Deno.symlink(`${modules}/${name}`, `${project}/node_modules/${name}`);
  }
  const read = (name: string) => Deno.readTextFileSync(new URL(name, import.meta.url));
  const bindings = Object.entries(CLASSES).map(([name, class_name]) => ({ name, class_name }));
  const files = {
    "vitest.config.js": CONFIG,
    "wrangler.json": JSON.stringify({
      ...JSON.parse(blocksOf("hosts/cloudflare.md", "json")[0]),
      durable_objects: { bindings },
      migrations: [{ tag: "v1", new_sqlite_classes: Object.values(CLASSES) }],
    }),
    "worker.js": read("vitest_worker.js"),
    "cases.test.js": read("vitest_cases.js"),
    "guide.test.js": blocksOf("build/testing.md", "js")[0],
  };
  for (const [name, text] of Object.entries(files)) {
    await Deno.writeTextFile(`${project}/${name}`, text);
  }
  const { success, stdout, stderr } = await new Deno.Command(await node(), {
    args: [`${modules}/vitest/vitest.mjs`, "run"],
    cwd: project,
    env: { ...OFFLINE, XDG_CONFIG_HOME: tempDirectory(), NO_COLOR: "1" },
    stdin: "null",
  }).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  assert(success, output);
  assertMatch(output, /Tests +7 passed \(7\)/);
});
