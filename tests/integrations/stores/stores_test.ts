import {
  assertEquals,
  assertInstanceOf,
  assertRejects,
  assertStrictEquals,
  assertThrows,
} from "@std/assert";
import { getEventListeners } from "node:events";
import { z } from "../../support/packages/zod.ts";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import {
  authEnable,
  connect,
  KvorumError,
  Live,
  liveList,
  op,
  SessionLostError,
  Users,
} from "../../../src/client/mod.ts";
import { USER_LEAVING_EVENT } from "../../../src/client/recipes/live/live.ts";
import {
  connectionStore,
  keyStore,
  listStore,
  lockStore,
  presenceStore,
} from "../../../src/integrations/stores/mod.ts";
import { setUpstream } from "../../../src/client/upstream.ts";
import { TestCluster } from "../../../src/testing/mod.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { LocalMember } from "../../support/local_member.ts";
import {
  countBelow,
  turn,
  until,
  withClient as withManualClock,
} from "../../client/recipes/fixture.ts";
import { countStreams } from "./count_streams.ts";
import { mount, valuesOf, withClient } from "./fixture.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";

Deno.test("listStore() shares a watch, which ends with its last subscriber", () =>
  withClient(async ({ client }) => {
    const streams = countStreams(client);
    await client.put("n/b", "2");
    mount(listStore(client, "never loaded")).unmount();
    const first = mount(listStore(client, { prefix: "n/" }));
    await until(() => !first.isLoading);
    const second = mount(listStore(client, { from: "n/", to: "n0" }, z.number()));
    assertEquals(valuesOf(second), [2]);
    first.unmount();
    await client.put("n/a", "1");
    await until(() => second.value.length === 2);
    assertEquals([valuesOf(first), valuesOf(second), streams.opened], [[2], [1, 2], 1]);
    second.unmount();
    await until(() => streams.open.size === 0);
    assertEquals(listStore(client, { prefix: "n/" }).getSnapshot().isLoading, true);
  }));

Deno.test("listStore() applies a burst of revisions with one notification", () =>
  withManualClock(async ({ client, pass }) => {
    let decodedCount = 0;
    const decode = (bytes) => (decodedCount++, bytes.length);
    using list = mount(listStore(client, { prefix: "n/" }, { decode }));
    await until(() => !list.isLoading);
    await using view = await Live.follow(client, { prefix: "n/" }, (keys) => keys.size);
    for (let i = 0; i < 200; i++) await client.put(`n/${i}`, "");
    await view.until((size) => size === 200);
    await pass(100);
    assertEquals([list.value.length, list.renders, decodedCount], [200, 2, 200]);
  }));

Deno.test("listStore() and liveList() equal the range after any changes", () =>
  withClient(async ({ client }) => {
    const prng = new SeededPrng(1);
    const range = { prefix: "n/" };
    using list = mount(listStore(client, range));
    // This store has no subscriber, so it misses versions of the shared view.
    const unmounted = listStore(client, range);
    await using live = await liveList(client, range, undefined, { onInvalid() {} });
    for (let round = 0; round < 60; round++) {
      await Promise.all(Array.from({ length: prng.between(1, 20) }, () => {
        const [key, kind] = [`n/${prng.between(0, 30)}`, prng.between(0, 4)];
        return kind === 0 ? client.delete(key) : client.put(key, kind === 1 ? "{" : `${round}`);
      }));
      await client.put("n/last", `${round}`);
      await until(() =>
        [list, live].every(({ value }) =>
          value.at(-1)?.value === round && value.at(-1).name === "n/last"
        )
      );
      const { kvs } = await client.range(range);
      const valid = kvs.filter((kv) => kv.text() !== "{").map((kv) => [kv.name, kv.json()]);
      const lists = [list.value, live.value, ...round % 3 ? [] : [unmounted.getSnapshot().value]];
      for (const it of lists) assertEquals(it.map(({ name, value }) => [name, value]), valid);
      assertEquals(list.error !== null, valid.length < kvs.length);
    }
  }));

Deno.test("a view refuses a field or an option that would narrow or order it", () =>
  withClient(async ({ client }) => {
    assertThrows(
      () => listStore(client, { prefix: "n/", sort: "title" }),
      TypeError,
      "no field sort",
    );
    await assertRejects(
      () => liveList(client, "a", undefined, { limit: 20 }),
      TypeError,
      "option limit",
    );
  }));

Deno.test("presenceStore() has entries that JSON.stringify accepts", () =>
  withClient(async ({ client }) => {
    using room = mount(presenceStore(client, "room", "Ann"));
    await until(() => !room.isLoading);
    const [entry] = room.value;
    assertEquals(JSON.parse(JSON.stringify(room.value)), [{
      ...entry,
      lease: entry.lease.toString(16),
    }]);
  }));

