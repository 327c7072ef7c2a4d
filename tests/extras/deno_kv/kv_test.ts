import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { MemberError } from "../../../src/backend/errors.ts";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { KvU64, openKv } from "../../../src/extras/deno_kv/mod.ts";
import * as K from "../../../src/entries/client.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { TestCluster } from "../../../src/testing/mod.ts";
import { LocalMember } from "../../support/local_member.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { everyTransport } from "../../client/every_transport.ts";
import { assertLikeDeno, STEPS } from "./compare.ts";
import { runProgram } from "./random_program.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";
import { sized } from "../../support/size.ts";

const inProcess = everyTransport["inside one program"];

async function compareOn(client: K.KvorumClient, seeds: readonly number[]) {
  for (const seed of seeds) {
    using kv = await openKv(client, `seed-${seed}`);
    await assertLikeDeno(seed, await runProgram(kv, KvU64, seed, STEPS));
  }
}

Deno.test("openKv() behaves like Deno KV in random programs on a cluster", async () => {
  await using cluster = await TestCluster.start({ members: 3 });
  await compareOn(cluster.client, Array.from({ length: sized(1, 12) }, (_, at) => 1 + at));
});

Deno.test("openKv() behaves like Deno KV in random programs on a SQLite file", async () => {
  await using store = await openStore({ database: sqliteDatabase(`${tempDirectory()}/kv.db`) });
  await compareOn(store.client, sized([21], [21, 22, 23]));
});

Deno.test("openKv() has Deno's limits on a write", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  using ours = await openKv(connected.client);
  using denos = await Deno.openKv(":memory:");
  const times = (count: number, add: (operation, at: number) => void) => (operation) => {
    for (let at = 0; at < count; at++) add(operation, at);
  };
  const keyOf = (bytes: number, at: number) => [String(at).padEnd(bytes - 2)];
  const pairs = [
    (over) => times(100 + over, (it, at) => it.check({ key: [at], versionstamp: null })),
    (over) => times(1_000 + over, (it, at) => it.delete([at])),
    (over) => (it) => it.set(keyOf(2_048 + over, 0), 1),
    (over) => (it) => it.set([1], new Uint8Array(65_536 + over)),
    (over) => (it) => it.set([1], { a: "😀".repeat(16_381) + "x".repeat(over) }),
    (over) => times(41, (it, at) => it.set(keyOf(at ? 2_000 : 1_920 + over, at), 1)),
    (over) =>
      times(16, (it, at) => it.set(keyOf(100, at), new Uint8Array(51_000 + (at ? 0 : over)))),
  ];
  for (const kv of [denos, ours]) {
    for (const [at, pair] of pairs.entries()) {
      const commit = (over: number) => {
        const operation = kv.atomic();
        pair(over)(operation);
        return operation.commit();
      };
      assert((await commit(0)).ok, `${at}`);
      await assertRejects(() => commit(1), TypeError, "max", `${at}`);
    }
  }
});

for (const [name, connectTo] of Object.entries(everyTransport)) {
  Deno.test(`openKv() applies a retried commit once ${name}`, async () => {
    using member = new LocalMember();
    await using connected = await connectTo(member);
    using kv = await openKv(connected.client);
    const propose = member.propose.bind(member);
    let attempts = 0;
    member.propose = async (kind, body, options) => {
      const result = await propose(kind, body, options);
      const isLost = kind === CommandKind.DatabaseWrite && options?.identity && ++attempts === 1;
      if (isLost) throw new MemberError("timed out", "The write timed out");
      return result;
    };
    const { versionstamp } = await kv.atomic().sum(["n"], 1n).commit();
    assertEquals(await kv.get(["n"]), { key: ["n"], value: new KvU64(1n), versionstamp });
    assert(attempts >= 2);
  });
}

Deno.test("openKv() shares its databases with KV Connect", async () => {
  await using store = await openStore({
    database: sqliteDatabase(`${tempDirectory()}/kv.db`),
    allowUnauthenticated: true,
  });
  await using server = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen() {} }, store.fetch);
  const url = K.databaseUrl(`127.0.0.1:${server.addr.port}`, "shop");
  const { token, id } = await K.databaseCreate(store.client, "shop");
  using ours = await openKv(store.client, "shop");
  const value = { since: new Date(0), avatar: Uint8Array.of(1), tags: new Set([7n]) };
  await ours.set(["ours"], value);
  const describe = (secret: string) =>
    fetch(url, { method: "POST", headers: { authorization: `Bearer ${secret}` } });
  const refused = await describe("kvorum-client-");
  assertEquals([refused.status, (await refused.text()).includes("not valid")], [401, true]);
  Deno.env.set("DENO_KV_ACCESS_TOKEN", token);
  {
    using denos = await Deno.openKv(url);
    assertEquals(await denos.get(["ours"]), await ours.get(["ours"]));
    await denos.set(["denos"], value);
  }
  assertEquals((await ours.get(["denos"])).value, value);
  await K.databaseTokenRemove(store.client, "shop", id);
  await ours.set(["n"], new Deno.KvU64(3n));
  assertEquals((await ours.get(["n"])).value, new KvU64(3n));
  const [{ tokens, entryCount }] = await K.databaseList(store.client);
  assertEquals([tokens, entryCount], [[], 3]);
});

