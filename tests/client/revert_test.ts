import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { listChanges } from "../../src/client/journal/list_changes.ts";
import {
  alarms,
  CompactedError,
  disarm,
  keepChanges,
  KvorumError,
  Lock,
  namespaced,
  op,
  revert,
} from "../../src/client/mod.ts";
import { revertAsShown } from "../../src/client/revert/revert.ts";
import { undoWarnings } from "../../src/client/revert/undo.ts";
import { countToSkip } from "../../src/core/mvcc/skipped_revisions.ts";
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

Deno.test("revert() names the keys that have or had a lease, and skips them only by choice", () =>
  withClient(async ({ client }) => {
    await keepChanges(client, "f/");
    const { id: lease } = await client.leases.grant(60);
    await client.put("f/had", "old", { lease });
    await client.put("f/had a TTL", "old", { ttlSeconds: 60 });
    await client.put("f/same", "old");
    const { revision: to } = await client.put("f/has", "old");
    await client.delete({ prefix: "f/had" });
    await client.put("f/same", "old", { lease });
    await client.put("f/plain", "new");
    const { revision } = await client.put("f/has", "new", { lease });
    const expected = [[], ["f/plain"], ["f/had", "f/had a TTL", "f/has", "f/same"]];
    for (const usesJournal of [false, true]) {
      if (usesJournal) await client.compact(revision);
      const names = "f/had, f/had a TTL, f/has and 1 more";
      const error = await assertRejects(() => revert(client, FLAGS, { to }), KvorumError, names);
      assertEquals(error.code, "FAILED_PRECONDITION");
      assertEquals(namesIn(await revert(client, FLAGS, { to, dryRun: true })), expected);
    }
    assertEquals(namesIn(await revert(client, FLAGS, { to, skipLeased: true })), expected);
    assertEquals(await contentsOf(client), { "f/has": "new", "f/same": "old" });
  }));

Deno.test("revert() refuses a changed expiry, and a key with a TTL that only resembles a lock", () =>
  withClient(async ({ client }) => {
    await keepChanges(client, "f/");
    const [first, second] = [await client.leases.grant(60), await client.leases.grant(6_000)];
    await client.put("f/longer", "admin", { ttlSeconds: 60 });
    await client.put("f/unchanged", "admin", { ttlSeconds: 60 });
    const { revision: to } = await client.put("f/moved", "admin", { lease: first.id });
    await client.put("f/longer", "admin", { ttlSeconds: 6_000 });
    await client.put("f/moved", "admin", { lease: second.id });
    const lookalike = "f/write/1234567890123456789";
    const { revision } = await client.put(lookalike, "admin", { ttlSeconds: 60 });
    for (const usesJournal of [false, true]) {
      if (usesJournal) await client.compact(revision);
      await assertRejects(() => revert(client, FLAGS, { to }), KvorumError, "f/longer");
      const { skipped } = await revert(client, FLAGS, { to, dryRun: true });
      assertEquals(
        skipped.map(({ name, isLock }) => ({ name, isLock })),
        ["f/longer", "f/moved", lookalike].map((name) => ({ name, isLock: false })),
      );
    }
  }));

Deno.test("revert() replaces a key's own TTL and skips the entries of locks, in a namespace too", () =>
  withClient(async ({ client: root, sessions }) => {
    for (const prefix of ["", "app/"]) {
      const client = prefix === "" ? root : namespaced(root, prefix);
      await client.put("f/touched", "on");
      const { revision: to } = await client.put("f/flag", "on");
      await client.put("f/flag", "off", { ttlSeconds: 60 });
      await client.put("f/grant", "admin", { ttlSeconds: 60 });
      await client.touch("f/touched", { ttlSeconds: 60 });
      await Lock.acquire((await sessions(1))[0], `${prefix}f/lock`);
      const result = await revert(client, FLAGS, { to });
      const [entry] = result.skipped;
      assertEquals(namesIn(result), [["f/flag", "f/touched"], ["f/grant"], [entry.name]]);
      const { kvs } = await client.range(FLAGS);
      assertEquals(
        kvs.map((kv) => [kv.name, kv.text(), kv.lease !== 0n]),
        [["f/flag", "on", false], [entry.name, "", true], ["f/touched", "on", false]],
      );
      assertStringIncludes(undoWarnings(result).join(), "cannot bring back 3 keys that had a TTL");
    }
  }, 7));

