import { assertEquals, assertRejects, assertStrictEquals, assertThrows } from "@std/assert";
import {
  KvorumError,
  Live,
  liveConfiguration,
  liveList,
  Presence,
  setWarningHandler,
  typed,
} from "../../../../src/client/mod.ts";
import { forgetWarnings } from "../../../../src/platform/warnings.ts";
import { CommandKind } from "../../../../src/proto/command.ts";
import { MemberError } from "../../../../src/backend/errors.ts";
import { countBelow, testOnBoth, until, watched, withClient } from "../fixture.ts";

testOnBoth("liveConfiguration() has each setting with its default's type", async ({ client }) => {
  const defaults = { port: 80, greeting: "hi", isOpen: false, hosts: ["a"], limits: { rate: 1 } };
  await client.put("web/port", "8080");
  await client.put("web/portrait", "1");
  await using web = await liveConfiguration(client, "web/", defaults);
  assertEquals(web.value, { ...defaults, port: 8080 });
  const rows: [string, string, unknown][] = [
    ["isOpen", "true", true],
    ["greeting", "7", "7"],
    ["hosts", '["b","c"]', ["b", "c"]],
    ["limits", '{"rate":2}', { rate: 2 }],
    ["isOpen", "FALSE", false],
  ];
  for (const [name, text, value] of rows) {
    await client.put(`web/${name}`, text);
    await web.until((settings) =>
      JSON.stringify(Reflect.get(settings, name)) === JSON.stringify(value)
    );
  }
  await client.delete({ prefix: "web/" });
  await web.until(({ greeting }) => greeting === "hi");
  assertEquals(web.value, defaults);
});

Deno.test("liveConfiguration() never takes an invalid setting for its default", () =>
  withClient(async ({ client }) => {
    const defaults = { port: 80, name: "", any: null };
    await client.put("web/port", "many");
    const error = await assertRejects(() => liveConfiguration(client, "web/", defaults));
    assertEquals(
      [/"web\/port".*onInvalid/.test(error.message), /many/.test(error.message)],
      [true, false],
    );

    const invalid = [];
    const onInvalid = (_error, { name }) => invalid.push(name);
    await using web = await liveConfiguration(client, "web/", defaults, { onInvalid });
    assertEquals(web.value.port, 80);
    for (
      const [name, text] of [["port", "81"], ["port", "null"], ["any", "[1]"], ["name", " a "]]
    ) {
      await client.put(`web/${name}`, text);
    }
    assertEquals(await web.until(({ name }) => name !== ""), { port: 81, name: " a ", any: [1] });
    assertEquals(invalid, ["web/port", "web/port"]);
    await client.delete("web/port");
    await web.until(({ port }) => port === 80);
  }));

Deno.test("Live ends on close, with its client, and when its function throws", () =>
  withClient(async ({ client }) => {
    const count = (keys: ReadonlyMap<string, unknown>) => {
      if (keys.size > 1) throw new RangeError("mine");
      return keys.size;
    };
    const closed = await Live.follow(client, { all: true }, count);
    await closed.close();
    assertEquals([closed.value, closed.ended.aborted], [0, true]);
    const failed = await Live.follow(client, { all: true }, count);
    await client.put("a", "");
    await client.put("b", "");
    await assertRejects(() => failed.until((size) => size > 1), RangeError, "mine");
    assertThrows(() => failed.value, RangeError, "mine");
    assertEquals(failed.getSnapshot(), 1);
    await client.delete("b");
    const open = await Live.follow(client, { all: true }, count);
    await client.close();
    const error = await assertRejects(() => open.until((size) => size > 1), KvorumError);
    assertStrictEquals(open.ended.reason, error);
    assertEquals(error.message, "the client is closed");
    await assertRejects(() => Live.follow(client, { all: true }, count), KvorumError, "closed");
  }));

