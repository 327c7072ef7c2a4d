/** The Keys page in Chromium: what it shows and claims is what the store holds. */
import { assert, assertEquals } from "@std/assert";
import { lacks } from "../support/programs.ts";
import { until } from "../support/until.ts";
import { servedDashboard } from "./served_dashboard.ts";

Deno.test("The dashboard's editor", { ignore: lacks("chromium") }, async (t) => {
  await using dashboard = await servedDashboard();
  const { client, page, open, button, field, shows, hides, holdResponses, pictures } = dashboard;
  const stored = async (key) => (await client.get(key))?.text();
  const ttlOf = async (key) =>
    (await client.leases.state((await client.get(key)).lease)).ttlSeconds;
  const untilEditorHas = (text) => until(async () => await field("Value").innerText() === text);
  const expiry = page.getByLabel("Expiry");
  const isUnchosen = () => expiry.evaluate((select) => select.validity.valueMissing);
  async function edit(key, text) {
    await open(`keys?key=${key}`);
    await page.getByRole("heading", { name: key, exact: true }).waitFor();
    await field("Value").fill(text);
    await button("Discard changes").waitFor();
  }

  await t.step("derives the text column of the Hex view from the digits", async () => {
    await client.put("bytes", Uint8Array.of(0xff, 0x01, 0x61));
    await edit("bytes", "ff 01 61 # ..b");
    await button("Save").click();
    await shows("Invalid hex at line 1");
    await field("Value").fill("FF0162");
    await page.locator('.cm-line[data-text$=" ..b"]').waitFor();
    await button("Save").click();
    await shows("Saved bytes");
    assertEquals((await client.get("bytes")).value, Uint8Array.of(0xff, 0x01, 0x62));
    await untilEditorHas("ff 01 62");
    await pictures("hex");
  });

  await t.step("refuses white space that it would not store, and withdraws 'Saved'", async () => {
    await client.put("json", '{"a":1, "b": 2}');
    await edit("json", '{"c":0,"a":1,"b":2}');
    await button("Save").click();
    await shows("Saved json");
    assertEquals(await stored("json"), '{"c": 0, "a":1, "b": 2}');
    await untilEditorHas('{\n  "c": 0,\n  "a": 1,\n  "b": 2\n}');
    await field("Value").fill('{"c":0,   "a":1,"b":2}');
    await button("Save").click();
    await shows("Change its white space in the Text view");
    await hides("Saved json");
    assertEquals((await client.get("json")).version, 2);
    await pictures("white_space");
    await button("Discard changes").click();
  });

  await t.step("keeps the bytes when only the expiry changes", async () => {
    await client.put("lines", '{"a":\n1}');
    await open("keys?key=lines");
    await untilEditorHas('{"a":\n1}');
    await button("JSON").click();
    await expiry.selectOption("ttl");
    await button("Save").click();
    await shows("Saved lines");
    assertEquals([await stored("lines"), await ttlOf("lines")], ['{"a":\n1}', 3600]);
  });

  await t.step("keeps a lease that another client has attached meanwhile", async () => {
    await client.put("leased", "first");
    await edit("leased", "mine");
    await client.put("leased", "theirs", { lease: (await client.leases.grant(500)).id });
    await button("Save").click();
    await button("Overwrite").click();
    await shows("Saved leased");
    assertEquals([await stored("leased"), await ttlOf("leased")], ["mine", 500]);
  });

  await t.step("asks for the expiry of a key that it creates again", async () => {
    await edit("leased", "again");
    await client.delete("leased");
    await button("Save").click();
    await button("Create it again").click();
    assert(await isUnchosen());
    await pictures("create_again");
    await expiry.selectOption("ttl");
    await button("Create it again").click();
    await shows("Saved leased");
    assertEquals([(await client.get("leased")).version, await ttlOf("leased")], [1, 3600]);
  });

  await t.step("discards the unsaved edit of a key that it deletes", async () => {
    await edit("leased", "unsaved");
    await button("Delete key").click();
    await shows("This also discards your unsaved edit.");
    await button("Delete").click();
    await shows("This key does not exist.");
    assertEquals(await page.getByText(/has changed|Discard changes/).count(), 0);
  });

  await t.step("asks for the expiry of a deleted key that it restores", async () => {
    await open("keys?key=leased&view=history");
    await page.getByRole("button", { name: /^Revision \d+ \(expires\) again/ }).click();
    await button("Revert to this version").click();
    assert(await isUnchosen());
    await pictures("restore");
    await expiry.selectOption("ttl");
    await page.getByLabel("seconds").fill("700");
    await button("Revert to this version").click();
    await shows("Reverted leased");
    assertEquals([(await client.get("leased")).version, await ttlOf("leased")], [1, 700]);
  });

  await t.step("keeps a new key's expiry, and gives it the text typed during Create", async () => {
    await open("keys?view=new");
    await field("Key").fill("fresh");
    await field("Value").fill("first");
    await expiry.selectOption("ttl");
    await page.getByLabel("seconds").fill("900");
    await page.getByRole("link", { name: "Close" }).click();
    await page.getByRole("link", { name: "New key" }).click();
    await untilEditorHas("first");
    const release = holdResponses();
    await button("Create").click();
    await field("Value").fill("second");
    release();
    await shows("Your later edit is not saved yet.");
    await button("Save").waitFor();
    assertEquals([await stored("fresh"), await ttlOf("fresh")], ["first", 900]);
    await page.getByRole("link", { name: "New key" }).click();
    await button("Create").waitFor();
    assertEquals(await button("Discard changes").count(), 0);
    await open("keys?key=fresh");
    await button("Save").click();
    await until(async () => await stored("fresh") === "second");
    assertEquals(await ttlOf("fresh"), 900);
  });

  await t.step("searches again when Search is pressed again", async () => {
    await open("keys?search=needle");
    await shows("0 matches");
    await client.put("needle", "");
    await button("Search").click();
    await shows("1 match ");
  });

  await t.step("turns back when the only key of a page is deleted", async () => {
    await Promise.all(Array.from({ length: 51 }, (_, i) => client.put(`page/${100 + i}`, "")));
    await open("keys?prefix=page/&key=page/150");
    await page.getByRole("link", { name: "150", exact: true }).waitFor();
    await button("Delete key").click();
    await button("Delete").click();
    await page.getByRole("link", { name: "149", exact: true }).waitFor();
    assertEquals(await page.getByText("No keys.").count(), 0);
  });
});
