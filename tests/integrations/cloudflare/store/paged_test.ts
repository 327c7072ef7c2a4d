/**
 * Paged stores in workerd: conversion from release 0.4.0, full storage, interrupted restores, 1 GB.
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { LEVEL_BEFORE } from "../../../../src/base/level.ts";
import {
  connect,
  defragment,
  hashKv,
  type KvorumClient,
  KvorumError,
  op,
  snapshot,
  status,
} from "../../../../src/client/mod.ts";
import { run } from "../../../../tools/release/npm_package.ts";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { KVORUM, LocalCluster } from "../../../support/local_cluster.ts";
import { sleep } from "../../../support/sleep.ts";
import { sized } from "../../../support/size.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { until } from "../../../support/until.ts";
import { hasHistory } from "../../../upgrade/releases.ts";
import { bundleWithRelease } from "../release_bundle.ts";
import { KEEPS_CONNECTION, Workerd } from "../workerd.ts";

const WORKER = new URL("./paged_worker.ts", import.meta.url);
const MIB = 1_048_576;
/** An object hashes 1 GB in thousands of slices, and on a busy machine each waits for a core. */
const LARGE_HASH = { deadlineMs: 900_000 };

const keyOf = (i: number) => `key/${`${i}`.padStart(7, "0")}`;
const withOptions = (script: string, options: object) =>
  `globalThis.OPTIONS = ${JSON.stringify(options)};\n${script}`;
const start = (script: string) => Workerd.start(script, { Store: "Store" });
const clientOf = (workerd: Workerd, name: string) =>
  connect(workerd.urlOf(`Store/${name}`), { ...KEEPS_CONNECTION, deadlineMs: 120_000 });
const get = (workerd: Workerd, name: string, i: number) =>
  workerd.run("get", `Store/${name}`, keyOf(i));

function fill(workerd: Workerd, name: string, from: number, to: number, valueBytes = 10_000) {
  return workerd.run("fill", `Store/${name}`, JSON.stringify({ from, to, valueBytes }));
}

async function withClient<T>(
  workerd: Workerd,
  name: string,
  use: (it: KvorumClient) => Promise<T>,
) {
  await using client = clientOf(workerd, name);
  return await use(client);
}

Deno.test("an object of 0.4.0 converts to pages only when it must", {
  ignore: ignore || !hasHistory,
}, async (t) => {
  const [old, current] = [await bundleWithRelease("0.4.0", WORKER), await bundleProgram(WORKER)];
  await using workerd = await start(old);
  const stateOf = async (name: string) => {
    const { level } = await withClient(workerd, name, status);
    const sql = (statement: string) => workerd.run("sql", `Store/${name}`, statement);
    const tables = await sql("SELECT name FROM sqlite_master WHERE name LIKE '%:pages'");
    const pages = tables.length === 0
      ? []
      : await sql(`SELECT id FROM "${tables[0].name}" LIMIT 1`);
    return { level, isPaged: pages.length > 0 };
  };
  const hashOf = async (name: string) => (await withClient(workerd, name, hashKv)).hash;
  for (const name of ["grows", "asked"]) assertEquals(await fill(workerd, name, 0, 1_200), null);
  // This release's client does not connect to 0.4.0.
  await workerd.deploy(current);
  const hash = await hashOf("asked");

  await t.step("it rises to the automatic level, and stays unpaged", async () => {
    await workerd.deploy(current);
    assertEquals(await fill(workerd, "grows", 1_200, 1_500), null);
    assertEquals(await stateOf("grows"), { level: LEVEL_BEFORE, isPaged: false });
  });

  await t.step("it outgrows 16 MiB under writers and a watcher that notice nothing", async () => {
    await workerd.deploy(current);
    await using client = clientOf(workerd, "grows");
    const lease = await client.leases.grant(600);
    const watch = client.watch({ prefix: "key/" });
    await watch.opened();
    const seen: string[] = [];
    const watching = (async () => {
      for await (const { events } of watch) {
        if (seen.push(...events.map(({ kv }) => `${kv.name} ${kv.version}`)) >= 600) return;
      }
    })();
    const results = await Promise.all([0, 1, 2].map(async (n) => {
      for (let i = 1_500 + 200 * n; i < 1_700 + 200 * n; i += 10) {
        const failure = await fill(workerd, "grows", i, i + 10);
        if (failure !== null) return failure;
      }
      return null;
    }));
    assertEquals(results, [null, null, null]);
    await watching;
    assertEquals(seen.sort(), Array.from({ length: 600 }, (_, i) => `${keyOf(1_500 + i)} 1`));
    assertEquals((await client.range({ prefix: "key/" }, { countOnly: true })).count, 2_100);
    assertEquals(await client.leases.list(), [lease.id]);
    assertEquals(await stateOf("grows"), { level: LEVEL_BEFORE, isPaged: true });
  });

  await t.step("featureLevel 4 converts it, however often the process is killed", async () => {
    await workerd.deploy(withOptions(current, { featureLevel: 4, cacheBytes: 65_536 }));
    for (let delayMs = 20, isDone = false; !isDone; delayMs *= 1.5) {
      const request = get(workerd, "asked", 0).then(() => true, () => false);
      await Promise.race([request, sleep(delayMs)]);
      await workerd.restart();
      isDone = await request;
      await sleep(delayMs);
    }
    await workerd.deploy(current);
    assertEquals(await stateOf("asked"), { level: LEVEL_BEFORE, isPaged: true });
    assertEquals(await hashOf("asked"), hash);
  });

  await t.step("featureLevel 3 keeps a new store unpaged, but not at that level", async () => {
    await workerd.deploy(withOptions(current, { featureLevel: 3 }));
    await fill(workerd, "pinned", 0, 1_200);
    assertEquals(await stateOf("pinned"), { level: LEVEL_BEFORE, isPaged: false });
  });

  await t.step("0.4.0 names the feature level that it lacks", async () => {
    await workerd.deploy(old);
    for (const name of ["grows", "pinned"]) {
      assertMatch((await get(workerd, name, 0)).message, /requires feature level 7/);
    }
  });
});