Deno.test("Presence lists all participants, and rejoins after a lost session", () =>
  withClient(async ({ client, pass }) => {
    const ann = await Presence.join(client, "room", { name: "Ann" });
    const bob = await Presence.join(client, "room", { name: "Bob" });
    const names = (all: Presence["value"]) =>
      all.map((each) => Object(each.metadata).name).sort().join();
    assertEquals(names(await ann.until((all) => all.length === 2)), "Ann,Bob");
    await bob.update({ name: "Bobby" });
    await ann.until((all) => names(all) === "Ann,Bobby");
    const lease = bob.value.find(({ address }) => address === bob.id)!.lease;
    await client.leases.revoke(lease);
    await ann.until((all) => names(all) === "Ann");
    await pass(10_000);
    await until(() => names(ann.value) === "Ann,Bobby");
    await bob.close();
    await ann.until((all) => names(all) === "Ann");
    await ann.close();
    assertEquals(await countBelow(client, "room/"), 0);
  }));

Deno.test("Presence publishes the latest update across a lost session", () =>
  withClient(async ({ client, member, pass }) => {
    await using ann = await Presence.join(client, "room", "here");
    const saysOnly = (metadata: string) => (all: Presence["value"]) =>
      all.length === 1 && all[0].metadata === metadata;
    await client.leases.revoke(ann.value[0].lease);
    // The client has not yet noticed that its session is lost.
    await ann.update("away");
    const { propose } = member;
    member.propose = (...args) => {
      if (args[0] === CommandKind.Put) {
        member.propose = propose;
        ann.update("back");
      }
      return propose.apply(member, args);
    };
    await pass(10_000);
    await ann.until(saysOnly("back"));
    member.propose = () => Promise.reject(new MemberError("request too large", ""));
    await assertRejects(() => Presence.join(client, "room"), KvorumError, "too large");
    member.propose = propose;
  }));

Deno.test("Presence publishes the latest update when an earlier one is being retried", () =>
  withClient(async ({ client, member, pass }) => {
    await using ann = await Presence.join(client, "room", "here");
    const { propose } = member;
    let refusals = 0;
    member.propose = () => {
      refusals++;
      return Promise.reject(new MemberError("no leader", ""));
    };
    const typing = ann.update("typing");
    await pass(400);
    // The first update is now in a long backoff.
    assertEquals(refusals > 3, true);
    member.propose = propose;
    const done = ann.update("done");
    await pass(1_000);
    await Promise.all([typing, done]);
    await ann.until((all) => all[0].metadata !== "here");
    assertEquals(ann.value[0].metadata, "done");
  }));

Deno.test("Live keeps binary keys, and keys with a byte order mark, apart", () =>
  withClient(async ({ client }) => {
    for (let byte = 0; byte < 256; byte++) await client.put(Uint8Array.of(107, byte), "");
    await using live = await Live.follow(client, { all: true }, (keys) => keys);
    assertEquals(live.value.size, 256);
    for (const key of ["k\uFFFD", "\uFEFFka", "k\u00ff"]) await client.put(key, "text");
    await client.delete(Uint8Array.of(107, 0xff));
    await client.put("last", "");
    const keys = await live.until((keys) => keys.has("last"));
    assertEquals([keys.size, keys.get("ka").text(), keys.get("k\uFFFD").text()], [259, "", "text"]);
  }));

Deno.test("Live.follow() ends with its signal, before and after the first value", () =>
  withClient(async ({ client }) => {
    const stop = new AbortController();
    const follow = () => Live.follow(client, "a", (keys) => keys.size, { signal: stop.signal });
    const started = await follow();
    const starting = follow();
    stop.abort(new RangeError("mine"));
    await assertRejects(() => starting, RangeError, "mine");
    await assertRejects(follow, RangeError, "mine");
    await assertRejects(() => started.until(() => false), RangeError, "mine");
  }));

Deno.test("liveList() is in key order, and continues past an invalid value", () =>
  withClient(async ({ client }) => {
    const invalid = [];
    const numbers = typed(client);
    const onInvalid = (_, kv) => invalid.push(kv.name);
    await numbers.put("\u{1F600}", 3);
    await using view = await liveList(client, { all: true }, numbers.codec, { onInvalid });
    const [first] = view.value;
    await client.put("broken", "{");
    // UTF-16 would sort this key after the emoji.
    await numbers.put("\uFF21", 2);
    await numbers.put("a", 1);
    await view.until(({ length }) => length === 3);
    assertEquals([view.value.map(({ value }) => value), invalid], [[1, 2, 3], ["broken"]]);
    assertStrictEquals(view.value[2], first);
    await numbers.put("broken", 0);
    assertEquals((await view.until(({ length }) => length === 4))[1].value, 0);
  }));

