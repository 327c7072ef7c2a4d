import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { withDashboard } from "../../src/server/serve/ports/dashboard.ts";
import { withStatusPage } from "../../tools/build_status.ts";
import { tempDirectory } from "../support/temp_directory.ts";

/** What a member that serves `directory` shows at the dashboard's address. */
async function shown(directory: string): Promise<string> {
  const handler = withDashboard(() => Promise.reject(new Error("not the dashboard")), directory);
  const response = await handler(new Request("http://127.0.0.1/"));
  assertEquals(response.status, 200);
  return await response.text();
}

Deno.test("withStatusPage() shows the first build, its failure, and then the dashboard", async () => {
  const directory = `${tempDirectory()}/site`;
  const fail = async () => {
    assertStringIncludes(await shown(directory), "Building the dashboard");
    throw new Error("Cannot bundle <main>");
  };
  await assertRejects(() => withStatusPage(directory, fail), Error, "Cannot bundle <main>");
  assertStringIncludes(await shown(directory), "<pre>Cannot bundle &lt;main></pre>");

  await withStatusPage(directory, async () => {
    assertStringIncludes(await shown(directory), "Building the dashboard");
    await Deno.writeTextFile(`${directory}/cluster.html`, "the dashboard");
  });
  assertEquals(await shown(directory), "the dashboard");
});

Deno.test("withStatusPage() keeps a built dashboard during and after a failed rebuild", async () => {
  const directory = tempDirectory();
  await Deno.writeTextFile(`${directory}/cluster.html`, "the dashboard");
  const fail = async () => {
    assertEquals(await shown(directory), "the dashboard");
    throw new Error("offline");
  };
  await assertRejects(() => withStatusPage(directory, fail), Error, "offline");
  assertEquals(await shown(directory), "the dashboard");
});
