/** A key's history and the children of a folder, on every transport. */
import { assertEquals, assertLessOrEqual, assertRejects, assertThrows } from "@std/assert";
import {
  connect,
  FetchTransport,
  keyHistory,
  KvorumError,
  listFolder,
  namespaced,
  op,
} from "../../src/client/mod.ts";
import { TestCluster } from "../../src/testing/mod.ts";
import { authEnable, Roles, Users } from "../../src/client/admin/mod.ts";
import { cheapHashes } from "../support/cheap_hashes.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { LocalMember } from "../support/local_member.ts";
import { lacks } from "../support/programs.ts";
import { everyTransport } from "./every_transport.ts";
import { withClient } from "./recipes/fixture.ts";

async function historyOf(client, key, options?) {
  const { changes, more, compactRevision } = await keyHistory(client, key, options);
  const text = changes.map(({ revision, kv }) => `${revision}${kv ?? "-"}`).join(" ");
  return [text, more, compactRevision];
}

async function namesIn(client, prefix, options?) {
  const children = await Array.fromAsync(listFolder(client, prefix, options));
  return children.map(({ name, isFolder }) => isFolder ? `[${name}]` : name);
}

async function putAll(client, keys) {
  for (let at = 0; at < keys.length; at += 100) {
    await client.txn().do(...keys.slice(at, at + 100).map((key) => op.put(key, ""))).commit();
  }
}

for (const [name, connect] of Object.entries(everyTransport)) {
  Deno.test(`keyHistory() reads across deletions, back to the compaction, ${name}`, async () => {
    await using connection = await connect(new LocalMember());
    const client = namespaced(connection.client, "app/");
    const deadlineMs = 60_000;
    const read = (key, options?) => historyOf(client, key, { deadlineMs, ...options });
    for (const value of ["a", "b", null, "c", null]) {
      await (value === null ? client.delete("k") : client.put("k", value));
    }
    assertEquals(await read("never written"), ["", false, 0]);
    assertEquals(await read("k"), ["6- 5c 4- 3b 2a", false, 0]);
    assertEquals(await read("k", { limit: 2 }), ["6- 5c", true, 0]);
    assertEquals(await read("k", { limit: 3, revision: 4 }), ["4- 3b 2a", false, 0]);
    await connection.client.compact(3);
    assertEquals(await read("k"), ["6- 5c 4- 3b", false, 3]);
    await connection.client.compact(5);
    assertEquals(await read("k"), ["6- 5c", false, 5]);
  });
}

Deno.test("keyHistory() shows a deletion in the revision of a put", () =>
  withClient(async ({ client }) => {
    await client.put("k", "a");
    await client.txn().do(op.delete({ from: "a" }), op.put("k", "b")).commit();
    assertEquals(await historyOf(client, "k"), ["3b 3- 2a", false, 0]);
  }));

Deno.test("keyHistory() retries if the server of its watch is behind the read", () =>
  withClient(async ({ client, pass }) => {
    await client.put("k", "a");
    await client.delete("k");
    await client.put("k", "b");
    // The first watch reaches a member that has not applied the deletion yet.
    const { transport } = client;
    const { open } = transport;
    const responses = [true, false].map((created) => ({
      header: { revision: 2 },
      created,
      events: [],
    }));
    const left = Promise.withResolvers<void>();
    transport.open = () => {
      transport.open = open;
      const next = () => Promise.resolve(responses.shift() ?? null);
      return { next, send() {}, cancel: () => left.resolve() };
    };
    const reading = historyOf(client, "k");
    await left.promise;
    await pass(300);
    assertEquals(await reading, ["4b 3- 2a", false, 0]);
  }));

Deno.test("listFolder() yields keys and folders in key order", () =>
  withClient(async ({ client }) => {
    await putAll(client, ["a", "a/", "a//x", "a/b", "a/b/c", "a/b/d", "a0", "ab:c", "/r"]);
    await putAll(client, [Uint8Array.of(0xff, 0xff, 1), Uint8Array.of(0xff, 0xff, 2)]);
    assertEquals(await namesIn(client, "a/"), ["a/", "[a//]", "a/b", "[a/b/]"]);
    assertEquals(await namesIn(client, "a"), ["a", "[a/]", "a0", "ab:c"]);
    assertEquals(await namesIn(client, "ab", { separator: ":" }), ["[ab:]"]);
    assertEquals(await namesIn(namespaced(client, new TextEncoder().encode("a/b")), ""), ["[/]"]);
    assertEquals((await namesIn(client, "")).length, 7);
    assertEquals(await namesIn(client, "missing/"), []);
    assertThrows(() => listFolder(client, undefined), TypeError, "prefix");
    assertThrows(() => listFolder(client, "", { separator: "" }), TypeError, "separator");
  }));

Deno.test("listFolder() makes requests in proportion to the children, at one revision", () =>
  withClient(async ({ client }) => {
    const numbered = (prefix, length) => Array.from({ length }, (_, i) => `${prefix}${1e4 + i}`);
    const folders = numbered("t/", 4).map((name) => `${name}/`);
    await putAll(client, [...folders.flatMap((it) => numbered(it, 500)), ...numbered("u/", 2_000)]);
    let requestCount = 0;
    const range = client.range.bind(client);
    client.range = (...args) => (requestCount++, range(...args));
    const names = [];
    for await (const { name } of listFolder(client, "t/")) {
      names.push(name);
      await client.put("t/later", "");
    }
    assertEquals([names, requestCount], [folders, 5]);
    assertEquals(await namesIn(client, "u/"), numbered("u/", 2_000));
    assertLessOrEqual(requestCount, 5 + 7);
  }));

Deno.test("keyHistory() and listFolder() show a user only permitted keys", async () => {
  using _ = cheapHashes();
  await using cluster = await TestCluster.start({ members: 1 });
  const { client: root } = cluster;
  await putAll(root, ["mine/a", "theirs/a"]);
  await root.delete("theirs/a");
  const [roles, users] = [new Roles(root), new Users(root)];
  await roles.add("own");
  await roles.grant("own", "read", { prefix: "mine/" });
  for (const [user, role] of [["ann", "own"], ["root", "root"]]) {
    await users.add(user, "a password");
    await users.grant(user, role);
  }
  await authEnable(root);
  const client = cluster.connect({ user: "ann", password: "a password", deadlineMs: 60_000 });
  assertEquals(
    [await namesIn(client, "mine/"), await historyOf(client, "mine/a")],
    [["mine/a"], ["2", false, 0]],
  );
  for (const read of [() => namesIn(client, ""), () => historyOf(client, "theirs/a")]) {
    assertEquals((await assertRejects(read, KvorumError)).code, "PERMISSION_DENIED");
  }
});

Deno.test(
  "keyHistory() returns no partial history from etcd",
  { ignore: lacks("etcd") },
  async () => {
    await using etcd = await LocalCluster.startEtcd();
    const transport = new FetchTransport([etcd.clientUrl]);
    await using client = connect([], { transport, deadlineMs: 60_000 });
    await client.put("k", "a");
    await client.delete("k");
    await client.put("k", "b");
    const error = await assertRejects(() => keyHistory(client, "k"), KvorumError);
    assertEquals(error.code, "UNIMPLEMENTED");
  },
);
