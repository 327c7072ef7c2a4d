import { assertEquals, assertRejects } from "@std/assert";
import {
  authEnable,
  eraseJournal,
  issueToken,
  keepChanges,
  keyHistory,
  KvorumError,
  listChanges,
  namespaced,
  op,
  revert,
  Roles,
  Users,
} from "../../src/client/mod.ts";
import { TestCluster } from "../../src/testing/mod.ts";
import { cheapHashes } from "../support/cheap_hashes.ts";
import { LocalMember } from "../support/local_member.ts";
import { everyTransport } from "./every_transport.ts";
import { withClient } from "./recipes/fixture.ts";

const FLAGS = { prefix: "f/" };

async function rowsOf(client, range = FLAGS, options = {}) {
  const { changes } = await listChanges(client, range, options);
  return changes.map(({ cause, name, before, after }) => ({
    cause,
    name,
    before: before?.text(),
    after: after?.text(),
  }));
}

for (const [name, connect] of Object.entries(everyTransport)) {
  Deno.test(`listChanges() and revert() reach past a compaction, ${name}`, async () => {
    await using connection = await connect(new LocalMember());
    const client = namespaced(connection.client, "app/");
    const { revision: to } = await client.put("f/a", "1");
    assertEquals(await keepChanges(connection.client, "app/"), { existed: false });
    await connection.client.put("app/other/a", "hidden");
    await client.put("f/a", "2");
    await client.put("f/a", "2");
    await connection.client.compact((await client.delete("f/a")).revision);
    assertEquals(await rowsOf(client), [
      { cause: "delete", name: "f/a", before: "2", after: undefined },
      { cause: "put", name: "f/a", before: "1", after: "2" },
    ]);
    const { since, more, changes } = await listChanges(client, FLAGS);
    assertEquals([since, more, changes[1].after?.name, changes[1].by], [to, false, "f/a", ""]);
    await revert(client, FLAGS, { to });
    assertEquals((await client.get("f/a"))?.text(), "1");
  });
}

Deno.test("listChanges() ends a page with a whole revision, and reads more than one response", () =>
  withClient(async ({ client }) => {
    await keepChanges(client, "f/", { bytes: 4 * 2 ** 20 });
    await client.txn().do(op.put("f/a", ""), op.put("f/b", "")).commit();
    for (let i = 1; i <= 8; i++) await client.put("f/large", new Uint8Array(300_000).fill(i));
    const revisionsOf = async (options) => {
      const { changes, more } = await listChanges(client, FLAGS, options);
      return [changes.map(({ revision }) => revision).join(), more];
    };
    assertEquals(await revisionsOf({ limit: 0 }), ["10,9,8,7,6,5,4,3,2,2", false]);
    assertEquals(await revisionsOf({ limit: 5 }), ["10,9,8,7,6", true]);
    assertEquals(await revisionsOf({ limit: 2, revision: 3 }), ["3,2,2", false]);
    const { changes } = await listChanges(client, "f/large", { revision: 5, limit: 1 });
    assertEquals([changes[0].before?.value[0], changes[0].after?.value[0]], [2, 3]);
  }));

Deno.test("keepChanges() keeps the changes when it is called again, until eraseJournal()", () =>
  withClient(async ({ client, member }) => {
    assertEquals(await eraseJournal(client, "f/"), { existed: false });
    await assertRejects(() => listChanges(client, FLAGS), KvorumError, "no journal covers");
    for (const bytes of [0, 1, -1, "0", null, NaN, Infinity]) {
      await assertRejects(() => keepChanges(client, "f/", { bytes }), TypeError, "Invalid bytes");
    }
    await assertRejects(() => keepChanges(client, ""), TypeError, "empty");
    await assertRejects(() => keepChanges(client, FLAGS), TypeError, "prefix");
    assertEquals(member.machine.level, 2);
    await keepChanges(client, "f/");
    await client.put("f/a", "secret");
    await client.delete("f/a");
    assertEquals(
      [await keepChanges(client, "f/"), (await rowsOf(client)).length],
      [{
        existed: true,
      }, 2],
    );
    await eraseJournal(client, "f/");
    assertEquals(
      new TextDecoder().decode(member.machine.snapshot().header).includes("secret"),
      false,
    );
    await keepChanges(client, "f/");
    assertEquals(await rowsOf(client), []);
  }));

