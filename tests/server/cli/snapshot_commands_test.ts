import {
  assertEquals,
  assertGreaterOrEqual,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { existsSync } from "node:fs";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { encodeSnapshotFile } from "../../../src/core/state_machine/snapshot_file.ts";
import { decodeIdentity } from "../../../src/backend/member/membership/identity.ts";
import { clusterIdOf } from "../../../src/backend/member/membership/member_id.ts";
import { openStorage } from "../../../src/server/serve/data/data_directory.ts";
import { parseServeOptions } from "../../../src/server/flags/serve_flags.ts";
import { applyAll, contents, putText } from "../../core/state_machine/batches.ts";
import { ctl } from "../../../src/server/cli/ctl.ts";
import { CliRunner } from "./fake_terminal.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { lacksSymlinks } from "../../support/system.ts";

async function writeSnapshot(path: string, last = "3"): Promise<void> {
  const machine = new Machine();
  applyAll(machine, putText("a", "1"), putText("a", "2"), putText("b", last));
  const parts = encodeSnapshotFile({ clusterId: 7n, index: 9, term: 2, ...machine.snapshot() });
  const content = await new Blob(parts as Uint8Array<ArrayBuffer>[]).bytes();
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", content));
  await Deno.writeFile(path, Uint8Array.of(...content, ...digest));
}

/** The state that a member would start with on a data directory. */
async function restoredMachine(dataDir: string): Promise<Machine> {
  const storage = await openStorage("file", dataDir);
  const { snapshot } = await storage.open();
  if (snapshot === null) throw new Error(`${dataDir} has no snapshot`);
  const { manifest, readSegment } = snapshot;
  const segments = await Promise.all(
    manifest.segments.map(async ({ id }) => ({ bytes: await readSegment(id) })),
  );
  const machine = new Machine();
  machine.restore(manifest.header, segments);
  await storage.close();
  return machine;
}

/** The cluster ID stored in a data directory. */
async function clusterOf(dataDir: string): Promise<bigint> {
  const storage = await openStorage("file", dataDir);
  const { identity } = await storage.open();
  await storage.close();
  return decodeIdentity(identity!).clusterId;
}

Deno.test("kvorum snapshot restore gives members the same cluster ID only for the same snapshot", async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  await writeSnapshot(`${dir}/other`, "4");
  const cli = new CliRunner("http://127.0.0.1:1");
  // A one-member restore gets a random ID, so restore for two members.
  const pair = "--initial-cluster=default=http://localhost:2380,b=http://localhost:2381";
  const restored = async (file: string, name: string, ...more: string[]) => {
    const flags = [pair, "--data-dir", `${dir}/${name}`, "--storage", "file", ...more].join(" ");
    await cli.succeeds(`snapshot restore ${dir}/${file} ${flags}`);
    return await clusterOf(`${dir}/${name}`);
  };
  const { initialMembers } = await parseServeOptions([pair], () => undefined);
  const clusters = [
    // The ID of a cluster that starts empty, without a restore.
    await clusterIdOf(initialMembers.map(({ id }) => id)),
    await restored("copy", "first"),
    await restored("other", "second"),
    await restored("copy", "third", "--bump-revision", "9", "--mark-compacted"),
  ];
  assertEquals(new Set(clusters).size, clusters.length);
  assertEquals(await restored("copy", "fourth"), clusters[1]);
});

Deno.test("kvorum snapshot restore restores a snapshot, and skips revisions", async () => {
  const dir = tempDirectory();
  const file = `${dir}/copy.snap`;
  await writeSnapshot(file);
  const cli = new CliRunner("http://127.0.0.1:1");
  const restore = (name: string, ...flags: string[]) =>
    `snapshot restore ${file} --data-dir ${dir}/${name} --storage file ${flags.join(" ")}`.trim();

  await cli.succeeds(restore("plain"));
  const plain = await restoredMachine(`${dir}/plain`);
  assertGreaterOrEqual(plain.store.revision, 1e9 + 4);
  assertEquals(plain.store.compactRevision, -1);

  const pair = "--initial-cluster=default=http://localhost:2380,b=http://localhost:2381";
  assertStringIncludes(await cli.succeeds(restore("pair", pair)), "agree on a revision");
  assertEquals((await restoredMachine(`${dir}/pair`)).awaitsResume, true);
  await cli.succeeds(restore("kept", "--bump-revision=0"));
  const { store: kept } = await restoredMachine(`${dir}/kept`);
  assertEquals([kept.revision, kept.compactRevision], [4, -1]);

  const output = await cli.succeeds(
    restore("bumped", "--bump-revision", "1000000000", "--mark-compacted"),
  );
  assertStringIncludes(output, "Restored revision 1000000004");
  const bumped = await restoredMachine(`${dir}/bumped`);
  assertEquals([bumped.store.revision, bumped.store.compactRevision], [1e9 + 4, 1e9 + 4]);
  assertEquals(contents(bumped), contents(plain));
  assertEquals(JSON.parse(await cli.succeeds(`snapshot status ${file} --json`)).revision, 4);

  for (const flags of [["--bump-revision", "5"], ["--mark-compacted"]]) {
    assertStringIncludes(await cli.fails(restore("wrong", ...flags)), "must be used together");
  }
  for (const bump of ["-1", "1.5", "1e300"]) {
    const wrong = restore("wrong", "--mark-compacted", `--bump-revision=${bump}`);
    assertStringIncludes(await cli.fails(wrong), "--bump-revision");
  }
});

