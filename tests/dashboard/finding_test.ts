/** The pages of locks, leases, databases, users and metrics in Chromium. */
import { assert, assertEquals } from "@std/assert";
import {
  authStatus,
  databaseCreate,
  databaseUrl,
  Lock,
  Roles,
  Session,
} from "../../src/client/mod.ts";
import { lacks } from "../support/programs.ts";
import { until } from "../support/until.ts";
import { axeViolations } from "./page_checks.ts";
import { servedDashboard } from "./served_dashboard.ts";

Deno.test("The dashboard's pages", { ignore: lacks("chromium") }, async (t) => {
  await using dashboard = await servedDashboard();
  const { url, cluster, client, page, open, button, field, shows, pictures } = dashboard;
  const link = (name) => page.getByRole("link", { name, exact: true });
  const heading = (name) => page.getByRole("heading", { name, exact: true });
  const times = (count, make) => Promise.all(Array.from({ length: count }, (_, i) => make(i)));

  await t.step("name an expiring Deno KV entry, and filter entries by prefix", async () => {
    const { token } = await databaseCreate(client, "shop");
    Deno.env.set("DENO_KV_ACCESS_TOKEN", token);
    using kv = await Deno.openKv(databaseUrl(url, "shop"));
    Deno.env.delete("DENO_KV_ACCESS_TOKEN");
    await kv.set(["carts", 7], "mine", { expireIn: 600_000 });
    await kv.set(["carts", 8], "theirs");
    await kv.set(["cartstand"], "other");
    await open("leases");
    await page.getByRole("row", { name: 'Deno KV entry ["carts", 7]' }).getByRole("link").click();
    await link('Deno KV entry ["carts", 7]').waitFor();
    await pictures("entry_lease");
    await link('Deno KV entry ["carts", 7]').click();
    await page.getByText("Entries", { exact: true }).click();
    const entries = page.locator(".entries-of dt");
    for (const [prefix, count] of [["", 3], ["carts", 2], ['["carts", 8]', 1]]) {
      await until(() => button("Refresh").isEnabled());
      await field("Key prefix").fill(prefix);
      await button("Filter").click();
      await until(async () => await entries.count() === count);
    }
    assertEquals(await entries.innerText(), '["carts", 8]');
    await pictures("entry_filter");
  });

  await t.step("find every lock and lease among many", async () => {
    const leases = await times(249, () => client.leases.grant(600));
    await using session = await Session.open(client);
    await times(50, (i) => Lock.acquire(session, `job${i}`));
    await Lock.acquire(session, "nightly");
    await open("locks");
    await shows("1 to 50 of 51");
    await link("Next").click();
    await heading("nightly").waitFor();
    assertEquals(await axeViolations(page), []);
    await pictures("locks");

    await open("leases?page=5");
    await link("Next").waitFor();
    await shows("201 to 250 of 251");
    await link("Next").click();
    await shows("251 to 251 of 251");
    const id = leases[0].id.toString(16);
    await field("Lease ID").fill(id);
    await button("Find").click();
    await shows("of 600 s left, 0 keys");
    assertEquals(await axeViolations(page), []);
    await pictures("leases");
  });

  await t.step("ask before a grant takes access away, and show a failure in view", async () => {
    const roles = new Roles(client);
    await times(8, (i) => roles.add(`role${i}`));
    await roles.grant("role0", "readwrite", { prefix: "a/" });
    const accessOf = async () => (await roles.permissions("role0")).map(({ access }) => access);
    await open("users");
    const card = page.getByRole("listitem", { name: "Role role0" });
    await card.getByLabel("Key", { exact: true }).fill("a/");
    await card.getByRole("button", { name: "Grant" }).click();
    await shows("Replace “read and write” with “read” for a/…?");
    assertEquals(await accessOf(), ["readwrite"]);
    await pictures("replace_grant");
    await button("Yes, replace").click();
    await until(async () => `${await accessOf()}` === "read");

    await field("New role").fill("role0");
    await button("Add role").click();
    const { y } = await page.getByText("Role name already exists").boundingBox();
    assert(y >= 0 && await page.evaluate("scrollY") > 0, `${y}`);
    await pictures("role_exists");
  });

  await t.step("refuse a mistyped password for root", async () => {
    await page.getByLabel("Password for root").fill("secret");
    const repetition = page.getByLabel("Repeat the password").first();
    await repetition.fill("secert");
    await button("Enable authentication").click();
    assertEquals(await repetition.evaluate((it) => it.validationMessage), "The passwords differ.");
    assertEquals(await page.getByRole("dialog").count(), 0);
    assertEquals((await authStatus(client)).isEnabled, false);
  });

  await t.step("show no traffic while no member responds", async () => {
    await open("");
    const figures = page.getByRole("region", { name: "Key figures" }).locator("dd");
    await until(async () => {
      await client.put("a", "");
      return !(await figures.allInnerTexts()).slice(1, 4).includes("–");
    });
    await cluster.members[0].end("SIGKILL");
    await until(async () => `${(await figures.allInnerTexts()).slice(0, 4)}` === "0 of 1,–,–,–");
    await pictures("outage");
  });
});
