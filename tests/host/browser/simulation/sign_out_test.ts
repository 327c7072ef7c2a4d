import { assert, assertEquals, assertRejects } from "@std/assert";
import { track } from "../../../support/virtual_time.ts";
import { failing, scripted } from "./scripted_tab.ts";

Deno.test(
  "signOut() ends access at once",
  scripted(async ({ as, open, root, sleep }) => {
    await open(as("ann"));
    const tab = await open(as("ann"));
    const reads = [];
    // Some responses are then on their way to the tab.
    for (let i = 0; i < 50; i++) {
      reads.push(track(tab.client.get("ann/secret", { serializable: true })));
      await sleep(0.5);
    }
    const pending = reads.filter(({ state }) => state === "pending");
    const signingOut = tab.replica.signOut();
    assertEquals(tab.shown(), "");
    await assertRejects(() => tab.client.put("team/late", ""));
    await signingOut;
    assertEquals(new Set(pending.map(({ state }) => state)), new Set(["rejected"]));
    assertEquals(await root.get("team/late"), null);
  }),
);

Deno.test(
  "a redirect at closed does not cancel a sign-out",
  scripted(async ({ as, open, browser, sleep }) => {
    const onStatus = ({ state }) => {
      if (state !== "closed") return;
      browser.localStorage.clear();
      tab.realm.end();
    };
    const tab = await open(as("ann"), { onStatus });
    tab.replica.signOut();
    await sleep(3_000);
    await assertRejects(() => open(failing));
    assert(!browser.indexedDb.contains("secret of"));
  }),
);

Deno.test(
  "a sign-out reaches a tab with other Web Locks",
  scripted(async ({ as, open, browser, sleep }) => {
    const older = await open(as("ann"));
    browser.clearSiteData(true);
    await (await open(as("ann"))).replica.signOut();
    await sleep(3_000);
    assertEquals([older.replica.status.state, older.shown()], ["closed", ""]);
  }),
);

Deno.test(
  "a sign-out reaches a cached page after the site emptied its caches",
  scripted(async ({ as, open, browser, sleep }) => {
    const cached = await open(as("ann"));
    cached.hide();
    await (await open(as("ann"))).replica.signOut();
    browser.caches.clear();
    cached.show();
    await sleep(3_000);
    assertEquals([cached.replica.status.state, cached.shown()], ["closed", ""]);
  }),
);

Deno.test(
  "a closing tab leaves no copy after a sign-out",
  scripted(async ({ as, open, browser, root, sleep }) => {
    const closing = await open(as("ann"));
    const other = await open(as("bob"));
    for (const value of ["stored", "not yet stored"]) await root.put("team/1", value);
    await sleep(100);
    closing.replica.close();
    closing.realm.freeze();
    await other.replica.signOut();
    closing.realm.resume();
    await sleep(10_000);
    assertEquals([...browser.indexedDb.databases.keys()], []);
  }),
);

Deno.test(
  "a tab that learns of a sign-out late keeps the next sign-in's copy",
  scripted(async ({ as, open, browser, sleep }) => {
    const [first, frozen, cached] = [
      await open(as("ann")),
      await open(as("ann")),
      await open(as("ann")),
    ];
    frozen.realm.freeze();
    cached.hide();
    await first.replica.signOut();
    const next = await open(as("ann"));
    await next.replica.close();
    frozen.realm.resume();
    cached.show();
    await sleep(10_000);
    assertEquals([frozen.replica.status.state, cached.replica.status.state], ["closed", "closed"]);
    assert(browser.indexedDb.contains("secret of ann"));
  }),
);

Deno.test(
  "a page reports no error if its data is cleared while it resumes",
  scripted(async ({ as, open, browser, sleep }) => {
    const errors = [];
    for (let delayMs = 6; delayMs < 20; delayMs += 2) {
      const tab = await open(as("ann"), { onError: (error) => errors.push(error.message) });
      tab.hide();
      await sleep(100);
      tab.show();
      await sleep(delayMs);
      browser.clearSiteData(false);
      await sleep(1_000);
      tab.realm.end();
    }
    assertEquals(errors, []);
  }),
);