Deno.test("openKv() is for root only, and not for a namespace", async () => {
  using _hashes = cheapHashes();
  const database = sqliteDatabase(`${tempDirectory()}/kv.db`);
  await using store = await openStore({ database, rootPassword: "secret" });
  await new K.Users(store.client).add("ada", "secret");
  await using root = store.connect({ user: "root", password: "secret" });
  await using ada = store.connect({ user: "ada", password: "secret" });
  await (await openKv(root)).set(["k"], 1);
  const calls = (
    kv,
  ) => [() => kv.get(["k"]), () => kv.set(["k"], 2), () => kv.watch([["k"]]).getReader().read()];
  for (const call of calls(await openKv(ada))) {
    await assertRejects(call, K.KvorumError, "permission denied");
  }
  for (const call of calls(await openKv(K.namespaced(root, "tenant/")))) {
    await assertRejects(call, TypeError, "namespace");
  }
  assertEquals((await (await openKv(store.client)).get(["k"])).value, 1);
});

Deno.test("Kv.set() expires an entry, keeps the order of first writes, and obeys the quota", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  const { client } = connected;
  using kv = await openKv(client);
  assertEquals([(await kv.get([1])).value, await K.databaseList(client)], [null, []]);
  await Promise.all([1, 2, 3].map((n) => kv.set([1], n, { expireIn: 5_000 })));
  await kv.set([2], 2, { expireIn: 0 });
  member.state.nowMs += 4_999;
  assertEquals((await kv.getMany([[1], [2]])).map(({ value }) => value), [3, null]);
  member.state.nowMs += 1;
  assertEquals((await kv.get([1])).value, null);

  await K.databaseCreate(client, "small", { quotaBytes: 100 });
  using small = await openKv(client, "small");
  await assertRejects(() => small.set([1], "x".repeat(200)), K.KvorumError, "space exceeded");
});

Deno.test("Kv.get() is linearizable unless it is eventual", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  using kv = await openKv(connected.client);
  await kv.get([1], { consistency: "eventual" });
  assertEquals(member.linearized, 0);
  await kv.get([1]);
  await kv.list({ prefix: [] }, { consistency: null }).next();
  assertEquals(member.linearized, 2);
});

Deno.test("Kv.watch() follows a database that is created, dropped and created again", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  const kv = await openKv(connected.client);
  const reader = kv.watch([["k"]]).getReader();
  const next = async () => (await reader.read()).value?.[0].value;
  assertEquals(await next(), null);
  await kv.set(["other"], 0);
  await K.databaseDrop(connected.client, "default");
  await kv.set(["k"], 1);
  assertEquals(await next(), 1);
  await kv.delete(["k"]);
  assertEquals(await next(), null);
  const last = reader.read();
  kv.close();
  assertEquals((await last).done, true);
  assertEquals((await assertRejects(() => kv.get(["k"]), Error)).name, "BadResource");
});

Deno.test("Kv.watch() reports the revision that follows its first read", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  using kv = await openKv(connected.client);
  await kv.set(["k"], 1);
  const reader = kv.watch([["k"]]).getReader();
  assertEquals((await reader.read()).value?.[0].value, 1);
  await kv.set(["k"], 2);
  assertEquals((await reader.read()).value?.[0].value, 2);
});

Deno.test("Kv.watch() continues if the history after its first read is compacted", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  const { client } = connected;
  using kv = await openKv(client);
  await kv.set(["k"], 1);
  const call = client.call.bind(client);
  client.call = async (...args) => {
    client.call = call;
    const firstRead = await call(...args);
    await kv.set(["k"], 2);
    await client.compact((await client.put("other", "")).revision);
    return firstRead;
  };
  const reader = kv.watch([["k"]]).getReader();
  const next = async () => (await reader.read()).value?.[0].value;
  assertEquals([await next(), await next()], [1, 2]);
  await kv.set(["k"], 3);
  assertEquals(await next(), 3);
});

Deno.test("AtomicOperation.set() stores the bytes that an array held when it was called", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  using kv = await openKv(connected.client);
  const bytes = Uint8Array.of(1);
  const operation = kv.atomic().set(["k"], bytes);
  bytes[0] = 2;
  await operation.commit();
  assertEquals((await kv.get(["k"])).value, Uint8Array.of(1));
});

Deno.test("openKv() names the fix for a mistake", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  using kv = await openKv(connected.client);
  await assertRejects(() => openKv("app.db"), TypeError, "pass a Kvorum client");
  await assertRejects(() => openKv(connected.client, "a/b"), TypeError, "1 to 64 letters");
  await assertRejects(() => kv.enqueue(1), TypeError, "use Queue and work");
  await assertRejects(() => kv.listenQueue(() => {}), TypeError, "use Queue and work");
  assertThrows(() => kv.atomic().enqueue(1), TypeError, "use Queue and work");
  await assertRejects(async () => await kv.atomic(), TypeError, "call commit()");
  const list = (cursor: string) => kv.list({ prefix: [1], start: [1, 5] }, { cursor }).next();
  await assertRejects(() => list("!"), TypeError, "cursor is invalid");
  await assertRejects(() => list("AQA="), TypeError, "outside the selector");
});

Deno.test("Kv.list() rejects a cursor that would widen its selector, in either direction", async () => {
  using member = new LocalMember();
  await using connected = await inProcess(member);
  using kv = await openKv(connected.client);
  for (const n of [1, 2, 3, 4, 5]) await kv.set(["n", n], n);
  for (const [reverse, bound] of [[false, "start"], [true, "end"]]) {
    const all = kv.list({ prefix: ["n"] }, { reverse });
    await all.next();
    const narrower = kv.list({ prefix: ["n"], [bound]: ["n", 3] }, { reverse, cursor: all.cursor });
    await assertRejects(() => narrower.next(), TypeError, "outside the selector");
  }
});
