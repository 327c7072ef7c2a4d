import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { track } from "../../../support/virtual_time.ts";
import { failing, hanging, scripted } from "./scripted_tab.ts";

const codeOf = (call) => call.then(() => "OK", ({ code }) => code);
const returning = (text: string) => () => Promise.resolve(text);
const untilLost = ({ signal }) =>
  new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
const holdLock = (tab) => track(tab.kvorum.lock(tab.client, "team/lock", untilLost));

Deno.test(
  "two users' tabs share no worker",
  scripted(async ({ as, open }) => {
    const tabs = [await open(as("ann")), await open(as("bob"))];
    assertEquals(tabs.map((tab) => tab.shown()), ["ann", "bob"]);
  }),
);

Deno.test(
  "a failed request after another user's token opens no earlier copy",
  scripted(async ({ as, open, network, sleep }) => {
    const tab = await open(as("ann"));
    const tokens = [as("bob")];
    tab.token = () => (tokens.pop() ?? failing)();
    network.cut();
    await sleep(5_000);
    assertEquals([tab.shown(), tab.userChanges], ["bob", 1]);
  }),
);

Deno.test(
  "a tab without a token does not take the user of another tab",
  scripted(async ({ as, open, sleep }) => {
    const tab = await open(as("ann"));
    tab.hide();
    await open(as("bob"));
    tab.token = failing;
    tab.show();
    await sleep(5_000);
    assertEquals(tab.shown(), "");
  }),
);

Deno.test(
  "a late token does not bring back the previous user",
  scripted(async ({ as, open, sleep }) => {
    const tab = await open(as("ann"));
    tab.token = () => sleep(3_000).then(as("ann"));
    const late = tab.replica.renewToken();
    tab.token = as("bob");
    await tab.replica.renewToken();
    tab.token = failing;
    await late;
    await sleep(3_000);
    assertEquals([tab.shown(), tab.userChanges], ["bob", 1]);
  }),
);

Deno.test(
  "a slow token after cleared site data is no change of user",
  scripted(async ({ as, open, browser, sleep }) => {
    const tab = await open(as("ann"));
    tab.token = () => sleep(6_000).then(as("ann"));
    browser.clearSiteData(true);
    await open(as("ann"));
    await sleep(10_000);
    assertEquals([tab.shown(), tab.userChanges, tab.replica.status.state], ["ann", 0, "live"]);
  }),
);

Deno.test(
  "a replica opens although every token takes 6 s",
  scripted(async ({ as, open, sleep }) => {
    const opening = track(open(() => sleep(6_000).then(as("ann"))));
    await sleep(20_000);
    assertEquals(opening.value?.shown(), "ann");
  }),
);

Deno.test(
  "a write is not resent as the next user",
  scripted(async ({ as, open, network, root, sleep }) => {
    const tab = await open(as("ann"));
    network.set("dropping responses");
    const write = track(tab.client.put("team/once", ""));
    await sleep(500);
    tab.token = as("bob");
    network.set("up");
    await sleep(5_000);
    assertEquals(
      [(await root.get("team/once")).version, write.value.name],
      [1, "OutcomeUnknownError"],
    );
  }),
);

Deno.test(
  "a lock outlasts a hung token and new permissions, but not its user",
  scripted(async ({ as, open, network, sleep }) => {
    const tab = await open(as("ann"));
    const holding = holdLock(tab);
    await sleep(1_000);
    const tokens = [hanging];
    tab.token = () => (tokens.pop() ?? as("ann"))();
    network.cut();
    await sleep(15_000);
    assertEquals(holding.state, "pending");
    tab.token = as("ann", { hasExtra: true });
    await tab.replica.renewToken();
    await sleep(15_000);
    assertEquals(holding.state, "pending");
    tab.token = as("bob");
    await tab.replica.renewToken();
    await sleep(3_000);
    assertMatch(`${holding.value}`, /^SessionLostError: .*the user has changed/);
  }),
);

Deno.test(
  "renewToken() grants a permission, and erases a revoked one's values",
  scripted(async ({ as, open, browser, sleep }) => {
    const tab = await open(as("ann"));
    for (const hasExtra of [true, false]) {
      tab.token = as("ann", { hasExtra });
      await tab.replica.renewToken();
      assertEquals(
        await codeOf(tab.client.get("extra/ann")),
        hasExtra ? "OK" : "PERMISSION_DENIED",
      );
      await sleep(3_000);
      assertEquals(browser.indexedDb.contains("extra of ann"), hasExtra);
    }
    assertEquals([tab.shown(), tab.userChanges], ["ann", 0]);
  }),
);