Deno.test("listStore() reports an invalid value until it is deleted", () =>
  withClient(async ({ client }) => {
    using list = mount(listStore(client, { all: true }, z.number()));
    await client.put("a", '"text"');
    await client.put("b", "2");
    await until(() => list.value.length === 1);
    const { value, error } = list;
    assertEquals(error.message, "Cannot decode the value written at revision 2");
    assertEquals(error.key, "a");
    await client.delete("a");
    await until(() => list.error === null);
    assertStrictEquals(list.value, value);
  }));

Deno.test("listStore() drops its keys when the user changes or the client closes", () =>
  withClient(async ({ client, pass }) => {
    await client.put("a", "1");
    using list = mount(listStore(client, { all: true }));
    await until(() => !list.isLoading);
    client.status.userChanged();
    assertEquals([list.value, list.isLoading], [[], true]);
    await pass(1_000);
    await until(() => list.value.length === 1);
    await client.close();
    await until(() => list.error !== null);
    assertEquals([list.value, list.error.message], [[], "the client is closed"]);
  }));

Deno.test("stores drop a leaving user's data at once, and notify after the sign-out", () =>
  withClient(async ({ client }) => {
    await client.put("a", "1");
    const stores = [
      listStore(client, "a"),
      keyStore(client, "a"),
      presenceStore(client, "room", 1),
    ];
    using mounted = new DisposableStack();
    const shown = stores.map((store) => mounted.use(mount(store)));
    await until(() => shown.every(({ isLoading }) => !isLoading));
    client.status.dispatchEvent(new Event(USER_LEAVING_EVENT));
    assertEquals(stores.map((store) => store.getSnapshot().value), [[], null, []]);
    assertEquals(shown.map(({ renders }) => renders), [1, 1, 1]);
    client.status.userChanged();
    assertEquals(shown.map(({ value }) => value), [[], null, []]);
  }));

Deno.test("presenceStore() does not notify when an update ends during a sign-out", () =>
  withClient(async ({ client }) => {
    const store = presenceStore(client, "room", 1);
    using room = mount(store);
    await until(() => !room.isLoading);
    // The server refuses this update, so no watch event follows it.
    store.update("x".repeat(2_000_000));
    client.status.dispatchEvent(new Event(USER_LEAVING_EVENT));
    await client.put("a", "1");
    await turn();
    assertEquals(room.renders, 1);
  }));

Deno.test("lockStore() is loading again after its last subscriber has left", () =>
  withClient(async ({ client }) => {
    const store = lockStore(client, "lock");
    using holder = mount(store);
    await until(() => holder.value !== null);
    holder.unmount();
    using next = mount(lockStore(client, "lock"));
    await until(() => next.value !== null);
    await turn();
    assertEquals(store.getSnapshot(), { value: null, isLoading: true, error: null });
  }));

Deno.test("listStore() removes its sign-out listeners with its last subscriber", () =>
  withClient(async ({ client }) => {
    const count = () => getEventListeners(client.status, USER_LEAVING_EVENT).length;
    using list = mount(listStore(client, "a"));
    await until(() => !list.isLoading);
    list.unmount();
    await turn();
    assertEquals(count(), 0);
  }));

Deno.test("keyStore() does not notify when the same value is written again", () =>
  withClient(async ({ client, pass }) => {
    using key = mount(keyStore(client, "a"));
    await until(() => !key.isLoading);
    assertEquals(key.value, null);
    for (const json of ["[1]", "[1]", "[1]", "false"]) {
      await client.put("a", json);
      await pass(100);
    }
    await until(() => key.value === false);
    assertEquals(key.renders, 3);
  }));

Deno.test("lockStore() hands the lock to the next store with a higher token", () =>
  withClient(async ({ client }) => {
    const first = mount(lockStore(client, "card"));
    await until(() => first.value !== null);
    const second = mount(lockStore(client, "card"));
    await until(async () => await countBelow(client, "card/") === 2);
    assertEquals([second.value, second.isLoading], [null, true]);
    first.unmount();
    await until(() => second.value !== null);
    assertEquals(
      [first.value.signal.aborted, second.value.token > first.value.token],
      [true, true],
    );
    second.unmount();
    await until(async () => await countBelow(client, "card/") === 0);
  }));

