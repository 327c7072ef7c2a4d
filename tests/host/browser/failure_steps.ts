/** Steps that inject failures into a tab of `life_page.ts`. */
import { assertEquals, assertMatch } from "@std/assert";
import type { KvorumClient } from "../../../src/client/mod.ts";
import { inPage } from "../../backend/serverless/indexeddb/site.ts";
import { TcpProxy } from "../../support/tcp_proxy.ts";
import { until } from "../../support/until.ts";
import type { Tab } from "./driven_page.ts";

/**
 * `replaceOnce` runs a function in place of the next request of a method whose arguments pass a
 * test. `tryToRead` resolves with the error of a read, if any, however long the connection takes to
 * open.
 */
const HELPERS = `
const replaceOnce = (method, test, replacement) => {
  const original = IDBObjectStore.prototype[method];
  IDBObjectStore.prototype[method] = function (...values) {
    if (!test(...values)) return original.apply(this, values);
    IDBObjectStore.prototype[method] = original;
    return replacement(this, ...values);
  };
};
const fail = () => {
  throw new Error("injected");
};
const tryToRead = async (database) => {
  const error = await database.readSnapshot().then(() => "", String);
  return error.includes("did not open within") ? await tryToRead(database) : error;
};
const connectTwice = async (name) => {
  const databases = [0, 1].map(() => kvorum.indexedDbDatabase({ name }));
  for (const database of databases) await tryToRead(database);
  return databases;
};`;

/**
 * Run it in Firefox, which stores the rest of a committed transaction in which a request has
 * failed.
 */
export async function checkFailedRequests(t: Deno.TestContext, tab: Tab): Promise<void> {
  await t.step("a database whose creation failed once rejects its successor", async () => {
    const script = `${HELPERS}
      const [database, successor] = [0, 1].map(() => kvorum.indexedDbDatabase({ name: "id" }));
      // The second request fails, because its key exists.
      replaceOnce("put", (_, key) => key === "id", (head) => (head.add(0, 0), head.add(0, 0)));
      await tryToRead(database);
      await tryToRead(database);
      // Safari loses a connection like this, without an event.
      replaceOnce("get", () => true, (head, key) => (head.transaction.db.close(), head.get(key)));
      await tryToRead(database);
      indexedDB.deleteDatabase("kvorum-store:id");
      await tryToRead(successor);
      await tryToRead(database);
      return await tryToRead(database);`;
    assertMatch(await inPage(tab, script), /was deleted while the store was open/);
  });

  await t.step("an append whose last request throws stores nothing", async () => {
    const script = `${HELPERS}
      const [writer, reader] = await connectTwice("append");
      const { tip } = await writer.read(1);
      replaceOnce("put", (_, key) => key === "tip", fail);
      const append = { after: tip, entryId: "a", bytes: Uint8Array.of(1), takenMail: [] };
      return [await writer.append(append).catch(String), (await reader.read(1)).entries.length];`;
    assertEquals(await inPage(tab, script), ["Error: injected", 0]);
  });

  await t.step("a lease that cannot be untied is not taken for abandoned", async () => {
    const script = `${HELPERS}
      // A tab that is newer than the database uses its Web Locks without a probe, which can time
      // out.
      replaceOnce("put", (_, key) => key === "existedMs", (head, _, key) => head.put(0, key));
      const [holder, other] = await connectTwice("untie");
      const warning = new Promise((resolve) => holder.onWarning = resolve);
      const tie = holder.tabs.tie(1n, 3600000, () => {});
      replaceOnce("put", (_, key) => key[0] === "lease", (head, ...values) => {
        tie.stop();
        return head.put(...values);
      });
      replaceOnce("delete", (key) => key[0] === "lease", fail);
      return [(await warning).cause.message, (await other.read(1)).abandonedLeases.length];`;
    assertEquals(await inPage(tab, script), ["injected", 0]);
  });
}

interface Site {
  readonly clientUrl: string;
  readonly client: KvorumClient;
}

/** Online, the cluster's denial would empty the view too. */
export async function checkOfflineUserChange(
  t: Deno.TestContext,
  site: Site,
  tab: Tab,
): Promise<void> {
  await t.step("a page that resumes offline drops the keys of the previous user", async () => {
    await using wire = new TcpProxy(Number(new URL(site.clientUrl).port));
    const transition = (type: string) =>
      `dispatchEvent(new PageTransitionEvent("${type}", { persisted: true }));`;
    await site.client.put("mail/ann", "");
    await inPage(
      tab,
      `globalThis.token = "ann";
      globalThis.replica = await kvorum.openBrowserReplica(
        { worker: "/worker.js", endpoints: ["${wire.url}"], token: () => token });
      globalThis.view = await kvorum.Live.follow(replica.client, { prefix: "mail/" }, (it) => it.size);`,
    );
    await until(() => inPage(tab, "return view.value === 1;"));
    await inPage(tab, transition("pagehide"));
    await until(() => inPage(tab, 'return replica.status.reason === "the page was suspended";'));
    wire.refuses = true;
    wire.cut();
    assertEquals(
      await inPage(tab, `token = "bob"; ${transition("pageshow")} return view.value;`),
      1,
    );
    await until(() => inPage(tab, "return view.value === 0;"));
    await inPage(tab, "await view.close(); await replica.close();");
  });
}