Deno.test("kvorum snapshot restore skips revisions in a serverless store too", async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  const cli = new CliRunner("");
  let fileCount = 0;
  for (const paged of [[], ["--backend-paged"]]) {
    const revisionAfter = async (...flags: string[]) => {
      const backend = `--backend sqlite:${dir}/${fileCount++}.db`;
      const words = [`snapshot restore ${dir}/copy --json`, backend, ...paged, ...flags];
      return JSON.parse(await cli.succeeds(words.join(" "))).revision;
    };
    assertGreaterOrEqual(await revisionAfter(), 1e9 + 4);
    assertEquals(await revisionAfter("--bump-revision=0"), 4);
    assertEquals(await revisionAfter("--bump-revision=5", "--mark-compacted"), 9);
  }
});

Deno.test("kvorum snapshot restore accepts an empty or new directory, as etcd does", async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  const cli = new CliRunner("http://127.0.0.1:1");
  const restore = `snapshot restore ${dir}/copy --storage file --data-dir ${dir}`;
  await Deno.mkdir(`${dir}/empty`);
  for (const name of ["empty", "new/"]) {
    await cli.succeeds(`${restore}/${name}`);
    assertEquals((await restoredMachine(`${dir}/${name}`)).store.keyCount, 2);
    assertStringIncludes(await cli.fails(`${restore}/${name}`), "is not empty");
  }
  assertStringIncludes(await cli.fails(`${restore}/copy/below`), "Cannot restore to");
  assertEquals([...Deno.readDirSync(dir)].map(({ name }) => name).sort(), ["copy", "empty", "new"]);
});

Deno.test("kvorum snapshot restore fills a symlinked directory or a volume in place", {
  ignore: lacksSymlinks(),
}, async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  await Deno.mkdir(`${dir}/volume/lost+found`, { recursive: true });
  await Deno.symlink("volume", `${dir}/link`, { type: "dir" });
  const before = [Deno.statSync(`${dir}/volume`).ino, Deno.statSync(dir).mtime];
  await new CliRunner("").succeeds(`snapshot restore ${dir}/copy --data-dir ${dir}/link`);
  assertEquals((await restoredMachine(`${dir}/volume`)).store.keyCount, 2);
  // A mount point cannot be replaced, and its parent may be read-only.
  assertEquals([Deno.statSync(`${dir}/volume`).ino, Deno.statSync(dir).mtime], before);
});

Deno.test("An interrupted kvorum snapshot restore blocks startup, and can be repeated", async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  const restore = `snapshot restore ${dir}/copy --data-dir ${dir}/data`;
  await new CliRunner("").succeeds(`${restore} --storage deno-kv`);
  Deno.writeTextFileSync(`${dir}/data/restoring`, "");
  await assertRejects(() => openStorage("auto", `${dir}/data`), Error, "was interrupted");
  await new CliRunner("").succeeds(restore);
  assertEquals([...Deno.readDirSync(`${dir}/data`)].map(({ name }) => name), ["log"]);
  assertEquals((await restoredMachine(`${dir}/data`)).store.keyCount, 2);
});

Deno.test("nothing starts empty after kvorum snapshot restore has found no backup, or half of one", async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  Deno.writeFileSync(`${dir}/half`, Deno.readFileSync(`${dir}/copy`).subarray(0, 300));
  const cli = new CliRunner("");
  const openStored = () => openStore({ database: sqliteDatabase(`${dir}/app.db`) });
  const targets = [`--data-dir ${dir}/data`, `--backend sqlite:${dir}/app.db`];
  // A destination that does not exist yet has no backup to choose, so it marks no target.
  for (const target of targets) await cli.fails(`snapshot restore ${dir}/backups ${target}`);
  assertEquals(["data", "app.db"].filter((name) => existsSync(`${dir}/${name}`)), []);
  for (const file of ["missing.snapshot", "half"]) {
    for (const target of targets) await cli.fails(`snapshot restore ${dir}/${file} ${target}`);
    await assertRejects(() => openStorage("auto", `${dir}/data`), Error, "was interrupted");
    await assertRejects(openStored, Error, "did not finish");
  }
  for (const target of targets) await cli.succeeds(`snapshot restore ${dir}/copy ${target}`);
  assertEquals((await restoredMachine(`${dir}/data`)).store.keyCount, 2);
  await using store = await openStored();
  assertEquals((await Array.fromAsync(store.client.entries({ all: true }))).length, 2);
});

Deno.test("kvorum snapshot restore shows progress on a terminal", async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  const terminal = Object.assign(new CliRunner("").terminal(), { showsProgress: true });
  await ctl(["snapshot", "restore", `${dir}/copy`, "--data-dir", `${dir}/data`], terminal);
  assertStringIncludes(terminal.stderr, "Reading: 544 B of 544 B (100%)\nWriting: 0 B of");
});

Deno.test("kvorum snapshot restore --secure never picks a certificate authority silently", async () => {
  const dir = tempDirectory();
  await writeSnapshot(`${dir}/copy`);
  const cli = new CliRunner("");
  const restore = (name: string) =>
    `snapshot restore ${dir}/copy --data-dir ${dir}/${name} --secure`;
  assertStringIncludes(await cli.fails(restore("a")), "Pass --ca-dir");
  assertStringIncludes(await cli.fails(`${restore("a")} --ca-dir ${dir}`), "has no ca.pem");
  assertStringIncludes(await cli.succeeds(`${restore("a")} --new-ca`), "new certificate authority");
  await cli.succeeds(`${restore("b")} --ca-dir ${dir}/a/secure`);
  const authority = (name: string) => Deno.readTextFileSync(`${dir}/${name}/secure/ca-key.pem`);
  Deno.removeSync(`${dir}/b/log`, { recursive: true });
  assertStringIncludes(await cli.fails(`${restore("b")} --new-ca`), "another certificate");
  await cli.succeeds(restore("b"));
  assertEquals(authority("b"), authority("a"));
});