Deno.test("an object whose storage is full serves reads and deletes", { ignore }, async () => {
  await using workerd = await start(await bundleProgram(WORKER));
  const path = `${workerd.directory}/config.capnp`;
  const config = Deno.readTextFileSync(path);
  Deno.writeTextFileSync(path, config.replace('"unsafe_module"', '"experimental"'));
  await workerd.restart();
  await using client = clientOf(workerd, "full");
  await client.put("first", "");
  assertEquals(await workerd.run("limitStorage", "Store/full", `${24 * MIB}`), null);
  assertMatch((await fill(workerd, "full", 0, 5_000)).message, /storage is full/);
  // The store may fill the space that its last checkpoint has freed, but never its reserve.
  let { count } = await client.range({ prefix: "key/" }, { countOnly: true });
  while (await fill(workerd, "full", count, count + 10) === null) count += 10;
  const refusal = await assertRejects(() => client.put("k", new Uint8Array(MIB)), KvorumError);
  assertMatch(refusal.message, /storage is full/);
  assertEquals(await get(workerd, "full", count - 1), `${count - 1}`);
  assert((await new Response(snapshot(client)).bytes()).length > count * 10_000);

  assertEquals((await client.delete({ from: keyOf(0), to: keyOf(1_000) })).deleted, 1_000);
  await client.compact((await client.delete("first")).revision);
  await defragment(client);
  await until(async () => await fill(workerd, "full", 0, 300) === null);
  await workerd.restart();
  assertEquals((await client.range({ prefix: "key/" }, { countOnly: true })).count, count - 700);
});

Deno.test(
  "a batch of reads may exceed the memory that an object gives it",
  { ignore },
  async () => {
    await using workerd = await start(await bundleProgram(WORKER));
    await fill(workerd, "batch", 0, 40, 1_000_000);
    assertEquals(await workerd.run("getMany", "Store/batch", "40"), 40_000_000);
  },
);

Deno.test(
  "a write that reads a page after deleteAll() starts a new store",
  { ignore },
  async () => {
    await using workerd = await start(
      withOptions(await bundleProgram(WORKER), { cacheBytes: 65_536 }),
    );
    await fill(workerd, "erased", 0, 2_000, 10);
    await workerd.run("erase", "Store/erased");
    await using client = clientOf(workerd, "erased");
    // The check of a transaction's size reads the index before anything reads the log.
    await client.txn().do(op.delete(keyOf(0)), op.delete(keyOf(999)), op.put("new", "")).commit();
    assertEquals((await client.range({ all: true })).kvs.map(({ name }) => name), ["new"]);
  },
);

