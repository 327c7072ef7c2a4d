/** Each release runs on each serverless host. The gate has their data in `stored/`. */
import { assertEquals } from "@std/assert";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES, ROOT } from "./releases.ts";
import { HOSTS } from "./serverless_hosts.ts";
import "../support/no_warnings.ts";

for (const { name, versions, open, ignore = false } of HOSTS) {
  for (const version of versions) {
    Deno.test(`a store of ${version} in ${name} opens whole`, {
      ignore: ignore || !hasHistory,
    }, async (t) => {
      const { root: old } = await cachedRelease(RELEASES[version]);
      await using host = await open();
      const run = async (root: string, step: string, rootPassword: string) => {
        const passwordVersion = root === ROOT && rootPassword === "second" ? "1" : "";
        const output = await host.run(root, step, rootPassword, passwordVersion);
        const { result, logins } = JSON.parse(output);
        assertEquals(logins, [200, 200], `The logins of root and ann after ${step}`);
        return result;
      };
      const written = await run(old, "fill", "first");
      const { kvs, older, compacted } = written;
      assertEquals([kvs.length, older.length, compacted], [21, 11, "CompactedError"]);
      assertEquals(await run(ROOT, "read", "first"), written);
      assertEquals(await run(ROOT, "resume", "second"), "waiting job");

      if (version !== PREVIOUS) return;
      await t.step("and rolls back", async () => {
        assertEquals(await run(old, "read", "second"), await run(ROOT, "read", "second"));
      });
    });
  }
}
