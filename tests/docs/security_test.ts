import { assert } from "@std/assert";
import { dirname, resolve } from "node:path";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { LocalCluster, type Program } from "../support/local_cluster.ts";

const ROOT = resolve(dirname(fileURLToPath(import.meta.url)), "../..");

Deno.test("the permissions in docs/operate/security.md let a member start and serve", async () => {
  const page = Deno.readTextFileSync(`${ROOT}/docs/operate/security.md`);
  const command = /^deno (run --no-prompt [^]*?)src\/server\/main\.ts serve/m.exec(page);
  assert(command !== null);
  const flags = command[1].replaceAll("/var/lib/kvorum", tmpdir()).split(/[\s\\"]+/).filter(
    Boolean,
  );
  const program: Program = [Deno.execPath(), ...flags, `${ROOT}/src/server/main.ts`, "serve"];
  await using cluster = new LocalCluster(1, [], program);
  await cluster.start();
});
