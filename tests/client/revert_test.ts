import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { listChanges } from "../../src/client/journal/list_changes.ts";
import {
  CompactedError,
  keepChanges,
  KvorumError,
  namespaced,
  op,
  revert,
} from "../../src/client/mod.ts";
import { revertAsShown } from "../../src/client/revert/revert.ts";
import { KEYS } from "../../src/proto/keys.ts";
import { KV } from "../../src/proto/kv.ts";
import { LocalMember } from "../support/local_member.ts";
import { everyTransport } from "./every_transport.ts";
import { withClient } from "./recipes/fixture.ts";

const FLAGS = { prefix: "f/" };

async function contentsOf(client) {
  const { kvs } = await client.range(FLAGS);
  return Object.fromEntries(kvs.map((kv) => [kv.name, kv.text()]));
}

function namesIn({ put, deleted, skipped }) {
  return [put, deleted, skipped].map((keys) => keys.map(({ name }) => name));
}

/** Writes `count` numbered keys, and returns the last revision. */
async function putMany(client, count: number, value: string): Promise<number> {
  let revision = 0;
  for (let at = 0; at < count; at += 128) {
    const length = Math.min(128, count - at);
    const puts = Array.from({ length }, (_, i) => op.put(`f/${10_000 + at + i}`, value));
    ({ revision } = await client.txn().do(...puts).commit());
  }
  return revision;
}

/** Runs `race` just before each of the client's next `count` reverts is sent. */
function beforeCommits(client, race: () => Promise<unknown>, count = 1): void {
  const call = client.transport.call.bind(client.transport);
  client.transport.call = async (method, ...rest) => {
    if ((method === KV.Txn || method === KEYS.Txn) && count-- > 0) await race();
    return await call(method, ...rest);
  };
}

for (const [name, connect] of Object.entries(everyTransport)) {
  Deno.test(`revert() makes a range what it was, and can be reverted, ${name}`, async () => {
    await using connection = await connect(new LocalMember());
    const client = namespaced(connection.client, "app/");
    for (const key of ["changed", "deleted", "same"]) await client.put(`f/${key}`, "old");
    const { revision: to } = await client.put("g", "old");
    await client.txn().do(
      op.put("f/changed", "new"),
      op.delete("f/deleted"),
      op.put("f/added", "new"),
      op.put("g", "new"),
    ).commit();
    const broken = await contentsOf(client);
    const preview = await revert(client, FLAGS, { to, dryRun: true });
    assertEquals(namesIn(preview), [["f/changed", "f/deleted"], ["f/added"], []]);
    assertEquals([`${preview.put[0].before}`, `${preview.put[0].after}`], ["new", "old"]);
    assertEquals([preview.revision, await contentsOf(client)], [to + 1, broken]);
    const { revision } = await revert(client, FLAGS, { to });
    assertEquals(await contentsOf(client), {
      "f/changed": "old",
      "f/deleted": "old",
      "f/same": "old",
    });
    assertEquals([revision, `${await client.get("g")}`], [to + 2, "new"]);
    assertEquals((await revert(client, FLAGS, { to })).revision, revision);
    await revert(client, FLAGS, { to: revision - 1 });
    assertEquals(await contentsOf(client), broken);
  });
}

Deno.test("revert() skips the keys that have or had a lease, by the history and by a journal", () =>
  withClient(async ({ client }) => {
    await keepChanges(client, "f/");
    const { id: lease } = await client.leases.grant(60);
    await client.put("f/had", "old", { lease });
    const { revision: to } = await client.put("f/has", "old");
    await client.delete("f/had");
    const { revision } = await client.put("f/has", "new", { lease });
    assertEquals(namesIn(await revert(client, FLAGS, { to })), [[], [], ["f/had", "f/has"]]);
    await client.compact(revision);
    assertEquals(namesIn(await revert(client, FLAGS, { to })), [[], [], ["f/had", "f/has"]]);
    assertEquals(await contentsOf(client), { "f/has": "new" });
  }));

Deno.test("revert() names a key that has kept its value, but has got a lease", () =>
  withClient(async ({ client }) => {
    const { revision: to } = await client.put("f/a", "same");
    await client.put("f/a", "same", { lease: (await client.leases.grant(60)).id });
    assertEquals(namesIn(await revert(client, FLAGS, { to })), [[], [], ["f/a"]]);
  }));

const RACES = {
  "a put": (client) => client.put("f/10001", "raced"),
  "a new key": (client) => client.put("f/new", "raced"),
  "a delete of an unchanged key": (client) => client.delete("f/10001"),
  "a delete of a changed and an unchanged key": (client) =>
    client.delete({ from: "f/10000", to: "f/10002" }),
};

for (const keyCount of [3, 4_200]) {
  Deno.test(`revert() of ${keyCount} keys writes one whole state after any concurrent write`, () =>
    withClient(async ({ client }) => {
      const to = await putMany(client, keyCount, "old");
      const expected = await contentsOf(client);
      for (const [name, race] of Object.entries(RACES)) {
        const broken = await client.put("f/10000", "new");
        beforeCommits(client, () => race(client));
        const { revision } = await revert(client, FLAGS, { to });
        assertEquals([name, revision], [name, broken.revision + 2]);
        assertEquals(await contentsOf(client), expected, name);
      }
    }, keyCount === 3 ? undefined : 7));
}

Deno.test("revert() reports no write if another client has just made its only deletes", () =>
  withClient(async ({ client }) => {
    const { revision: to } = await client.put("other", "");
    await client.put("f/a", "new");
    beforeCommits(client, () => client.delete(FLAGS).then(() => client.put("other", "")));
    assertEquals((await revert(client, FLAGS, { to })).deleted, []);
  }));

