/** The option `backup` on the hosts of a program. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { generateIdentity, identityToRecipient } from "age-encryption";
import fs from "node:fs";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { status } from "../../../src/client/admin/mod.ts";
import { bucketBackups } from "../../../src/extras/bucket/backups/mod.ts";
import { InProcessMember, restoreMember } from "../../../src/host/embedded/mod.ts";
import { openLocalStore, openStore, restoreStore } from "../../../src/host/serverless/mod.ts";
import { AlarmAction, AlarmType, MAINTENANCE } from "../../../src/proto/maintenance.ts";
import { directoryBackups } from "../../../src/server/serve/backups/mod.ts";
import { fileLogStore } from "../../../src/storage/file/mod.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { FAKE_KEYS } from "../../extras/bucket/fake_s3.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";

const timing = { electionTimeoutMs: 150 };

/** Makes the next call of `backUpIfDue` find no backup. */
async function backUpAfter(open, write, dir: string) {
  {
    await using host = await open({});
    await write(host);
  }
  await using host = await open({ backup: directoryBackups(dir) });
  return await host.backUpIfDue();
}

Deno.test("an embedded member backs itself up, and is restored from the destination", async () => {
  const [data, dir] = [tempDirectory(), tempDirectory()];
  const identity = await generateIdentity();
  const backup = directoryBackups(dir, { recipients: await identityToRecipient(identity) });
  {
    await using member = await InProcessMember.open({ storage: fileLogStore(data), timing });
    await using client = member.connect();
    await client.put("key", "confidential");
    await assertRejects(() => member.backUpIfDue(), TypeError, "backup is not set");
  }
  {
    await using member = await InProcessMember.open({
      storage: fileLogStore(data),
      timing,
      backup,
    });
    await using client = member.connect();
    await until(async () => (await status(client)).backup.ageMs !== null);
    assertMatch((await status(client)).backup.notes.join(), /share a file system with the data/);
    const metrics = await (await member.fetch(new Request("http://localhost/metrics"))).text();
    assertMatch(metrics, /^kvorum_backup_interval_seconds 3600$/m);
    assertEquals(await member.backUpIfDue(), null);
  }
  const [{ name, revision, writer, isEncrypted }] = await backup.list();
  assertEquals(
    { revision, writer, isEncrypted },
    { revision: 2, writer: "automatic", isEncrypted: true },
  );
  assert(!fs.readFileSync(`${dir}/${name}`).includes("confidential"));
  await assertRejects(() => backup.read(), Error, "is encrypted: pass the option identities");
  const restored = tempDirectory();
  const restore = async (identities: string) =>
    restoreMember(await backup.read({ identities }), { storage: fileLogStore(restored) });
  await assertRejects(async () => restore(await generateIdentity()), Error, "no identity matched");
  await restore(`# created: today\n${identity}\n`);
  await using member = await InProcessMember.open({ storage: fileLogStore(restored), timing });
  await using client = member.connect();
  assertEquals((await client.get("key")).text(), "confidential");
});

for (const open of [openStore, openLocalStore]) {
  Deno.test(`${open.name}() backs up, and read() asks once the store has started empty`, async () => {
    const dir = tempDirectory();
    const backup = directoryBackups(dir);
    assertEquals((await assertRejects(() => backup.read())).code, "NOT_FOUND");
    using kv = await Deno.openKv(":memory:");
    const opener = (name: string) => (options) => open({ kv, name, ...options });
    const { name } = await backUpAfter(opener("lost"), (it) => it.client.put("key", "old"), dir);
    assertEquals((await backup.read()).name, name);
    await backUpAfter(opener("empty"), () => {}, dir);
    const error = await assertRejects(() => backup.read(), Error, `{ name: "${name}" }`);
    assertEquals(error.code, "FAILED_PRECONDITION");
    assertEquals((await assertRejects(() => backup.read({ name: "../x" }))).code, "NOT_FOUND");
    await restoreStore(await backup.read({ name }), { kv, backup });
    await using restored = await open({ kv });
    assertEquals((await restored.client.get("key")).text(), "old");
  });
}

