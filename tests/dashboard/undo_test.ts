/** What an operator must see on the pages to undo a mistake, or to avoid one. In Chromium. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import {
  authEnable,
  connect,
  keepChanges,
  Lock,
  op,
  Queue,
  Roles,
  Session,
  Users,
} from "../../src/entries/client.ts";
import { ctl } from "../../src/server/cli/ctl.ts";
import { FakeTerminal } from "../server/cli/fake_terminal.ts";
import { copySite } from "../support/built_site.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { axeViolations, isTooWide } from "./page_checks.ts";
import { servedDashboard } from "./served_dashboard.ts";
import "../support/no_warnings.ts";

const MIB = 2 ** 20;

/** JSON of about this size, whose last field is the one that changes. */
function settings(byteLength: number, limit: number): string {
  const hosts = Array.from({ length: byteLength / 20 }, (_, i) => `host-${i}.example`);
  return JSON.stringify({ hosts, limit });
}

Deno.test("The dashboard helps to undo mistakes", { ignore: lacks("chromium") }, async (t) => {
  await using dashboard = await servedDashboard();
  const { client, page, open, button, shows, hides, pictures } = dashboard;
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  const dialog = page.getByRole("dialog");
  const row = (name: RegExp) => page.getByRole("button", { name }).first();
  const isInView = (locator) =>
    locator.evaluate((element) => {
      const { top, bottom } = element.getBoundingClientRect();
      return top >= 0 && bottom <= innerHeight;
    });
  const openJournal = async (prefix: string) => {
    await open(`keys?prefix=${prefix}&view=changes`);
    await shows(`Changes under ${prefix || "all keys"}`);
  };
  const putMany = (prefix: string, count: number) => {
    const puts = Array.from({ length: count }, (_, i) => op.put(`${prefix}${i}`, "1"));
    return client.txn().do(...puts).commit();
  };

  await t.step("an open journal stays current, or says that newer changes exist", async () => {
    await keepChanges(client, "flags/");
    await openJournal("flags/");
    await shows("No changes are recorded yet");
    await client.put("flags/first", "on");
    await row(/flags\/first created/).click();
    await client.put("flags/empty", "");
    await shows("Newer changes exist");
    await pictures("journal_newer");
    await button("Show the newest").click();
    await row(/flags\/empty created/).waitFor();
  });

  await t.step("the journal's error goes once the store responds again", async () => {
    const release = dashboard.holdResponses();
    await page.locator(".pane").getByRole("alert").waitFor({ timeout: 120_000 }).finally(release);
    await pictures("journal_outage");
    await page.locator(".pane").getByRole("alert").waitFor({ state: "detached" });
  });

  await t.step("a change of expiry and the deletion of an empty value are shown", async () => {
    await client.touch("flags/first", { ttlSeconds: 3_600 });
    await client.delete("flags/empty");
    await row(/flags\/empty deleted/).click();
    await shows("The key is deleted. Its value was empty.");
    await pictures("journal_empty");
    await row(/flags\/first updated \(now expires\)/).click();
    await shows("The key now expires, and keeps its value.");
    await pictures("journal_expiry");
    await open("keys?key=flags/first&view=history");
    await row(/Revision \d+ \(expires\)/).click();
    await shows("The key now expires, and keeps its value.");
    await pictures("history_expiry");
  });

  await t.step("a preview shows names, the values to be written, and what it skips", async () => {
    await keepChanges(client, "json/", { bytes: 8_192 });
    await client.put("json/banned", "eve", { ttlSeconds: 3_600 });
    const sizes = { "json/checkout/large": 10_000, "json/checkout/small": 100 };
    for (const [key, size] of Object.entries(sizes)) await client.put(key, settings(size, 10));
    await client.delete("json/banned");
    for (const [key, size] of Object.entries(sizes)) await client.put(key, settings(size, 99));
    await openJournal("json/");
    await row(/json\/banned deleted/).click();
    await button("Revert to before this").click();
    await button("Revert 2 keys and skip 1").waitFor();
    await shows("final after the next compaction");
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      assert(!await isTooWide(page));
      for (const key of Object.keys(sizes)) {
        const { height } = await dialog.getByText(key).boundingBox();
        assert(height < 30, `The name ${key} takes ${height} px at a width of ${width} px`);
        const value = dialog.getByRole("button", { name: key }).locator("code").last();
        assertStringIncludes(await value.innerText(), '"limit":10}');
      }
      assertEquals(await dialog.evaluate((it) => it.scrollWidth > it.clientWidth), false);
      assert(await isInView(button("Cancel")));
    }
    assertEquals(await axeViolations(page), []);
    await pictures("revert_preview");
    await dialog.getByRole("button", { name: "json/checkout/large" }).click();
    await dialog.getByRole("textbox", { name: "Differences" }).getByText("99").first().waitFor();
    await pictures("revert_diff");
    await button("Revert 2 keys and skip 1").click();
    await dialog.getByText(/Reverted 2 keys to revision \d+, skipping 1 key/).waitFor();
    await button("Done").click();
  });

  await t.step("all changes of a large revision can be seen", async () => {
    await keepChanges(client, "bulk/");
    for (const folder of ["a", "b", "c"]) await putMany(`bulk/${folder}/`, 70);
    await client.delete({ prefix: "bulk/" });
    await openJournal("bulk/");
    await shows("200 of 210 are shown");
    await pictures("journal_large");
    await button("Show more").click();
    await hides("200 of 210 are shown");
    assertEquals(await page.getByRole("list", { name: "Changes" }).locator("li").count(), 210);
  });

  await t.step("after a revert from an older page, the result is in view, with Undo", async () => {
    const countKeys = async () => (await client.range({ prefix: "bulk/" })).count;
    await button("Older").click();
    await row(/bulk\/c\/69 created/).click();
    await button("Revert to before this").click();
    await button("Revert 140 keys").click();
    await button("Undo").waitFor();
    assert(await isInView(dialog.getByText("Reverted 140 keys")));
    await pictures("revert_result");
    assertEquals(await countKeys(), 140);
    await button("Undo").click();
    await button("Revert 140 keys").click();
    await button("Done").click();
    await hides("Newer changes exist");
    assertEquals(await countKeys(), 0);
  });

  await t.step("a full budget offers a smaller size", async () => {
    await keepChanges(client, "wide/", { bytes: 2 * MIB - 8_192 - 100_000 });
    await openJournal("rest/");
    await button("Turn on the journal with 100 kB").click();
    await shows("The journal uses 0 B of 100 kB");
    await openJournal("more/");
    await row(/Turn on the journal with/).waitFor();
    await pictures("journal_budget");
    await row(/Turn on the journal with/).click();
    await shows("Shrink the journal of wide/");
    await pictures("journal_shrink");
    await button("Yes, shrink").click();
    await shows("No changes are recorded yet");
  });

  await t.step("renaming a folder says that its journal stays behind", async () => {
    await open("keys?prefix=flags/");
    await button("Rename folder").click();
    await shows("stays behind with the old name");
    await pictures("rename_journal");
    await button("Cancel").click();
  });

  await t.step("a pasted job ID or lock name is found despite a trailing space", async () => {
    await new Queue(client, "mails").enqueue("pasted payload", {
      jobId: "mail-7",
      delayMs: 3_600_000,
    });
    await open("jobs?queue=mails&state=dead");
    await page.getByLabel("Find a job by ID").fill("mail-7 ");
    await button("Find").click();
    await shows("pasted payload");
    await pictures("job_pasted");
    await using session = await Session.open(client, { ttlSeconds: 600 });
    await Lock.acquire(session, "deploy");
    await open("locks?name=deploy%20");
    await page.getByRole("table", { name: "deploy", exact: true }).getByText("Holder").waitFor();
    await pictures("lock_pasted");
  });

  await t.step("a journal shows a restore", async () => {
    const [directory, site] = [tempDirectory(), tempDirectory()];
    const [file, dataDir] = [`${directory}/backup`, `--data-dir=${directory}/data`];
    for (const args of [["save", file, "--endpoints", dashboard.url], ["restore", file, dataDir]]) {
      const terminal = new FakeTerminal();
      assertEquals(await ctl(["snapshot", ...args], terminal), 0, terminal.stderr);
    }
    await copySite(site);
    const [url, peerUrl] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
    await using restored = new ServerProcess("default", url, [
      dataDir,
      `--dashboard=${site}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peerUrl}`,
    ]);
    restored.start();
    await restored.line("serving client traffic");
    await page.goto(`${url}/#keys?prefix=flags/&view=changes`);
    await shows(/Restored from a backup. Changes after revision \d+ were lost/);
    await pictures("journal_restore");
    await open("keys");
  });

  const [roles, users] = [new Roles(client), new Users(client)];
  for (const name of ["root", "ann"]) await users.add(name, "password");
  await users.grant("root", "root");
  await roles.add("app");

  await t.step("granting root or all keys asks first", async () => {
    await roles.add("root");
    await open("users");
    await page.getByLabel("Grant ann a role").selectOption("root");
    await button("Grant role root to ann").click();
    await shows("Grant root to ann?");
    await pictures("grant_root");
    await button("No").click();
    const card = page.getByRole("listitem", { name: "Role app" });
    await card.getByLabel("Range type").selectOption("all keys");
    await card.getByRole("button", { name: "Grant" }).click();
    await shows("Let the role app read all keys?");
    await pictures("grant_all");
    await button("No").click();
    assertEquals([await users.roles("ann"), await roles.permissions("app")], [[], []]);
    await button("Grant role root to ann").click();
    await button("Yes, grant").click();
    await button("Revoke role root from ann").waitFor();
    await users.revoke("ann", "root");
  });

  await t.step("the preview names its range, and a key that the user may not write", async () => {
    await roles.grant("app", "read", { prefix: "flags/" });
    await roles.grant("app", "readwrite", { prefix: "flags/web/" });
    await users.grant("ann", "app");
    await client.put("flags/web/theme", "dark");
    await client.put("flags/api/limit", "10");
    await authEnable(client);
    await open("keys?view=changes");
    await page.reload();
    await page.getByLabel("User").fill("ann");
    await page.getByLabel("Password").fill("password");
    await button("Sign in").click();
    await row(/flags\/web\/theme created/).click();
    await button("Revert to before this").click();
    await shows("every later change to flags/…");
    await shows("Permission denied: you may not write flags/api/limit");
    await pictures("revert_denied");
    await button("Cancel").click();

    await open("keys?key=flags/web/theme");
    await button("Delete key").click();
    await using root = connect(dashboard.url, { user: "root", password: "password" });
    await new Roles(root).revoke("app", { prefix: "flags/web/" });
    await button("Delete").click();
    await shows("do not allow this write of flags/web/theme");
    await pictures("write_denied");
  });
  assertEquals(errors, []);
});