Deno.test("an object that has lost a page can be salvaged, open or not", { ignore }, async () => {
  await using workerd = await start(await bundleProgram(WORKER));
  for (const name of ["open", "stuck"]) {
    await fill(workerd, name, 0, 20);
    await withClient(workerd, name, defragment);
    // Replaying this write needs the lost page.
    if (name === "stuck") await withClient(workerd, name, (it) => it.put(keyOf(7), "new"));
    const loss = `DELETE FROM "kvorum:default:pages" WHERE instr(bytes, CAST('${
      keyOf(7)
    }7 ' AS BLOB))`;
    await workerd.run("sql", `Store/${name}`, loss);
    await workerd.restart();
    assertEquals(await workerd.run("salvageFrom", `Store/new-${name}`, name), [keyOf(7)]);
    assertEquals(
      [await get(workerd, `new-${name}`, 7), await get(workerd, `new-${name}`, 8)],
      [null, "8"],
    );
  }
});

Deno.test("an object that is killed during a restore has no store", { ignore }, async () => {
  await using workerd = await start(
    withOptions(await bundleProgram(WORKER), { cacheBytes: 65_536 }),
  );
  await fill(workerd, "source", 0, 500);
  const backup = await withClient(workerd, "source", (it) => new Response(snapshot(it)).bytes());
  const stalled = new ReadableStream({ start: (it) => it.enqueue(backup.subarray(0, 4 * MIB)) });
  const restoring = assertRejects(() => workerd.run("restore", "Store/copy", stalled));
  const countPages = 'SELECT count(*) AS count FROM "kvorum:default:pages"';
  await until(async () => (await workerd.run("sql", "Store/copy", countPages))[0]?.count > 100);
  // The refusal reads no body, so the upload of a large one could fail first.
  const second = await workerd.run("restore", "Store/copy", backup.subarray(0, 1_024));
  assertMatch(second.message, /being restored/);
  const response = await fetch(`${workerd.urlOf("Store/copy")}/health`);
  await response.body?.cancel();
  assertEquals(response.status, 503);
  await workerd.restart();
  await restoring;

  assertMatch((await get(workerd, "copy", 0)).message, /restore from a backup did not finish/);
  assertEquals(await workerd.run("copyFrom", "Store/copy", "source"), null);
  const [source, copy] = [
    await withClient(workerd, "source", hashKv),
    await withClient(workerd, "copy", hashKv),
  ];
  assertEquals(copy.hash, source.hash);
});

Deno.test("a large object survives a kill, and its backup restores into a cluster", {
  ignore,
  timeout: 40 * 60_000,
}, async () => {
  const count = sized(10_000, 250_000);
  await using workerd = await start(await bundleProgram(WORKER));
  for (let from = 0; from < count; from += 10_000) {
    assertEquals(await fill(workerd, "large", from, from + 10_000, 4_000), null);
  }
  await workerd.restart();
  for (let i = 0; i < count; i += count / 50 + 1) {
    assertEquals(await get(workerd, "large", i), `${i}`);
  }

  await using client = clientOf(workerd, "large");
  const directory = tempDirectory();
  const file = `${directory}/backup.snapshot`;
  await Deno.writeFile(file, snapshot(client));
  assert(Deno.statSync(file).size > count * 4_000);
  const { hash } = await hashKv(client, 0, LARGE_HASH);
  assertEquals(workerd.log.match(/kvorum: .*|Uncaught.*/g), null);

  await using cluster = new LocalCluster(1);
  const [member] = cluster.members;
  const [command, ...args] = KVORUM.slice(0, -1);
  const flags = [
    `--name=${member.name}`,
    `--data-dir=${cluster.dataDir(member)}`,
    `--initial-advertise-peer-urls=${cluster.peerUrls[0]}`,
  ];
  await run(command, [...args, "snapshot", "restore", file, ...flags]);
  await Deno.remove(file);
  await cluster.start();
  await using restored = connect(member.clientUrl, { deadlineMs: 120_000 });
  assertEquals((await hashKv(restored)).hash, hash);
});