Deno.test("a store on SQLite knows whether its backups share its disk", async () => {
  const database = sqliteDatabase(`${tempDirectory()}/store.db`);
  await using store = await openStore({ database, backup: directoryBackups(tempDirectory()) });
  await store.backUpIfDue();
  assertMatch((await status(store.client)).backup.notes.join(), /share a file system/);
});

Deno.test("a store reports a failed backup to its program, status and metrics, and serves on", async () => {
  using kv = await Deno.openKv(":memory:");
  const events = [];
  const backup = directoryBackups("~/backups");
  const options = { kv, backup, allowUnauthenticated: true, onEvent: (it) => events.push(it) };
  await using store = await openStore(options);
  await assertRejects(() => store.backUpIfDue(), Error, "begins with a tilde");
  assertMatch(events.find(({ type }) => type === "backupFailed").error.message, /tilde/);
  await store.client.put("key", "value");
  assertEquals((await status(store.client)).problems.map(({ kind }) => kind), ["backup"]);
  const metrics = await (await store.fetch(new Request("http://localhost/metrics"))).text();
  assertMatch(metrics, /^kvorum_backup_failing\{error=".*tilde.*"\} 1$/m);
});

Deno.test("a member's status shows a failed backup during an alarm, and the alarm too", async () => {
  const errors = [];
  await using member = await InProcessMember.open({
    storage: memoryLogStore(new MemoryDisk()),
    timing,
    backup: directoryBackups(" backups"),
    onError: ({ message }) => errors.push(message),
  });
  await using client = member.connect();
  await member.ready;
  const { memberId } = member.status;
  const alarm = { action: AlarmAction.ACTIVATE, memberId, alarm: AlarmType.NOSPACE };
  await client.call(MAINTENANCE.Alarm, () => alarm, () => {});
  const { problems } = await status(client);
  assertEquals(problems.map(({ kind }) => kind), ["reported", "backup"]);
  assertMatch(problems[0].message, /NOSPACE/);
  assertMatch(errors[0], /^Cannot back up to .* backups, and will retry: .*white space/);
});

Deno.test("an invalid setting of backups is refused before the store opens", async () => {
  using kv = await Deno.openKv(":memory:");
  const dir = tempDirectory();
  const identity = await generateIdentity();
  for (
    const [backup, cause] of [
      ["s3://bucket/prod", "bucketBackups(url)"],
      [{ destination: dir }, "bucketBackups(url)"],
      [directoryBackups(dir, { recipients: [identity] }), "must be a public key"],
    ]
  ) {
    const storage = memoryLogStore(new MemoryDisk());
    for (
      const open of [
        () => openStore({ kv, backup }),
        () => InProcessMember.open({ storage, backup }),
      ]
    ) {
      assert(!(await assertRejects(open, TypeError, cause)).message.includes(identity));
    }
  }
  assertEquals(await Array.fromAsync(kv.list({ prefix: [] })), []);
  const bucket = (options) => bucketBackups("s3://bucket", { credentials: FAKE_KEYS, ...options });
  for (const make of [bucket, (options) => directoryBackups(dir, options)]) {
    for (const recipients of [undefined, "", []]) {
      assertThrows(() => make({ recipients }), TypeError, "Invalid option recipients");
    }
    for (const intervalMs of [60, "3600000", NaN, Infinity]) {
      assertThrows(() => make({ intervalMs }), TypeError, "Invalid option intervalMs");
    }
    assertThrows(() => make({ recipient: "age1" }), TypeError, "Unknown option recipient");
  }
  assertThrows(() => directoryBackups(undefined), TypeError, "pass its path");
  assertThrows(() => bucketBackups(undefined), TypeError, "an s3:// URL or an R2 binding");
  const binding = { createMultipartUpload() {} };
  for (const prefix of [undefined, "", "a/../b", "a?b"]) {
    assertThrows(() => bucketBackups(binding, { prefix }), TypeError, "Invalid option prefix");
  }
});
