/** Requests to a paged store in which thousands of leases are due at once. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { PagedLoader } from "../../../src/backend/serverless/paged/paged_loader.ts";
import { openKv } from "../../../src/extras/deno_kv/mod.ts";
import { PAGED_BOUNDS } from "../../../src/core/mvcc/paged/paged_containers.ts";
import {
  alarms,
  compare,
  defragment,
  type KvorumClient,
  KvorumError,
  op,
  status,
  type Store,
  Users,
} from "../../../src/entries/serverless.ts";
import { FEED } from "../../../src/proto/feed.ts";
import { MemoryPages } from "../../core/mvcc/paged/memory_pages.ts";
import { Deployment, NEAR } from "./deployment.ts";

/** Ten entries expire this many leases. */
const BACKLOG = 2_500;
const SEARCHED_KEYS_MAX = PAGED_BOUNDS.searchedKeysMax;
const SERIALIZABLE = { serializable: true };

const pagesOf = new WeakMap();

async function openPaged(deployment: Deployment, appendMs = () => NEAR.requestMs) {
  const policy = { isDefault: true, converts: false };
  const pages = Object.assign(new MemoryPages(), { policy, reset() {}, reserve: () => true });
  pagesOf.set(deployment, pages);
  Object.assign(deployment.database, { loader: new PagedLoader(pages), isExclusive: true });
  const { store } = await deployment.open({
    fate: (method) => method === "append" ? { ...NEAR, requestMs: appendMs() } : NEAR,
  });
  return store;
}

/**
 * Sleeps until a backlog is due, and behind it the leases of "due/1", and of "due/2" and "due/3".
 */
async function buildBacklog(deployment: Deployment, { client }: Store) {
  await client.txn().do(op.delete({ all: true }), op.put("kept", "v")).commit();
  await Promise.all(Array.from({ length: BACKLOG }, () => client.leases.grant(10)));
  const [{ id: single }, { id: shared }] = [
    await client.leases.grant(11),
    await client.leases.grant(11),
  ];
  await client.put("due/1", "v", { lease: single });
  for (const key of ["due/2", "due/3"]) await client.put(key, "v", { lease: shared });
  await deployment.sleep(20_000);
  return { single, shared };
}

function putMany(client: KvorumClient, prefix: string, count: number, options = {}) {
  return Promise.all(Array.from({ length: count }, (_, i) => client.put(prefix + i, "", options)));
}

type Request = (client: KvorumClient, single: bigint, shared: bigint) => Promise<unknown>;
const codeOf = (call: Promise<unknown>) => call.then(() => "OK", ({ code }) => code);
const succeeds = async (txn: { commit(): Promise<{ succeeded: boolean }> }) =>
  (await txn.commit()).succeeded;

/** Each request, and its result once all due leases have expired. */
const OVERTAKING: Record<string, [Request, unknown]> = {
  "get of another key": [async (it) => (await it.get("kept"))?.text(), "v"],
  "get": [(it) => it.get("due/1"), null],
  "serializable get": [(it) => it.get("due/2", SERIALIZABLE), null],
  "count": [async (it) => (await it.range({ all: true }, { countOnly: true })).count, 1],
  "comparison": [(it) => succeeds(it.txn().when(compare.exists("due/1"))), false],
  "put": [async (it) => (await it.put("due/1", "", { previous: true })).previous, null],
  "put on a lease": [(it, lease) => codeOf(it.put("new", "", { lease })), "NOT_FOUND"],
  "delete": [async (it) => (await it.delete({ prefix: "due/" })).deleted, 0],
  "set if absent": [
    (it) => succeeds(it.txn().when(compare.missing("due/3")).do(op.put("a", ""))),
    true,
  ],
  "read in a write": [async (it) => {
    const { results } = await it.txn().do(op.put("a", ""), op.get("due/1")).commit();
    return results[1];
  }, null],
  "delete in the other branch": [async (it) => {
    const txn = it.txn().when(compare.missing("kept")).otherwise(op.delete("due/1"));
    return (await txn.commit()).results[0].deleted;
  }, 0],
  "renewal": [async (it, lease) => await it.leases.renew(lease) > 0, false],
  "revocation": [(it, lease) => codeOf(it.leases.revoke(lease)), "NOT_FOUND"],
  "lease state": [async (it, _, id) => (await it.leases.state(id, { keys: true })).keys, []],
};