Deno.test("revertAsShown() skips only the keys that its preview has shown", () =>
  withClient(async ({ client }) => {
    const { id: lease } = await client.leases.grant(60);
    const { revision: to } = await client.put("f/a", "old");
    await client.put("f/a", "new");
    await client.put("f/shown", "1", { lease });
    const shown = await revert(client, FLAGS, { to, dryRun: true });
    await client.put("f/shown", "2", { lease });
    await client.put("f/unseen", "", { lease });
    await assertRejects(() => revertAsShown(client, FLAGS, shown), KvorumError, "the preview");
    await client.delete("f/unseen");
    assertEquals(namesIn(await revertAsShown(client, FLAGS, shown)), [["f/a"], [], ["f/shown"]]);
  }));

Deno.test("revert() tells truly how long it can be undone, also in a dry run", async () => {
  const cases = [
    { budgetBytes: 8_192, valueBytes: 3_000, undo: "journal", works: [true, true] },
    { budgetBytes: 8_192, valueBytes: 5_000, undo: "history", works: [true, false] },
    { budgetBytes: 0, valueBytes: 1, undo: "history", works: [true, false] },
    { budgetBytes: 2 ** 22, valueBytes: 800_000, undo: "too large", works: [false, false] },
  ];
  for (const { budgetBytes, valueBytes, undo, works } of cases) {
    await withClient(async ({ client }) => {
      if (budgetBytes > 0) await keepChanges(client, "f/", { bytes: budgetBytes });
      const outcomes: boolean[] = [];
      for (const compacts of [false, true]) {
        const { revision: to } = await client.delete(FLAGS);
        for (const key of ["f/a", "f/b"]) await client.put(key, new Uint8Array(valueBytes));
        assertEquals((await revert(client, FLAGS, { to, dryRun: true })).undo, undo);
        const { revision } = await revert(client, FLAGS, { to });
        if (compacts) await client.compact(revision);
        const undoing = revert(client, FLAGS, { to: revision - 1 });
        outcomes.push(await undoing.then(() => true, () => false));
      }
      assertEquals({ undo, works: outcomes }, { undo, works });
    });
  }
});

Deno.test("revert() changes one key among unchanged keys whose names exceed a request", () =>
  withClient(async ({ client }) => {
    const keys = Array.from({ length: 20 }, (_, i) => `f/${i}${"x".repeat(100_000)}`);
    for (const key of keys) await client.put(key, "old");
    const { revision } = await client.put("f/a", "new");
    beforeCommits(client, () => client.delete(keys[0]), 2);
    const { put, deleted } = await revert(client, FLAGS, { to: revision - 1 });
    assertEquals([put.length, deleted.length], [1, 1]);
  }, 7));

Deno.test("revert() on a full store names a way out that works", () =>
  withClient(async ({ client, member }) => {
    const { revision: to } = await client.put("f/a", "old");
    await client.put("f/a", "new");
    member.state.quotaBytes = member.machine.store.bytesInUse;
    const advice = 'Raise the quota, clear any alarm with "kvorum alarm disarm"';
    const error = await assertRejects(() => revert(client, FLAGS, { to }), KvorumError, advice);
    assertEquals(error.code, "RESOURCE_EXHAUSTED");
    member.state.quotaBytes = Infinity;
    for (const alarm of await alarms(client)) await disarm(client, alarm);
    await revert(client, FLAGS, { to });
    assertEquals(await contentsOf(client), { "f/a": "old" });
  }));

Deno.test("revert() refuses a time that a restore has lost, and listChanges() reports the restore", () =>
  withClient(async ({ client, member, pass, suspend }) => {
    suspend(Date.UTC(2027, 0) - client.clock.wallMs());
    await keepChanges(client, "f/");
    const { revision: backupRevision } = await client.put("f/a", "backup");
    await pass(1_000);
    const lost = new Date(client.clock.wallMs());
    await pass(1_000);
    const at = new Date(client.clock.wallMs());
    member.machine.store.skipRevisions(countToSkip(backupRevision, +at));
    await pass(1_000);
    const { revision } = await client.put("f/a", "new");
    await assertRejects(() => revert(client, FLAGS, { to: lost }), CompactedError, "has lost");
    const restores = [{ revision: revision - 1, backupRevision, at }];
    assertEquals((await listChanges(client, FLAGS)).restores, restores);
    assertEquals((await listChanges(client, FLAGS, { limit: 1 })).restores, []);
    assertEquals((await listChanges(client, FLAGS, { revision: revision - 1 })).restores, restores);
    await revert(client, FLAGS, { to: new Date(+at + 1) });
    assertEquals(await contentsOf(client), { "f/a": "backup" });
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
