import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { fileLogStore } from "../../src/storage/file/file_log_store.ts";
import { killWriters } from "../storage/kill_writers.ts";
import { bundleForAll, RUNTIMES, runtimesIgnored } from "./runtimes.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";

const SUITE = fileURLToPath(new URL("storage_suite.ts", import.meta.url));
const WRITER = fileURLToPath(new URL("../storage/endless_writer.ts", import.meta.url));
/** Fails the run if the bundle has silently lost tests. */
const TESTS_MIN = 17;
const KILLS = 2;

Deno.test({
  name: "fileLogStore() passes the contract and kill tests in Node and Bun",
  ignore: runtimesIgnored || lacks("flock"),
  async fn(t) {
    const directory = tempDirectory();
    const [suite, writer] = [`${directory}/suite.mjs`, `${directory}/writer.mjs`];
    await bundleForAll(SUITE, suite);
    await bundleForAll(WRITER, writer);
    for (const [name, program] of RUNTIMES) {
      await t.step(name, async () => {
        const { stdout, stderr } = await new Deno.Command(await program(), { args: [suite] })
          .output();
        const output = new TextDecoder().decode(stdout);
        assert(output.startsWith("{"), output + new TextDecoder().decode(stderr));
        const { passed, failures } = JSON.parse(output);
        assertEquals(failures, []);
        assert(passed >= TESTS_MIN, `Only ${passed} tests were run`);
      });
      // Deno and the other runtime take turns with the data, and the lock excludes each other.
      await t.step(`${name}, killed`, async () => {
        const data = `${directory}/${name}`;
        const open = () => Promise.resolve(fileLogStore(data, { segmentBytes: 32 * 1024 }));
        await killWriters([await program(), writer, "file", data], KILLS, open);
      });
    }
  },
});