Deno.test("a client of namespaced() keeps and erases the journal of its whole namespace", () =>
  withClient(async ({ client: root }) => {
    const [client, all] = [namespaced(root, "app/"), { all: true }];
    for (const call of [keepChanges, eraseJournal]) {
      await assertRejects(() => call(client, ""), TypeError, "{ all: true }");
      await assertRejects(() => call(root, all), TypeError, "namespaced");
    }
    await keepChanges(client, all);
    const { revision } = await client.put("a", "1");
    assertEquals((await rowsOf(root, { prefix: "app/" })).map(({ name }) => name), ["app/a"]);
    await root.compact(revision);
    assertEquals((await revert(client, all, { to: revision - 1 })).deleted.length, 1);
    assertEquals(await eraseJournal(client, all), { existed: true });
    await assertRejects(() => listChanges(client, all), KvorumError, "no journal covers");
  }));

Deno.test("keyHistory() has times, and reaches as far back as the journal is complete", () =>
  withClient(async ({ client, pass }) => {
    const read = async (options?) => {
      const { changes, compactRevision } = await keyHistory(client, "f/a", options);
      const rows = changes.map((
        { revision, kv, at },
      ) => [revision, kv?.text(), at && +at - startMs]);
      return { rows, compactRevision };
    };
    await client.put("f/a", "lost");
    await client.put("f/a", "first");
    await keepChanges(client, "f/");
    const startMs = client.clock.wallMs();
    for (const value of ["second", null, "third", "fourth"]) {
      await pass(100);
      await (value === null ? client.delete("f/a") : client.put("f/a", value));
    }
    const rows = [[7, "fourth", 400], [6, "third", 300], [5, undefined, 200], [4, "second", 100]];
    rows.push([3, "first", null]);
    assertEquals(await read(), { rows: [...rows, [2, "lost", null]], compactRevision: 0 });
    for (const revision of [4, 6, 7]) {
      await client.compact(revision);
      assertEquals(await read(), { rows, compactRevision: 3 });
    }
    assertEquals((await read({ revision: 5 })).rows, rows.slice(2));
  }));

Deno.test("three members record users, subjects and expiries, and show only readable keys", async () => {
  using _hashes = cheapHashes();
  await using cluster = await TestCluster.start();
  const { client } = cluster;
  const [users, roles] = [new Users(client), new Roles(client)];
  await users.add("root", "password");
  await users.grant("root", "root");
  await users.add("ann", "password");
  await roles.add("own");
  await roles.grant("own", "readwrite", { prefix: "f/ann/" });
  await users.grant("ann", "own");
  await authEnable(client);
  const root = cluster.connect({ user: "root", password: "password" });
  const ann = cluster.connect({ user: "ann", password: "password" });
  const own = { prefix: "f/ann/" };
  const permissions = [{ access: "readwrite", range: own }];
  const bearer = cluster.connect(
    await issueToken(ann, { subject: "tab", permissions }).then(({ token }) => ({ token })),
  );
  const isDenied = async (call) =>
    assertEquals((await assertRejects(call, KvorumError)).code, "PERMISSION_DENIED");
  await isDenied(() => keepChanges(ann, "f/ann/"));
  await keepChanges(root, "f/", { bytes: 4_096 });
  await root.put("f/bob/large", new Uint8Array(5_000));
  await root.delete("f/bob/large");
  await ann.put("f/ann/a", "1");
  await bearer.put("f/ann/a", "2");
  const { revision } = await root.put("f/ann/a", "3", { ttlSeconds: 1 });
  for await (const _expiry of root.watch("f/ann/a", { startRevision: revision + 1 })) break;
  const authorsFor = async (reader) => {
    const { changes } = await listChanges(reader, own);
    assertEquals(changes.filter(({ at }) => at === null), []);
    return changes.map(({ cause, by, keyCount }) => [cause, by, keyCount]);
  };
  const named = [["expiry", "", 1], ["put", "root", 1], ["put", "ann/tab", 1], ["put", "ann", 1]];
  assertEquals(await authorsFor(root), [...named, ["too large", "root", 1]]);
  assertEquals(await authorsFor(ann), [...named, ["too large", "", 0]]);
  assertEquals((await authorsFor(bearer)).map(([, by]) => by), ["", "", "", "", ""]);
  for (const reader of [ann, bearer]) {
    await isDenied(() => listChanges(reader, FLAGS));
    await isDenied(() => listChanges(reader, "f/bob/large"));
    await isDenied(() => revert(reader, FLAGS, { to: new Date(), dryRun: true }));
  }
  await roles.revoke("own", own);
  await isDenied(() => listChanges(ann, own));
});