for (const role of ["runs the worker", "shares a worker", "has opened without a token"]) {
  Deno.test(
    `renewToken() applies a new quotaBytes in a tab that ${role}`,
    scripted(async ({ as, open, sleep }) => {
      const withQuota = (quotaBytes: number) => as("ann", { quotaBytes, ttlSeconds: 600 });
      const first = await open(withQuota(5_000));
      if (role === "has opened without a token") await first.replica.close();
      const second = await open(role === "has opened without a token" ? failing : first.token);
      const tab = role === "runs the worker" ? first : second;
      tab.token = first.token;
      await sleep(15_000);
      const holding = holdLock(tab);
      await sleep(1_000);
      const codes = [];
      for (const quotaBytes of [5_000, 50_000, 5_000, Infinity]) {
        tab.token = withQuota(quotaBytes);
        await tab.replica.renewToken();
        codes.push(await codeOf(tab.client.put(`ann/${codes.length}`, "x".repeat(10_000))));
      }
      assertEquals(codes, ["RESOURCE_EXHAUSTED", "OK", "RESOURCE_EXHAUSTED", "OK"]);
      await sleep(15_000);
      assertEquals([tab.shown(), tab.userChanges, holding.state], ["ann", 0, "pending"]);
    }),
  );
}

Deno.test(
  "renewToken() reports a failure, and keeps the login",
  scripted(async ({ as, open }) => {
    const tab = await open(as("ann"));
    tab.token = failing;
    await assertRejects(() => tab.replica.renewToken(), Error, "No token");
    tab.token = returning("Bad Gateway");
    assertEquals(await codeOf(tab.replica.renewToken()), "UNAUTHENTICATED");
    assertEquals(await codeOf(tab.client.put("team/1", "")), "OK");
    await tab.replica.close();
    assertEquals(await codeOf(tab.replica.renewToken()), "CANCELLED");
  }),
);

Deno.test(
  "userId chooses the copy that opens offline",
  scripted(async ({ as, open, network }) => {
    for (const user of ["ann", "bob"]) await (await open(as(user))).replica.close();
    network.set("offline");
    assertEquals((await open(failing, { userId: "ann" })).shown(), "ann");
    assertEquals((await open(failing)).shown(), "bob");
    await assertRejects(() => open(failing, { userId: "eve" }));
    await assertRejects(() => open(failing, { userId: "" }), TypeError, "Invalid userId");
  }),
);

Deno.test(
  "userId refuses another user's token",
  scripted(async ({ as, open, sleep }) => {
    assertEquals(await codeOf(open(as("bob"), { userId: "ann" })), "PERMISSION_DENIED");
    const tab = await open(as("ann"), { userId: "ann" });
    tab.token = as("bob");
    await sleep(30_000);
    assertEquals(
      [tab.shown(), await codeOf(tab.client.put("team/1", ""))],
      ["", "PERMISSION_DENIED"],
    );
    tab.token = as("ann");
    await sleep(15_000);
    assertEquals(tab.shown(), "ann");
  }),
);

Deno.test(
  "connectionStore() reports a replica's refusal with its own code",
  scripted(async ({ as, open, network, sleep }) => {
    const errorPage = returning("Bad Gateway");
    for (
      const [token, code] of [[as("eve"), "PERMISSION_DENIED"], [errorPage, "UNAUTHENTICATED"]]
    ) {
      const tab = await open(as("ann"));
      tab.token = token;
      network.cut();
      await sleep(30_000);
      assert(tab.connection.includes(code), `${tab.connection}`);
      assertEquals(tab.connection.slice(tab.connection.indexOf(code)), [code]);
      await tab.replica.close();
    }
  }),
);

Deno.test(
  "an empty token ends a guess for good",
  scripted(async ({ as, open, sleep }) => {
    await (await open(as("ann"))).replica.close();
    const tab = await open(failing);
    const shown = [];
    for (const token of [returning("Bad Gateway"), returning(""), failing, as("ann")]) {
      tab.token = token;
      await sleep(30_000);
      shown.push(tab.shown());
    }
    assertEquals(shown, ["ann", "", "", "ann"]);
  }),
);

Deno.test(
  "a token that was requested before Back proves no user, but locks stay",
  scripted(async ({ as, open, sleep }) => {
    const tab = await open(as("ann"));
    const holding = holdLock(tab);
    await sleep(500);
    tab.token = () => sleep(1_000).then(as("ann"));
    tab.replica.renewToken();
    tab.hide();
    await sleep(100);
    tab.token = () => sleep(7_000).then(as("ann"));
    tab.show();
    await sleep(6_000);
    assertEquals(tab.shown(), "");
    await sleep(8_000);
    assertEquals([tab.shown(), holding.state], ["ann", "pending"]);
  }),
);

