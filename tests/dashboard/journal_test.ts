/** The journal's pane in Chromium, as root and as a user with few permissions. */
import { assert, assertEquals } from "@std/assert";
import { authEnable, connect, Roles, Users } from "../../src/client/mod.ts";
import { copySite } from "../support/built_site.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { axeViolations, isTooWide, LAPTOP, PHONE, picture } from "./page_checks.ts";
import "../support/no_warnings.ts";

Deno.test("The dashboard shows and undoes changes", { ignore: lacks("chromium") }, async (t) => {
  const directory = tempDirectory();
  await using cluster = new LocalCluster(1, ["--dashboard", directory, "--storage", "memory"]);
  await Promise.all([copySite(directory), cluster.start()]);
  const [{ clientUrl }] = cluster.members;
  await using root = connect(clientUrl, { user: "root", password: "password" });
  const [roles, users] = [new Roles(root), new Users(root)];
  await roles.add("flags");
  await roles.grant("flags", "readwrite", { prefix: "flags/web/" });
  for (const [user, role] of [["ann", "flags"], ["root", "root"]]) {
    await users.add(user, "password");
    await users.grant(user, role);
  }
  await authEnable(root);
  await using ann = connect(clientUrl, { user: "ann", password: "password" });
  await root.put("flags/web/checkout", '{"enabled":true}');

  await using chromium = await ChromiumPage.open(
    tempDirectory(),
    `${clientUrl}/#keys?prefix=flags/`,
  );
  const { page } = chromium;
  await page.setViewportSize(LAPTOP);
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  const button = (name: string | RegExp) => page.getByRole("button", { name, exact: true });
  const shows = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const signIn = async (user: string) => {
    await page.getByLabel("User").fill(user);
    await page.getByLabel("Password").fill("password");
    await button("Sign in").click();
  };
  const check = async (name: string) => {
    assertEquals(await axeViolations(page), []);
    await picture(page, name);
    await page.setViewportSize(PHONE);
    assert(!await isTooWide(page), name);
    await picture(page, `${name}_phone`);
    await page.setViewportSize(LAPTOP);
  };

  await t.step("turns a journal on", async () => {
    await signIn("root");
    await page.getByRole("link", { name: "Journal", exact: true }).click();
    await shows("No journal covers this folder");
    await button("Turn on the journal").click();
    await shows("No changes are recorded yet");
  });

  await t.step("shows who changed a key, with the difference, after a compaction", async () => {
    await ann.put("flags/web/checkout", '{"enabled":false}');
    await root.compact((await root.put("flags/api/limit", "10")).revision);
    await button(/flags\/api\/limit created/).waitFor();
    await button(/flags\/web\/checkout updated.* by ann/).click();
    await page.getByRole("textbox", { name: "Differences" }).getByText("false").first().waitFor();
    await check("journal");
  });

  await t.step("reverts only what its preview has shown", async () => {
    await button("Revert to before this").click();
    await button("Revert 2 keys").waitFor();
    await check("journal_revert");
    await root.put("flags/api/other", "1");
    await button("Revert 2 keys").click();
    await shows("The keys have changed since the preview");
    await button("Revert 3 keys").click();
    await shows("Reverted 3 keys");
    await button("Done").click();
    const { kvs } = await root.range({ prefix: "flags/" });
    assertEquals(kvs.map((kv) => kv.text()), ['{"enabled":true}']);
  });

  await t.step("shows the authors in a key's history", async () => {
    await page.goto(`${clientUrl}/#keys?key=flags/web/checkout&view=history`);
    await button(/Revision \d+.* by ann/).waitFor();
    await check("journal_key");
  });

  await t.step("shows a user only its keys, and lets it revert them", async () => {
    await button("Sign out").click();
    await signIn("ann");
    await button("Sign out").waitFor();
    await page.goto(`${clientUrl}/#keys?prefix=flags/&view=changes`);
    await button(/checkout updated.* by ann/).click();
    assertEquals(
      [await page.getByText("flags/api").count(), await button("Turn off").count()],
      [0, 0],
    );
    await button("Revert to here").click();
    await button("Revert 1 key").click();
    await shows("Reverted 1 key");
    await button("Done").click();
    assertEquals((await root.get("flags/web/checkout"))?.json(), { enabled: false });
  });

  await t.step("turns a journal off", async () => {
    await button("Sign out").click();
    await signIn("root");
    await button("Sign out").waitFor();
    await page.goto(`${clientUrl}/#keys?view=changes`);
    await page.locator(".pane").getByRole("link", { name: "flags/", exact: true }).click();
    await button("Turn off").click();
    await button("Yes, turn off").click();
    await shows("No journal covers this folder");
  });
  assertEquals(errors, []);
});
