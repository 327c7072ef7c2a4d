import { assertEquals, assertRejects } from "@std/assert";
import {
  lead,
  leaderOf,
  leasing,
  Lock,
  lock,
  namespaced,
  Queue,
  Session,
} from "../../../../src/entries/client.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { countBelow, until, withClient } from "../fixture.ts";

Deno.test("close() releases leadership and locks at once, after their signals abort", () =>
  withClient(async ({ client, connect }) => {
    const closing = connect();
    const inside = namespaced(closing, "app/");
    const held = await Lock.acquire(await Session.open(inside), "lock");
    const leading = lead(closing, "boss", ({ signal }) => aborted(signal));
    await until(async () => await leaderOf(client, "boss") !== null);
    await inside.close();
    assertEquals(held.lost.aborted, false);
    const closed = closing.close();
    assertEquals(held.lost.aborted, true);
    await Promise.all([closed, leading]);
    assertEquals([await countBelow(client, ""), await client.leases.list()], [0, []]);
  }));

Deno.test("close() gives up on a cluster that does not respond", () =>
  withClient(async ({ connect, member, pass }) => {
    const closing = connect();
    await Session.open(closing);
    member.propose = () => new Promise(() => {});
    await Promise.all([closing.close(), pass(1_000)]);
    assertEquals(closing.status.state, "closed");
  }));

/** A signal that never aborts, and its current listeners. */
function observedSignal() {
  const { signal } = new AbortController();
  const listeners = new Set();
  const [add, remove] = [signal.addEventListener, signal.removeEventListener];
  signal.addEventListener = (type, f) => (listeners.add(f), add.call(signal, type, f));
  signal.removeEventListener = (type, f) => (listeners.delete(f), remove.call(signal, type, f));
  return { signal, listeners };
}

Deno.test("lock() leaves no listener on a long-lived signal", () =>
  withClient(async ({ client }) => {
    const { signal, listeners } = observedSignal();
    await lock(client, "l", { signal }, () => assertEquals(listeners.size, 1));
    assertEquals(listeners.size, 0);
  }));

Deno.test("Queue.items() leaves no listener on a long-lived signal", () =>
  withClient(async ({ client }) => {
    const { signal, listeners } = observedSignal();
    const queue = new Queue(client, "q");
    await queue.enqueue("a");
    const items = queue.items({ signal });
    await items.next();
    assertEquals(listeners.size, 1);
    await items.return();
    assertEquals(listeners.size, 0);
  }));

Deno.test("put() with ttlSeconds keeps one lease per key, however often it is rewritten", () =>
  withClient(async ({ client }) => {
    const put = (_, i) => client.put("k", "v", { ttlSeconds: 600 + i });
    const results = await Promise.all(Array.from({ length: 50 }, put));
    assertEquals(await client.leases.list(), [(await client.get("k")).lease]);
    assertEquals(results[49].previous, null);
    const { previous } = await client.put("k", "w", { ttlSeconds: 5, previous: true });
    assertEquals(previous.text(), "v");
    await assertRejects(() => client.put("", "v", { ttlSeconds: 5 }));
    assertEquals((await client.leases.list()).length, 1);
  }));

Deno.test("put() with ttlSeconds revokes no lease that the caller uses", () =>
  withClient(async ({ client }) => {
    const { id } = await client.leases.grant(60);
    await client.put("k", "v", { lease: id });
    await client.put("k", "v", { ttlSeconds: 60 });
    await client.put("borrower", "v", { lease: (await client.get("k")).lease });
    await client.put("k", "v", { ttlSeconds: 60 });
    assertEquals([(await client.leases.list()).length, await countBelow(client, "")], [3, 2]);
  }));

Deno.test("leasing() still reads from a full store", () =>
  withClient(async ({ client, member }) => {
    await client.put("k", "v");
    await using cached = leasing(client, "leasing/");
    await cached.get("other");
    member.state.quotaBytes = 1;
    assertEquals((await cached.get("k")).text(), "v");
  }));