Deno.test("lockStore() reports a lost lock at once, and does not acquire it again", () =>
  withClient(async ({ client, pass }) => {
    const losses = [
      async ({ key }) => await client.leases.revoke((await client.get(key)).lease),
      () => client.status.userChanged(),
    ];
    for (const lose of losses) {
      using editor = mount(lockStore(client, "card"));
      await until(() => editor.value !== null);
      let valueAtLoss;
      editor.value.signal.addEventListener("abort", () => valueAtLoss = editor.value);
      await lose(editor.value);
      await pass(10_000);
      assertInstanceOf(editor.error, SessionLostError);
      assertEquals([valueAtLoss, editor.renders, await countBelow(client, "card/")], [null, 2, 0]);
    }
  }));

Deno.test("presenceStore() joins after an outage, publishes changes, and leaves", () =>
  withClient(async ({ client, member, pass }) => {
    const { propose } = member;
    member.propose = () => Promise.reject(new MemberError("no leader", ""));
    const store = presenceStore(client, "room", ["first"]);
    const room = mount(store);
    await pass(client.deadlineMs + 3_000);
    assertEquals(room.error.code, "DEADLINE_EXCEEDED");
    store.update(["second"]);
    member.propose = propose;
    await pass(5_000);
    assertEquals([room.error, room.value.map(({ metadata }) => metadata)], [null, [["second"]]]);

    member.propose = () => Promise.reject(new MemberError("request too large", ""));
    store.update(["second"]);
    await pass(500);
    assertEquals(room.error, null);
    store.update(["large"]);
    await until(() => room.error !== null);
    member.propose = propose;
    store.update(["third"]);
    await until(() => room.error === null && room.value[0].metadata[0] === "third");
    room.unmount();
    await until(async () => await countBelow(client, "room/") === 0);
  }));

Deno.test("A refused store reports the cause, and loads after the next connection", async () => {
  using _hashes = cheapHashes();
  await using cluster = await TestCluster.start({ members: 1 });
  const users = new Users(cluster.client);
  for (const name of ["root", "ann"]) await users.add(name, "secret");
  await users.grant("root", "root");
  await cluster.client.put("a", "1");
  await authEnable(cluster.client);
  const client = cluster.connect({ user: "ann", password: "secret" });
  using connection = mount(connectionStore(client));
  using key = mount(keyStore(client, "a"));
  await until(() => key.error !== null);
  assertEquals([key.error.code, connection.value], ["PERMISSION_DENIED", "connected"]);
  client.status.userChanged();
  assertEquals([key.isLoading, key.error], [true, null]);
  await until(() => key.error !== null);
  await users.grant("ann", "root");
  await cluster.stop(0);
  await until(() => connection.value === "lost");
  assertEquals(connection.error.code, "UNAVAILABLE");
  await cluster.restart(0);
  await until(() => key.value === 1);
  assertEquals([key.error, connection.value, connection.error], [null, "connected", null]);
  await client.close();
  await turn();
  assertEquals(connection.value, "closed");
});

Deno.test("stores report that the cluster refuses a replica's new user", () =>
  withClient(async ({ client, pass }) => {
    await client.put("a", "1");
    using key = mount(keyStore(client, "a"));
    await until(() => key.value === 1);
    const refusal = new KvorumError("PERMISSION_DENIED", "permission denied");
    client.status.userChanged();
    setUpstream(client.status, "lost", refusal);
    assertEquals([key.value, key.isLoading, key.error], [null, false, refusal]);
    assertStrictEquals(await client.put("a", "2").catch((error) => error), refusal);
    await turn();
    setUpstream(client.status, "connecting");
    assertEquals([key.isLoading, key.error], [true, null]);
    await until(async () => {
      await pass(100);
      return key.value === 1 && key.error === null;
    });
  }));

Deno.test("outside a page, a client of a path connects to no host, and says why", async () => {
  const urls = [];
  await using client = connect("/kv", { webSocket: (url) => void urls.push(url) });
  await assertRejects(() => client.get("a"), KvorumError, "a path works only in a page");
  assertEquals(urls, []);
});

Deno.test("outside a page, an endpoint that starts with // names a host", () => {
  const webSocket = (url) => {
    throw new Error(url);
  };
  assertThrows(() => connect("//host.invalid:1", { webSocket }), Error, "ws://host.invalid:1/");
});

Deno.test("two stores show the changes of one transaction in the same task", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using client = connect(() => server.connect());
  const stores = ["a", "b"].map((key) => keyStore(client, key));
  const shown = new Set();
  const render = () => shown.add(stores.map((it) => it.getSnapshot().value).join());
  using subscriptions = new DisposableStack();
  for (const store of stores) subscriptions.defer(store.subscribe(() => queueMicrotask(render)));
  for (const value of ["1", "2", "3"]) {
    // In the first rounds, the watches are still opening.
    shown.clear();
    await client.txn().do(op.put("a", value), op.put("b", value)).commit();
    await until(() => shown.has(`${value},${value}`));
  }
  assertEquals([...shown], ["3,3"]);
});