Deno.test("a request overtakes a backlog of expiries, and sees none of it", async () => {
  await new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    for (const [name, [request, expected]] of Object.entries(OVERTAKING)) {
      const { single, shared } = await buildBacklog(deployment, store);
      assertEquals(await request(store.client, single, shared), expected, name);
      assert(store.nextDueMs !== null, `${name} has waited for the backlog`);
      await deployment.sleep(1_000);
      assertEquals(store.nextDueMs, null, `the backlog has stopped after ${name}`);
    }
  });
});

Deno.test("a request that may see any lease waits for the backlog, and holds up no other", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    const { client } = store;
    await buildBacklog(deployment, store);
    const listing = client.leases.list();
    await client.put("k", "v");
    assert(store.nextDueMs !== null);
    assertEquals(await listing, []);
  }));

Deno.test("a read or delete of many keys sees no expired key either", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    const { client } = store;
    const count = async () => (await client.range({ prefix: "due/" }, { countOnly: true })).count;
    for (const request of [count, async () => (await client.delete({ prefix: "due/" })).deleted]) {
      await putMany(client, "due/many/", SEARCHED_KEYS_MAX);
      await Promise.all(Array.from({ length: BACKLOG }, () => client.leases.grant(10)));
      await client.put("due/last", "", { ttlSeconds: 11 });
      await deployment.sleep(20_000);
      assertEquals(await request(), SEARCHED_KEYS_MAX);
    }
  }));

Deno.test("a read of too many ranges to search for their leases waits for all leases", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    const { client } = store;
    // Each range is compared with each leased key, up to a million times in all.
    await putMany(client, "due/many/", 8_000, { lease: (await client.leases.grant(99)).id });
    await Promise.all(Array.from({ length: BACKLOG }, () => client.leases.grant(10)));
    await client.put("due/last", "", { ttlSeconds: 11 });
    await deployment.sleep(20_000);
    const counts = Array(128).fill(op.range({ prefix: "due/" }, { countOnly: true }));
    const { results } = await client.txn().do(...counts).commit();
    assertEquals(results[0].count, 8_000);
  }));

Deno.test("a large range waits for all of its own leases, and for no others", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    const { client } = store;
    await putMany(client, "seen/kept/", SEARCHED_KEYS_MAX);
    await putMany(client, "seen/due/", 600, { ttlSeconds: 15 });
    await putMany(client, "other/", BACKLOG, { ttlSeconds: 10 });
    const { revision: before } = await client.put("kept", "");
    await deployment.sleep(20_000);
    const { count, revision } = await client.range({ prefix: "seen/" }, { countOnly: true });
    assertEquals(count, SEARCHED_KEYS_MAX);
    // Each lease takes a revision. The first entry expires 250 others, and three more hold the
    // range's.
    assert(revision - before <= 1_000, `${revision - before}`);
  }));

Deno.test("Deno KV and the status overtake a backlog", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    await buildBacklog(deployment, store);
    await status(store.client);
    using kv = await openKv(store.client);
    await kv.set(["key"], 1);
    assertEquals([(await kv.get(["key"])).value, store.nextDueMs !== null], [1, true]);
  }));

/**
 * Each gets a store of its own, because the first use of a call may take other steps than the next.
 */
const UNRELATED: Record<string, (client: KvorumClient) => Promise<unknown>> = {
  "an expiring put": (it) => it.put("new", "", { ttlSeconds: 600 }),
  "an increment": (it) => it.increment("new"),
  "a new user": (it) => new Users(it).add("user", null),
  "a read replica's check of its rights": (it) => it.call(FEED.Rights, () => ({}), () => {}),
  "the list of alarms": alarms,
  "a defragmentation": defragment,
};

for (const [title, request] of Object.entries(UNRELATED)) {
  Deno.test(`${title} overtakes a backlog`, () =>
    new Deployment().run(async (deployment) => {
      await using store = await openPaged(deployment);
      const { client } = store;
      await putMany(client, "due/", 2 * BACKLOG, { ttlSeconds: 10 });
      const { revision: before } = await client.put("kept", "");
      // By then the client has forgotten the store's feature level.
      await deployment.sleep(3_600_000);
      await request(client);
      // Each lease takes a revision.
      const expiredCount = (await client.put("kept", "")).revision - before;
      assert(expiredCount < 2 * BACKLOG, `${expiredCount} leases have expired first`);
    }));
}

Deno.test("a write waits until all the leases that it can see have expired", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    await putMany(store.client, "seen/", 600, { ttlSeconds: 15 });
    await Promise.all(Array.from({ length: BACKLOG }, () => store.client.leases.grant(10)));
    await deployment.sleep(20_000);
    assertEquals((await store.client.delete({ prefix: "seen/" })).deleted, 0);
    assert(store.nextDueMs !== null);
  }));