Deno.test(
  "a token that arrives during an identification wins",
  scripted(async ({ as, open, network, sleep }) => {
    const tab = await open(as("ann"));
    network.set("silent");
    for (const token of [as("ann", { hasExtra: true }), as("bob")]) {
      tab.token = token;
      await tab.replica.renewToken();
      await sleep(1_000);
    }
    tab.token = failing;
    network.set("up");
    await sleep(5_000);
    assertEquals([tab.shown(), tab.userChanges], ["bob", 1]);
  }),
);

Deno.test(
  "a wait for a lock ends with its user",
  scripted(async ({ as, open, sleep }) => {
    holdLock(await open(as("bob")));
    const tab = await open(as("ann"));
    const waiting = holdLock(tab);
    await sleep(1_000);
    tab.token = as("bob");
    await tab.replica.renewToken();
    await sleep(3_000);
    assertMatch(`${waiting.value}`, /^SessionLostError: .*the user has changed/);
  }),
);

Deno.test(
  "renewToken() waits for no backoff",
  scripted(async ({ as, open, sleep }) => {
    const tab = await open(as("ann"), { userId: "ann" });
    const renewAndPut = async (token) => {
      tab.token = token;
      await tab.replica.renewToken();
      await tab.client.put("team/1", "", { deadlineMs: 3_000 });
    };
    for (const refused of [returning(""), as("bob")]) {
      tab.token = refused;
      await sleep(60_000);
      await assertRejects(() => tab.replica.renewToken());
      await renewAndPut(as("ann"));
    }
    for (let i = 0; i < 6; i++) await renewAndPut(as("ann", { hasExtra: i % 2 === 0 }));
  }),
);

Deno.test(
  "a store recovers from the error of a refused worker",
  scripted(async ({ as, open, network, root, sleep }) => {
    await root.put("team/1", "1");
    const tab = await open(as("ann"), { select: [{ prefix: "ann/" }] });
    tab.token = returning("");
    network.cut();
    await sleep(500);
    // The key is not selected, so its calls need the cluster.
    const store = tab.kvorum.keyStore(tab.client, "team/1");
    store.subscribe(() => {});
    await sleep(3_000);
    assert(store.getSnapshot().error !== null);
    tab.token = as("ann");
    await sleep(10_000);
    assertEquals(store.getSnapshot().value, 1);
  }),
);

Deno.test(
  "after Back, neither a token nor a waiter of the previous user counts",
  scripted(async ({ as, open, sleep }) => {
    const holder = await open(as("bob"));
    holdLock(holder);
    const tab = await open(returning(await as("ann", { ttlSeconds: 300 })()));
    const waiting = holdLock(tab);
    await sleep(1_000);
    tab.hide();
    await tab.replica.renewToken();
    await holder.replica.close();
    await sleep(30_000);
    tab.token = () => sleep(2_000).then(as("bob"));
    tab.show();
    await sleep(8_000);
    assertEquals([tab.shown(), waiting.value?.name], ["bob", "SessionLostError"]);
  }),
);

Deno.test(
  "one empty token does not end a guess that a token has confirmed",
  scripted(async ({ as, open, network, sleep }) => {
    await (await open(as("ann"))).replica.close();
    const tab = await open(failing);
    for (const token of [as("ann"), returning("")]) {
      tab.token = token;
      network.cut();
      await sleep(5_000);
    }
    assertEquals(tab.userChanges, 0);
  }),
);

Deno.test(
  "renewToken() with a token that was refused keeps the backoff",
  scripted(async ({ as, open, sleep }) => {
    const tab = await open(returning(await as("ann")()));
    await sleep(25_000);
    await tab.replica.renewToken();
    await sleep(5_000);
    await tab.replica.renewToken();
    assertEquals(tab.replica.status.state, "refused");
  }),
);

Deno.test(
  "another user's token at pageshow empties the views",
  scripted(async ({ as, open, sleep }) => {
    const tab = await open(as("ann"));
    tab.hide();
    await sleep(100);
    tab.token = () => sleep(500).then(as("bob"));
    tab.show();
    const renewing = tab.replica.renewToken();
    tab.token = failing;
    await renewing;
    assertEquals(tab.shown(), "");
    await sleep(5_000);
    assertEquals(tab.shown(), "");
  }),
);
