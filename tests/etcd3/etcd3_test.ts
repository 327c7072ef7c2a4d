/**
 * Runs `suite.ts` in a subprocess with its own lockfile, so that the server and other tests need
 * not load the client's many packages.
 */
import { assert } from "@std/assert";
import { fileURLToPath } from "node:url";
import { tempDirectory } from "../support/temp_directory.ts";

const HERE = new URL(".", import.meta.url);

Deno.test("the npm client etcd3 works unchanged", async () => {
  const directory = tempDirectory();
  // Copy the configuration out of the repository, where it would conflict with the root deno.json.
  const config = JSON.parse(await Deno.readTextFile(new URL("config.json", HERE)));
  config.imports["@std/assert"] = new URL("../../std/assert/mod.ts", HERE).href;
  await Deno.writeTextFile(`${directory}/deno.json`, JSON.stringify(config));
  await Deno.copyFile(new URL("config.lock", HERE), `${directory}/deno.lock`);
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [
      "test",
      "-A",
      "--unstable-kv",
      "--no-check",
      "--config",
      `${directory}/deno.json`,
      fileURLToPath(new URL("suite.ts", HERE)),
    ],
    env: { NO_COLOR: "1" },
    stdin: "null",
  }).output();
  assert(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("\n"));
});