Deno.test("no write in a backlog falls between the parts of a very large lease", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    const { client } = store;
    const { lease } = await leaseOf(client, 15);
    await Promise.all(Array.from({ length: BACKLOG }, () => client.leases.grant(10)));
    for (let i = 0; i < 60; i++) await client.put(`large/${i}`, new Uint8Array(7e5), { lease });
    await deployment.sleep(20_000);
    // This write moves the lease ahead of the backlog, and the others arrive while it is revoked.
    const writes = [client.put("large/0", "")];
    for (let i = 0; i < 10; i++) {
      await deployment.sleep(10);
      writes.push(client.put("other", ""));
    }
    for (const { revision } of await Promise.all(writes)) {
      const { count } = await client.range({ prefix: "large/" }, { revision, countOnly: true });
      assert(count === 1 || count === 60, `${count}`);
    }
  }));

Deno.test("a write whose own leases fill an entry waits for a lease that is partly revoked", () =>
  new Deployment().run(async (deployment) => {
    let appendMs = NEAR.requestMs;
    await using store = await openPaged(deployment, () => appendMs);
    const { client } = store;
    const { lease } = await leaseOf(client, 10);
    for (let i = 0; i < 60; i++) await client.put(`large/${i}`, new Uint8Array(7e5), { lease });
    // These keep the leases of "seen/" out of the entries of the large one.
    await Promise.all(Array.from({ length: BACKLOG }, () => client.leases.grant(12)));
    await putMany(client, "seen/", 250, { ttlSeconds: 15 });
    await deployment.sleep(20_000);
    appendMs = 200;
    // This read starts the revocation, and returns after its first part.
    await client.get("other");
    const { revision } = await client.delete({ prefix: "seen/" });
    assertEquals(
      (await client.range({ prefix: "large/" }, { revision, countOnly: true })).count,
      0,
    );
  }));

Deno.test("runDue() outlasts a backlog that takes longer than a request may", () =>
  new Deployment().run(async (deployment) => {
    let appendMs = NEAR.requestMs;
    await using store = await openPaged(deployment, () => appendMs);
    await buildBacklog(deployment, store);
    appendMs = 2_000;
    await store.runDue();
    assertEquals(store.nextDueMs, null);
  }));

Deno.test("a read-only paged store hides expired keys, or fails if they are too many to find", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    const { client } = store;
    const count = async (prefix: string) =>
      (await client.range({ prefix }, { countOnly: true })).count;
    await putMany(client, "many/", SEARCHED_KEYS_MAX + 1, await leaseOf(client, 100));
    const { lease } = await leaseOf(client, 10);
    for (const key of ["many/0", "few/due"]) await client.put(key, "", { lease });
    const { revision } = await client.put("few/kept", "");
    await client.put("other", "");
    deployment.database.isReadOnly = true;
    await deployment.sleep(20_000);
    assertEquals([await count("few/"), await count("many/")], [1, SEARCHED_KEYS_MAX]);
    assertEquals((await client.leases.state(lease, { keys: true })).keys, []);

    await deployment.sleep(100_000);
    assertEquals([await count("few/"), await client.get("many/1")], [1, null]);
    const all = { prefix: "many/" };
    await assertRejects(() => client.range(all), KvorumError, "read-only");
    await assertRejects(() => client.txn().do(op.range(all)).commit(), KvorumError, "read-only");
    assertEquals((await client.range(all, { revision })).count, SEARCHED_KEYS_MAX + 1);
  }));

async function leaseOf(client: KvorumClient, ttlSeconds: number) {
  return { lease: (await client.leases.grant(ttlSeconds)).id };
}

Deno.test("on nearly full storage, a write waits for the expiries that did not fit its entry", () =>
  new Deployment().run(async (deployment) => {
    await using store = await openPaged(deployment);
    const { client } = store;
    for (let at = 0; at < 60; at++) await client.put(`due/${at}`, "", { ttlSeconds: 10 });
    await deployment.sleep(20_000);
    // For a moment, the storage has room for the delete but not for all expiries.
    let refusalsLeft = 2, roomBytes;
    pagesOf.get(deployment).reserve = (byteCount) =>
      byteCount <= (roomBytes ??= byteCount) || refusalsLeft-- <= 0;
    assertEquals((await client.delete("due/59")).deleted, 0);
    assert(refusalsLeft <= 0);
  }));
