/** The Keys, Jobs and Leases pages in Chromium, as root and as a user with few permissions. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { authEnable, connect, op, Queue, Roles, Users, work } from "../../src/entries/client.ts";
import { copySite } from "../support/built_site.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { axeViolations, isTooWide, LAPTOP, PHONE, picture } from "./page_checks.ts";
import "../support/no_warnings.ts";

const MARKUP = '<img src=x onerror="document.title=1">';
const SETTINGS = '{"currency":"EUR","id":12345678901234567890,"features":{"newCart":true}}';

Deno.test("The dashboard manages keys and jobs", { ignore: lacks("chromium") }, async (t) => {
  const directory = tempDirectory();
  await using cluster = new LocalCluster(1, ["--dashboard", directory, "--storage", "memory"]);
  await Promise.all([copySite(directory), cluster.start()]);
  const [{ clientUrl }] = cluster.members;
  await using client = connect(clientUrl, { user: "root", password: "root!" });
  const orders = Array.from({ length: 120 }, (_, i) => op.put(`orders/${1_000 + i}`, `${i}`));
  await client.txn().do(...orders).commit();
  await client.put("config/shop/settings", SETTINGS);
  await client.put("config/motd", "one\r\ntwo\r\n");
  await client.put(`text/${MARKUP}`, MARKUP);
  for (const byte of [0xfe, 0xff]) {
    await client.put(Uint8Array.of(0x62, 0x2f, byte), Uint8Array.of(byte));
  }

  await using chromium = await ChromiumPage.open(tempDirectory(), `${clientUrl}/#keys`);
  const { page } = chromium;
  await page.setViewportSize(LAPTOP);
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  const button = (name: string | RegExp) => page.getByRole("button", { name, exact: true });
  const link = (name: string | RegExp) => page.getByRole("link", { name, exact: true });
  const field = (name: string) => page.getByRole("textbox", { name, exact: true });
  const shows = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const go = (hash: string) => page.goto(`${clientUrl}/#${hash}`);
  const valueOf = async (key: string | Uint8Array) => (await client.get(key))?.text();
  const append = async (text: string) => {
    await field("Value").press("Control+End");
    await page.keyboard.insertText(text);
  };
  /** Checks the page on a laptop and on a phone. */
  const check = async (name: string) => {
    assertEquals(await axeViolations(page), []);
    await picture(page, name);
    await page.setViewportSize(PHONE);
    assert(!await isTooWide(page), name);
    await picture(page, `${name}_phone`);
    await page.setViewportSize(LAPTOP);
  };

  await t.step("browses a tree by keyboard, page by page, before loading the editor", async () => {
    await button("orders/ 120").press("Enter");
    await link("1049").waitFor();
    assertEquals(await link("1050").count(), 0);
    await button("Next").press("Enter");
    await link("1099").waitFor();
    const scripts = await page.evaluate<string>(
      `performance.getEntriesByType("resource").map(({ name }) => name).join()`,
    );
    assert(!scripts.includes("editor.js"));
    await check("keys_tree");
    await link("1099").press("Enter");
    await field("Value").getByText("99").waitFor();
    await link("Close").press("Enter");
    await page.locator(".key-link:focus", { hasText: "1099" }).waitFor();
  });

  await t.step("opens a shared link on the key's page of the tree", async () => {
    await go("keys?key=orders/1119");
    await page.reload();
    await page.locator(".key-link[aria-current]", { hasText: "1119" }).waitFor();
  });

  await t.step("searches, and shows markup and binary keys as distinct text", async () => {
    await field("Contains").fill("ONERROR");
    await field("Contains").press("Enter");
    await shows("1 match in 125 keys");
    await link(`text/${MARKUP}`).click();
    await field("Value").getByText(MARKUP).waitFor();
    assertEquals(await page.locator("main img:not(.cm-widgetBuffer)").count(), 0);
    await go("keys?prefix=b/");
    await link("\\xfe").waitFor();
    await link("\\xff").click();
    await field("Value").getByText(/^ff$/).waitFor();
    await append("\n00 41");
    await button("Save").click();
    await shows("Saved b/\\xff");
    assertEquals(
      (await client.get(Uint8Array.of(0x62, 0x2f, 0xff)))?.value,
      Uint8Array.of(0xff, 0, 0x41),
    );
  });

  await t.step("formats JSON without changing numbers, and rejects invalid JSON", async () => {
    await go("keys?key=config/shop/settings");
    await field("Value").getByText("12345678901234567890").waitFor();
    await check("keys");
    await append(",");
    await button("Save").click();
    await shows("Invalid JSON at line 7, column 2");
    await button("Discard changes").click();
    await button("Text").click();
    await field("Value").getByText(SETTINGS).waitFor();
    await button("JSON").click();
    await field("Value").fill(SETTINGS.replace("EUR", "CHF").replaceAll(",", ",\n  "));
    await button("Save").click();
    await until(async () =>
      await valueOf("config/shop/settings") === SETTINGS.replace("EUR", "CHF")
    );
  });

  await t.step("keeps line endings and an unsaved edit, and shows a conflict", async () => {
    await go("keys?key=config/motd");
    await append("three");
    await field("Value").press("Control+s");
    await shows("Saved config/motd");
    assertEquals(await valueOf("config/motd"), "one\r\ntwo\r\nthree");
    // The editor keeps its focus and cursor across a save.
    await page.keyboard.insertText(" mine");
    await link("Jobs").click();
    await client.put("config/motd", "one\r\ntwo\r\ntheirs");
    await page.goBack();
    await field("Value").getByText("three mine").waitFor();
    await button("Save").click();
    await shows("Not saved.");
    await field("Conflict").getByText("theirs").waitFor();
    assertEquals(await valueOf("config/motd"), "one\r\ntwo\r\ntheirs");
    await check("keys_conflict");
    await button("Overwrite").click();
    await until(async () => await valueOf("config/motd") === "one\r\ntwo\r\nthree mine");
  });

  await t.step("creates a key with a TTL, which later saves keep", async () => {
    await link("New key").click();
    await field("Key").fill("config/motd");
    await append("temporary");
    await button("Create").click();
    await shows("Not saved.");
    await field("Key").fill("config/banner");
    await page.getByLabel("Expiry").selectOption("Expires after…");
    await page.getByLabel("seconds").fill("600");
    await button("Create").click();
    await shows(/expires in \d{3} s/);
    const { lease } = (await client.get("config/banner"))!;
    await append("!");
    await button("Save").click();
    await until(async () => await valueOf("config/banner") === "temporary!");
    assertEquals((await client.get("config/banner"))?.lease, lease);
  });

  await t.step("deletes a key, and restores it from its history", async () => {
    await go("keys?key=config/motd");
    await page.getByRole("heading", { name: "config/motd" }).waitFor();
    await button("Delete key").click();
    await button("Delete").click();
    await shows("This key does not exist.");
    await link("History").click();
    await button(/theirs$/).click();
    await button("Revert to this version").click();
    await shows("Reverted config/motd");
    assertEquals(await valueOf("config/motd"), "one\r\ntwo\r\ntheirs");
    await button(/three mine$/).click();
    await field("Differences").getByText("mine").waitFor();
    await check("keys_history");
  });

  await t.step("shows the events of a prefix", async () => {
    await go("keys?prefix=orders/&view=events");
    await shows("Watching: 0 events");
    await client.put("config/other", "");
    await client.put("orders/1000", "paid");
    await client.delete("orders/1001");
    await shows("Watching: 2 events");
    const events = await page.getByRole("list", { name: "Events" }).innerText();
    assert(/deleted orders\/1001[^]*updated orders\/1000\s+paid/.test(events), events);
    await check("keys_events");
  });

  await t.step("exports a prefix, deletes it after stating the count, and imports it", async () => {
    const contents = async () =>
      (await client.range({ prefix: "orders/" })).kvs.map((kv) => `${kv.name}=${kv}`);
    const before = await contents();
    const [download] = await Promise.all([page.waitForEvent("download"), button("Export").click()]);
    const text = await Deno.readTextFile(await download.path());
    await button("Delete prefix").click();
    await shows("Delete 119 keys?");
    assert(await button("Delete 119 keys").isDisabled());
    await check("keys_delete");
    await page.getByLabel("to confirm").fill("delete");
    await page.keyboard.press("Enter");
    await shows("Deleted 119 keys.");
    await button("Import").click();
    const choose = async (content: string) => {
      const path = `${tempDirectory()}/orders.json`;
      await Deno.writeTextFile(path, content);
      await page.getByLabel("Exported JSON file").setInputFiles(path);
    };
    await choose(text.slice(0, -3));
    await shows(/Cannot import orders.json: line 121, column 1/);
    assertEquals(await contents(), []);
    await choose(`\uFEFF${text.replaceAll("\n", "\r\n")}`);
    await shows("119 new, 0 with another value");
    await check("keys_import");
    await button("Import 119 keys").click();
    await shows("Imported: 119 created");
    assertEquals(await contents(), before);
  });

  const listed = (name: string) => page.getByRole("list", { name }).locator("li").allInnerTexts();
  const keysUnder = async (prefix: string) =>
    (await client.range({ prefix })).kvs.map((kv) => `${kv.name}=${kv}`);

  await t.step("imports into the open folder, and overwrites only the keys it names", async () => {
    const values = { "prod/flag": "on", "prod/limit": "5", "staging/flag": "off" };
    for (const [key, value] of Object.entries(values)) await client.put(key, value);
    await go("keys?prefix=prod/");
    await link("limit").waitFor();
    const [download] = await Promise.all([page.waitForEvent("download"), button("Export").click()]);
    await client.put("prod/flag", "newer");
    await go("keys?prefix=staging/");
    await link("staging/").waitFor();
    await button("Import").click();
    await page.getByLabel("Exported JSON file").setInputFiles(await download.path());
    await shows("1 new, 1 with another value");
    assertEquals(await field("Import under prefix").inputValue(), "staging/");
    await page.getByLabel("Overwrite keys").check();
    await field("Import under prefix").fill("prod/");
    await shows("Outside the open folder staging/: 2 keys.");
    await shows("0 new, 1 with another value");
    assertEquals(await listed("to skip"), ["prod/flag"]);
    await field("Import under prefix").fill("staging/");
    await shows("1 new, 1 with another value");
    await page.getByLabel("Overwrite keys").check();
    assertEquals(await listed("Keys to create"), ["staging/limit"]);
    assertEquals(await listed("Keys to overwrite"), ["staging/flag"]);
    await check("keys_import_folder");
    await client.put("staging/limit", "theirs");
    await button("Import 2 keys").click();
    await shows("Imported: 0 created, 1 replaced, 1 skipped.");
    assertEquals(await keysUnder("staging/"), ["staging/flag=on", "staging/limit=theirs"]);
    assertEquals(await keysUnder("prod/"), ["prod/flag=newer", "prod/limit=5"]);
  });

  await t.step("asks during a search which keys to export", async () => {
    await go("keys?prefix=prod/&search=LIM");
    await shows("1 match in 2 keys");
    for (const [choice, count] of [["Export matches", 1], ["Export all keys", 2]]) {
      await button("Export").click();
      const [file] = await Promise.all([page.waitForEvent("download"), button(choice).click()]);
      const { keys } = JSON.parse(await Deno.readTextFile(await file.path()));
      assertEquals([keys.length, keys.at(-1).key], [count, "prod/limit"]);
    }
  });

  const openKey = async (key: string) => {
    await go(`keys?key=${key}`);
    await page.getByRole("heading", { name: key }).waitFor();
    await field("Value").waitFor();
  };
  /** Saves, and returns the stored text. */
  const save = async (key: string) => {
    const { revision } = await client.range(key);
    await button("Save").click();
    await until(async () => (await client.get(key)).modRevision > revision);
    await shows(`Saved ${key} at revision ${(await client.get(key)).modRevision}.`);
    return await valueOf(key);
  };

  await t.step("shows and converts line endings, and keeps those of a paste over all", async () => {
    const endings = page.getByLabel("Line endings");
    const paste = async (text: string, selection: string) => {
      await page.evaluate((text) => navigator.clipboard.writeText(text), text);
      await field("Value").press(selection);
      await field("Value").press("Control+v");
    };
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await client.put("text/script", "#!/bin/sh\r\necho hi\r\n");
    await openKey("text/script");
    assertEquals(await endings.inputValue(), "CRLF");
    await check("keys_crlf");
    await paste("a\nb\n", "Control+End");
    assertEquals(await save("text/script"), "#!/bin/sh\r\necho hi\r\na\r\nb\r\n");
    await paste("#!/bin/sh\necho hi\n", "Control+a");
    assertEquals(await save("text/script"), "#!/bin/sh\necho hi\n");
    assertEquals(await endings.inputValue(), "LF");
    await field("Value").press("Control+z");
    assertEquals(await save("text/script"), "#!/bin/sh\r\necho hi\r\na\r\nb\r\n");
    await client.put("text/script", "one\r\ntwo\n");
    await field("Value").getByText("\\r").waitFor();
    assertEquals(await endings.inputValue(), "Mixed");
    await endings.selectOption("CRLF");
    assertEquals(await save("text/script"), "one\r\ntwo\r\n");
    await endings.selectOption("LF");
    assertEquals(await save("text/script"), "one\ntwo\n");
  });

  await t.step("keeps JSON on one line across formats, and highlights YAML", async () => {
    await client.put("text/json", '{"a":1}');
    await openKey("text/json");
    await field("Value").fill('{\n  "a": 2\n}');
    await button("Text").click();
    await field("Value").getByText('{"a":2}').waitFor();
    assertEquals(await save("text/json"), '{"a":2}');
    await client.put("text/yaml", '# Web tier\nname: "web"\nreplicas: 3\nports:\n  - 80\n');
    await openKey("text/yaml");
    const colourOf = (text: string) =>
      field("Value").getByText(text, { exact: true }).evaluate((it) => getComputedStyle(it).color);
    assertEquals(new Set(await Promise.all(["# Web tier", "name", '"web"'].map(colourOf))).size, 3);
    await check("keys_yaml");
  });

  const move = async (action: string, name: string) => {
    await button(action).click();
    await field("New name").fill(name);
    await field("New name").press("Enter");
  };

  await t.step("renames and duplicates a key with its lease, and overwrites none", async () => {
    await client.put("move/a", "A", { ttlSeconds: 600 });
    await client.put("move/b", "B");
    const { lease } = await client.get("move/a");
    await openKey("move/a");
    await move("Rename key", "move/b");
    await shows("This would overwrite 1 key.");
    assertEquals(await listed("Existing keys"), ["move/b"]);
    await check("keys_rename");
    await field("New name").fill("move/c");
    await button("Rename").click();
    await page.getByRole("heading", { name: "move/c" }).waitFor();
    await field("Value").getByText("A").waitFor();
    await shows("Renamed 1 key to move/c.");
    await append("!");
    await move("Duplicate key", "move/d");
    await shows("Save or discard your edit of move/c first");
    await button("Cancel").click();
    await button("Discard changes").click();
    await move("Duplicate key", "move/d");
    await shows("Duplicated 1 key to move/d.");
    assertEquals(await keysUnder("move/"), ["move/b=B", "move/c=A", "move/d=A"]);
    for (const key of ["move/c", "move/d"]) assertEquals((await client.get(key)).lease, lease);
  });

  await t.step("renames a folder in one revision, and a large one after asking", async () => {
    const { revision, kvs: before } = await client.range({ prefix: "move/" });
    await go("keys?prefix=move/");
    await move("Rename folder", "moved");
    await shows("Renamed 3 keys to moved/.");
    await link("moved/").waitFor();
    const after = await client.range({ prefix: "move" });
    assertEquals(after.revision, revision + 1);
    assertEquals(
      after.kvs.map((kv) => [kv.name, kv.text(), kv.lease]),
      before.map((kv) => [kv.name.replace("move", "moved"), kv.text(), kv.lease]),
    );
    const orders = await keysUnder("orders/");
    await go("keys?prefix=orders/");
    await link("orders/").waitFor();
    await move("Duplicate folder", "copy/");
    await shows("119 keys do not fit into one transaction.");
    assertEquals(await keysUnder("copy/"), []);
    await check("keys_steps");
    await button("Duplicate in steps").click();
    await shows("Duplicated 119 keys to copy/.");
    await link("copy/").waitFor();
    await move("Rename folder", "old/");
    await button("Rename in steps").waitFor();
    await field("New name").fill("copy/inner/");
    await button("Rename in steps").click();
    await shows("cannot move into itself");
    await field("New name").fill("old/");
    await button("Rename in steps").click();
    await shows("Renamed 119 keys to old/.");
    assertEquals(await keysUnder("old/"), orders.map((it) => it.replace("orders", "old")));
    assertEquals([await keysUnder("copy/"), await keysUnder("orders/")], [[], orders]);
  });

  await t.step("lists a lease's keys, and revokes it after naming them", async () => {
    const id = (await client.get("moved/c")).lease.toString(16);
    await openKey("moved/c");
    await link(`lease ${id}`).click();
    await link("moved/d").waitFor();
    await link(id).waitFor();
    await check("lease");
    await button("Revoke lease").click();
    await button("Revoke").waitFor();
    assertEquals(await listed("Keys to delete"), ["moved/c", "moved/d"]);
    await check("lease_revoke");
    await button("Revoke").click();
    await shows("Revoked the lease");
    await link(id).waitFor({ state: "detached" });
    assertEquals(await keysUnder("moved/"), ["moved/b=B"]);
    assertEquals(await valueOf("config/banner"), "temporary!");
  });

  await t.step("counts jobs, and retries and deletes dead letters", async () => {
    const mails = new Queue(client, "mails");
    for (const to of ["ann", "bob"]) await mails.enqueue(JSON.stringify({ to }));
    const stop = new AbortController();
    const working = work(
      client,
      "mails",
      { attempts: 1, signal: stop.signal, onError() {} },
      () => {
        // The real stack would put the paths of this checkout into the manual's picture.
        const stack = "Error: 550 mailbox is full\n    at send (mail.ts:12:9)";
        throw Object.assign(new Error("550 mailbox is full"), { stack });
      },
    );
    await until(async () => (await mails.counts()).dead === 2);
    stop.abort();
    await working;
    await link("Jobs").click();
    await link("2 dead in mails").click();
    await shows("Error: 550 mailbox is full");
    await page.getByText('{"to":"ann"}').click();
    await field("Payload").getByText('"ann"').waitFor();
    await check("jobs");
    await button("Retry").first().click();
    await link("1 waiting in mails").waitFor();
    await until(async () => await button("Delete").count() === 1);
    await button("Delete").click();
    await button("Yes, delete").click();
    await shows("No dead jobs.");
    assertEquals(await mails.counts(), { waiting: 1, delayed: 0, active: 0, dead: 0 });
  });

  await t.step("lists internal keys last, and twenty rows on a laptop", async () => {
    await new Queue(client, "later").enqueue("", { delayMs: 9_000_000 });
    await go("keys");
    await button(/^Internal keys/).click();
    await button(/^__later\//).waitFor();
    const rows = await page.locator(".key-scroll > .tree > li > :first-child").allInnerTexts();
    assertEquals(rows.findIndex((row) => /^(Internal|__)/.test(row)), rows.length - 1);
    await check("keys_internal");
    await go("keys?prefix=old/");
    const { y, height } = await link("1019").boundingBox();
    const list = await page.locator(".key-scroll").boundingBox();
    assert(y + height <= Math.min(LAPTOP.height, list.y + list.height), `${y + height}`);
    await check("keys_rows");
    await go("jobs?queue=mails");
  });

  await t.step("finds, reschedules, cancels and purges jobs", async () => {
    const mails = new Queue(client, "mails");
    for (const jobId of [MARKUP, "b"]) await mails.enqueue("later", { jobId, delayMs: 9_000_000 });
    const find = async (id) => {
      await page.getByRole("searchbox", { name: "Find a job by ID" }).fill(id);
      await button("Find").click();
    };
    await find(MARKUP);
    await button("Reschedule").click();
    await page.getByLabel("Run at").fill("21000-06-15T09:00");
    await button("Save").click();
    await page.locator("[name=at]:out-of-range").waitFor();
    await page.getByLabel("Run at").fill("2100-06-15T09:00");
    assertEquals(await axeViolations(page), []);
    await button("Save").click();
    await shows("Rescheduled 1 job.");
    assertEquals((await mails.get(MARKUP)).runAt.getUTCFullYear(), 2100);
    await button("Run now").click();
    await link("2 waiting in mails").waitFor();
    await link("1 delayed in mails").click();
    await shows("Delayed jobs of");
    await button("Cancel").click();
    await button("Yes, cancel").click();
    await shows("No delayed jobs.");
    await find("b");
    await shows("No job has this ID.");
    await link("2 waiting in mails").click();
    await button("Purge").click();
    await button("Yes, purge").click();
    await shows("Purged 2 jobs.");
    assertEquals(await mails.counts(), { waiting: 0, delayed: 0, active: 0, dead: 0 });
  });

  await t.step("gives a user exactly their own keys and leases", async () => {
    const [users, roles] = [new Users(client), new Roles(client)];
    await roles.add("shop");
    await roles.grant("shop", "read", { prefix: "orders/" });
    await roles.grant("shop", "write", { prefix: "orders/111" });
    await roles.grant("shop", "read", "config/motd");
    for (const [user, role] of [["root", "root"], ["ann", "shop"]]) {
      await users.add(user, `${user}!`);
      await users.grant(user, role);
    }
    await client.put("orders/held", "", { ttlSeconds: 600 });
    await authEnable(client);
    await field("User").fill("ann");
    await field("Password").fill("ann!");
    await button("Sign in").click();
    await link("Leases").click();
    await page.getByRole("row", { name: /of 600 s orders\/held$/ }).waitFor();
    assertEquals(await page.getByText(/config\/banner|denied/).count(), 0);
    await check("leases");
    await link("Keys").click();
    await button("config/ 1").waitFor();
    assertEquals(await page.locator(".tree > li").count(), 2);
    await go("keys?key=config/motd");
    await shows("Read-only");
    assertEquals(await button("Delete key").count(), 0);
    await go("keys?key=config/shop/settings");
    await shows("Your roles do not grant read access");
    await go("keys?prefix=orders/");
    await button("Delete prefix").click();
    assertStringIncludes(await page.getByText("read-only keys").innerText(), "110");
    await button("Delete 10 keys").click();
    await shows("Deleted 10 keys.");
    await link("Jobs").click();
    await shows("No queues with jobs were found.");
  });

  await t.step("is accessible in dark mode", async () => {
    await page.emulateMedia({ colorScheme: "dark" });
    await go("keys?key=config/motd&view=history");
    await button(/three mine$/).click();
    await field("Differences").waitFor();
    await check("keys_dark");
  });
  assertEquals(errors, []);
});
