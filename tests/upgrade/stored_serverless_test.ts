/** This checkout opens the committed data of each release on each serverless host. */
import { assertEquals } from "@std/assert";
import { RELEASES, ROOT } from "./releases.ts";
import { HOSTS } from "./serverless_hosts.ts";
import { extract } from "./stored/archive.ts";
import "../support/no_warnings.ts";

Deno.test("each release's committed serverless stores open whole", {
  ignore: HOSTS.some(({ ignore }) => ignore),
}, async (t) => {
  await using stack = new AsyncDisposableStack();
  const hosts = [];
  for (const each of HOSTS) hosts.push({ ...each, host: stack.use(await each.open()) });
  for (const version of Object.keys(RELEASES)) {
    using stored = await extract(version);
    for (const { name, host } of hosts.filter(({ versions }) => versions.includes(version))) {
      await t.step(`${version} in ${name}`, async () => {
        await host.load(`${stored.folder}/${name}`);
        const { result, logins } = JSON.parse(await host.run(ROOT, "reopen", "first", ""));
        assertEquals(result, { contents: stored.expected[name], job: "waiting job" });
        assertEquals(result.contents.kvs.length, 21);
        assertEquals(logins, [200, 200], "The logins of root and ann");
      });
    }
  }
});