Deno.test("revert() gives up on a range that keeps changing, and writes nothing", () =>
  withClient(async ({ client, pass }) => {
    const { revision: to } = await client.put("f/a", "old");
    await client.put("f/a", "new");
    const race = () => client.put("f/busy", "").then(() => pass(400));
    beforeCommits(client, race, Infinity);
    const error = await assertRejects(
      () => revert(client, FLAGS, { to, deadlineMs: 1_000 }),
      KvorumError,
    );
    assertEquals([error.code, `${await client.get("f/a")}`], ["ABORTED", "new"]);
  }));

Deno.test("revert() changes 4,096 keys at one revision, and refuses more before any change", () =>
  withClient(async ({ client, member }) => {
    const to = await putMany(client, 4_096, "old");
    const deleted = await client.delete(FLAGS);
    const { revision, put } = await revert(client, FLAGS, { to });
    assertEquals([revision, put.length], [deleted.revision + 1, 4_096]);
    await client.put("f/one more", "");
    for (const [target, reason] of [[1, "more than 4096 keys"], [to, "below feature level 7"]]) {
      const error = await assertRejects(
        () => revert(client, FLAGS, { to: target }),
        KvorumError,
        reason,
      );
      assertStringIncludes(error.message, "export --rev");
    }
    assertEquals([member.machine.store.revision, member.machine.level], [revision + 1, 2]);
  }));

Deno.test("revert() refuses values that exceed a request before any change", () =>
  withClient(async ({ client }) => {
    await client.put("f/a", new Uint8Array(2 ** 20));
    const { revision: to } = await client.put("f/b", new Uint8Array(2 ** 20));
    await client.delete(FLAGS);
    await assertRejects(
      () => revert(client, FLAGS, { to }),
      KvorumError,
      "too large for one transaction",
    );
    assertEquals(await contentsOf(client), {});
  }));

Deno.test("revert() refuses a target that it does not know in full", () =>
  withClient(async ({ client, pass }) => {
    const { revision: to } = await client.put("f/a", "before the journal");
    await client.compact((await client.put("f/a", "new")).revision);
    await assertRejects(() => revert(client, FLAGS, { to }), CompactedError, "no journal covers");
    const early = new Date(client.clock.wallMs());
    await assertRejects(
      () => revert(client, FLAGS, { to: early }),
      KvorumError,
      "no journal covers",
    );
    await pass(1_000);
    await keepChanges(client, "f/");
    await assertRejects(
      () => revert(client, FLAGS, { to }),
      CompactedError,
      "complete since revision 3",
    );
    await assertRejects(() => revert(client, FLAGS, { to: early }), CompactedError, "of that time");
    await assertRejects(
      () => revert(client, { prefix: "f" }, { to }),
      CompactedError,
      "no journal",
    );
    await assertRejects(() => revert(client, FLAGS, { to: 99 }), KvorumError, "future revision");
    assertEquals(await contentsOf(client), { "f/a": "new" });
  }));

Deno.test("revert() to a time uses the history for a revision that was too large for the journal", () =>
  withClient(async ({ client, pass }) => {
    await keepChanges(client, "f/", { bytes: 4_096 });
    await client.put("f/a", "x".repeat(5_000));
    await pass(1_000);
    const to = new Date(client.clock.wallMs());
    await pass(1_000);
    const { revision } = await client.delete(FLAGS);
    assertEquals(namesIn(await revert(client, FLAGS, { to, dryRun: true })), [["f/a"], [], []]);
    await client.compact(revision);
    await assertRejects(() => revert(client, FLAGS, { to }), CompactedError, "no longer known");
  }));

Deno.test("revert() refuses the millisecond of a change, and names the revisions around it", () =>
  withClient(async ({ client, pass }) => {
    await keepChanges(client, "f/");
    await pass(1_000);
    const { revision } = await client.put("f/a", "broken");
    const [{ at }] = (await listChanges(client, FLAGS)).changes;
    const advice = `revision ${revision - 1} to undo that change, or ${revision} to keep it`;
    await assertRejects(() => revert(client, FLAGS, { to: at }), KvorumError, advice);
    assertEquals(namesIn(await revert(client, FLAGS, { to: new Date(+at + 1) })), [[], [], []]);
  }));

Deno.test("revertAsShown() writes only the difference of its preview", () =>
  withClient(async ({ client }) => {
    const { revision: to } = await client.put("f/a", "old");
    await client.put("f/a", "new");
    const shown = await revert(client, FLAGS, { to, dryRun: true });
    await client.put("f/a", "newer");
    await assertRejects(
      () => revertAsShown(client, FLAGS, shown),
      KvorumError,
      "since the preview",
    );
    await client.put("f/a", "new");
    await revertAsShown(client, FLAGS, shown);
    assertEquals(await contentsOf(client), { "f/a": "old" });
  }));

Deno.test("revert() rejects a missing or mistyped target, range or option", () =>
  withClient(async ({ client }) => {
    await client.put("f/a", "kept");
    for (const to of [undefined, null, 0, -1, 1.5, "1", "2027-01-01", NaN, new Date(NaN), 1n]) {
      await assertRejects(() => revert(client, FLAGS, { to }), TypeError, "Invalid to");
    }
    await assertRejects(() => revert(client, FLAGS, undefined), TypeError, "Invalid to");
    await assertRejects(() => revert(client, FLAGS, 1), TypeError, "Invalid options");
    await assertRejects(
      () => revert(client, FLAGS, { to: 1, dryRun: "true" }),
      TypeError,
      "dryRun",
    );
    await assertRejects(() => revert(client, FLAGS, { to: 1, dryrun: true }), TypeError, "dryrun");
    await assertRejects(() => revert(client, { prefix: "" }, { to: 1 }), TypeError, "empty");
    assertEquals(await contentsOf(client), { "f/a": "kept" });
  }));