Deno.test("Presence.join() gives up while writes fail, and does not join later", () =>
  withClient(async ({ client, member, pass }) => {
    const { propose } = member;
    member.propose = () => Promise.reject(new MemberError("no leader", ""));
    const stop = new AbortController();
    const joins = [{ signal: stop.signal }, { deadlineMs: 1_000 }, {}]
      .map((options) => Presence.join(client, "room", null, options));
    const states = joins.map(watched);
    await pass(500);
    stop.abort(new RangeError("mine"));
    await pass(1_000);
    assertEquals(states.map(({ isSettled }) => isSettled), [true, true, false]);
    await pass(client.deadlineMs);
    await assertRejects(() => joins[0], RangeError, "mine");
    for (const join of joins.slice(1)) await assertRejects(() => join, KvorumError, "timed out");
    member.propose = propose;
    await pass(5_000);
    assertEquals(await countBelow(client, "room/"), 0);
  }));

Deno.test("Presence outlasts the signal of its join, and rejoins when its key is deleted", () =>
  withClient(async ({ client, pass }) => {
    const stop = new AbortController();
    await using ann = await Presence.join(client, "room", "here", { signal: stop.signal });
    stop.abort();
    await pass(3_000);
    assertEquals((await client.get(ann.value[0].key)).version, 1);
    for (const data of ["back", "back again"]) {
      await client.delete({ prefix: "room/" });
      await ann.update(data);
      await pass(3_000);
      assertEquals(ann.value.map(({ metadata }) => metadata), [data]);
    }
  }));

Deno.test("liveList() has no value while a key is invalid, and tells its subscribers", () =>
  withClient(async ({ client }) => {
    await client.put("bans/ann", "1");
    await using list = await liveList(client, { prefix: "bans/" });
    const seen = [];
    list.subscribe(() => {
      try {
        seen.push(list.getSnapshot().length);
      } catch (error) {
        seen.push(error.key);
      }
    });
    const waiting = assertRejects(() => list.until(({ length }) => length === 2), TypeError);
    await client.put("bans/eve", "not JSON");
    await waiting;
    assertThrows(() => list.value, TypeError, "Cannot decode");
    await assertRejects(() => liveList(client, { prefix: "bans/" }), TypeError, "Cannot decode");

    await client.put("bans/bob", "2");
    await client.put("bans/eve", "3");
    await until(() => seen.length === 3);
    assertEquals(seen, ["bans/eve", "bans/eve", 3]);
    assertEquals(list.value.map(({ value }) => value), [1, 2, 3]);
  }));

Deno.test("liveList() warns of a listener that fails on an invalid key, and ends no process", () =>
  withClient(async ({ client }) => {
    await using list = await liveList(client, { all: true });
    const [warnings, lengths, stop] = [[], [], new AbortController()];
    setWarningHandler((warning) => warnings.push(warning));
    try {
      const { signal } = stop;
      list.addEventListener("change", () => lengths.push(list.value.length), { signal });
      list.addEventListener("change", async () => void await list.value);
      await client.put("k", "not JSON");
      await client.delete("k");
      await until(() => lengths.length === 1);
      stop.abort();
      await client.put("k", "1");
      await list.until(({ length }) => length === 1);
      assertEquals([lengths, warnings.length], [[0], 1]);
    } finally {
      setWarningHandler(null);
      forgetWarnings();
    }
  }));

Deno.test("liveConfiguration() gives plain text or JSON to a setting whose default is null", () =>
  withClient(async ({ client }) => {
    await client.put("web/proxy", "http://proxy");
    await client.put("web/limit", "5");
    await using web = await liveConfiguration(client, "web/", { proxy: null, limit: null });
    assertEquals(web.value, { proxy: "http://proxy", limit: 5 });
  }));
