/** Runs one workload on Deno and Node, against a local database and against Kvorum. */
import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { tempDirectory } from "../../support/temp_directory.ts";
import { useDatabase } from "./calls.js";
import { ServedDatabases } from "./served_databases.ts";

const PACKAGE = "@deno/kv@0.14.2";

const onNode = (calls: string) => `
import { KvU64, openKv } from "@deno/kv";
import { useDatabase } from ${JSON.stringify(calls)};
import { deserialize, serialize } from "node:v8";

const kv = await openKv(process.argv[2], { encodeV8: serialize, decodeV8: deserialize });
const u64 = (value) => new KvU64(value);
console.log(JSON.stringify(await useDatabase(kv, u64)));
kv.close();
`;

async function run(directory: string, program: string, ...args: string[]): Promise<string> {
  const command = new Deno.Command(program, { args, cwd: directory, stdin: "null" });
  const { success, stdout, stderr } = await command.output();
  const decoder = new TextDecoder();
  assert(success, decoder.decode(stdout) + decoder.decode(stderr));
  return decoder.decode(stdout);
}

Deno.test("A program gets the same results from Kvorum as from a local database, on Deno and Node", async () => {
  await using served = new ServedDatabases();
  const expected = await (async () => {
    using kv = await Deno.openKv(":memory:");
    return await useDatabase(kv, (value) => new Deno.KvU64(value));
  })();
  {
    using kv = await served.open("deno", await served.create("deno"));
    assertEquals(await useDatabase(kv, (value) => new Deno.KvU64(value)), expected);
  }
  const directory = tempDirectory();
  await Deno.writeTextFile(`${directory}/package.json`, `{ "type": "module" }`);
  await run(directory, "npm", "install", "--no-audit", "--no-fund", PACKAGE);
  const calls = fileURLToPath(new URL("calls.js", import.meta.url));
  await Deno.copyFile(calls, `${directory}/calls.js`);
  await Deno.writeTextFile(`${directory}/main.js`, onNode("./calls.js"));
  Deno.env.set("DENO_KV_ACCESS_TOKEN", await served.create("node"));
  const output = await run(directory, "node", "main.js", served.http1Url("node"));
  assertEquals(JSON.parse(output), expected);
});
