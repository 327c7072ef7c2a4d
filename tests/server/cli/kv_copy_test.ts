/** What `kvorum kv import` and `kv export` keep beside the entries: versionstamps and expiry. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { openKv } from "../../../src/extras/deno_kv/mod.ts";
import {
  connect,
  databaseCreate,
  openStore,
  restoreStore,
  snapshot,
} from "../../../src/entries/serverless.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { SnapshotReadOutput } from "../../../src/proto/kv_connect.ts";
import { verifyCopy } from "../../../src/server/cli/kv_copy/verify_copy.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { freePorts } from "../../support/free_ports.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { CliRunner, FakeTerminal } from "./fake_terminal.ts";
import { ctl } from "../../../src/server/cli/ctl.ts";

const LOG_ENTRIES = 60;

/** Creates a Deno KV file. */
async function fileWith(fill) {
  const path = `${tempDirectory()}/source.db`;
  using kv = await Deno.openKv(path);
  await fill(kv);
  return path;
}

async function appendToLog(kv, label) {
  for (let at = 0; at < LOG_ENTRIES; at++) await kv.set(["log", kv.commitVersionstamp()], label);
}

async function assertLogContinues(kv, labels) {
  await appendToLog(kv, labels.at(-1));
  const entries = await Array.fromAsync(kv.list({ prefix: ["log"] }));
  const expected = labels.flatMap((label) => Array(LOG_ENTRIES).fill(label));
  assertEquals(entries.map(({ value }) => value), expected);
}

async function keysOf(kv) {
  return (await Array.fromAsync(kv.list({ prefix: [] }))).map(({ key }) => key.join("/"));
}

Deno.test("kvorum kv import and export", async (t) => {
  await using cluster = new LocalCluster(1);
  await cluster.start();
  const [{ clientUrl }] = cluster.members;
  await using client = connect(clientUrl);
  const tokens = {};
  /** Creates the database for an import, runs the command, and returns its warnings. */
  const run = async (verb, name, other, ...flags) => {
    tokens[name] ??= (await databaseCreate(client, name)).token;
    const token = tokens[other.split("/").at(-1)] ?? "";
    const terminal = new FakeTerminal({
      env: { KVORUM_ENDPOINTS: clientUrl, DENO_KV_ACCESS_TOKEN: token },
    });
    const code = await ctl(["kv", verb, name, other, ...flags], terminal);
    if (code !== 0) throw new Error(terminal.stderr);
    return terminal.stderr;
  };

  await t.step("versionstamps continue after those of the source", async () => {
    const source = await fileWith((kv) => appendToLog(kv, "file"));
    assertEquals(await run("import", "log", source), "");
    await assertLogContinues(await openKv(client, "log"), ["file", "store"]);
    const target = `${tempDirectory()}/target.db`;
    await run("export", "log", target);
    using exported = await Deno.openKv(target);
    await assertLogContinues(exported, ["file", "store", "exported"]);
  });

  await t.step(
    "they continue after a distant one, for every client and after a restore",
    async () => {
      const source = await fileWith(() => {});
      {
        using file = new DatabaseSync(source);
        file.exec("UPDATE data_version SET version = 1 << 56");
      }
      // Without entries, only the result of a write shows that the database has its base already.
      assertEquals(await run("import", "empty", source), "");
      assertEquals(await run("import", "empty", source), "");
      {
        using kv = await Deno.openKv(source);
        await appendToLog(kv, "file");
      }
      assertEquals(await run("import", "far", source), "");
      const checkWith = async (kv, labels) => {
        await assertLogContinues(kv, labels);
        const { versionstamp } = await kv.set(["log", kv.commitVersionstamp()], "");
        const key = ["log", versionstamp];
        assertEquals(await kv.get(key), { key, value: "", versionstamp });
        const withoutBase = { key, versionstamp: `00${versionstamp.slice(2)}` };
        assertEquals((await kv.atomic().check(withoutBase).commit()).ok, false);
        assert((await kv.atomic().check({ key, versionstamp }).delete(key).commit()).ok);
      };
      await checkWith(await openKv(client, "far"), ["file", "client"]);
      {
        Deno.env.set("DENO_KV_ACCESS_TOKEN", tokens.far);
        using kv = await Deno.openKv(`${clientUrl}/kv/far`);
        await checkWith(kv, ["file", "client", "Deno"]);
      }
      let backup = () => snapshot(client);
      for (const paged of [true, false]) {
        const database = () => sqliteDatabase(path, { paged });
        const path = `${tempDirectory()}/store.db`;
        await restoreStore(backup(), { database: database() });
        await using store = await openStore({ database: database() });
        const parts = await Array.fromAsync(snapshot(store.client), (part) => part.slice());
        backup = () => ReadableStream.from(parts);
        await checkWith(await openKv(store.client, "far"), ["file", "client", "Deno", "restored"]);
      }
    },
  );

  await t.step("entries of a file keep their expiry", async () => {
    const source = await fileWith(async (kv) => {
      await kv.set(["expired"], 1, { expireIn: 1 });
      await kv.set(["lasting"], 1, { expireIn: 3_600_000 });
      await kv.set(["permanent"], 1);
      await kv.set(["session"], 1, { expireIn: 2_000 });
    });
    assertEquals(await run("import", "expiry", source, "--expire=lasting=1ms"), "");
    const kv = await openKv(client, "expiry");
    await until(async () => !(await keysOf(kv)).includes("session"));
    assertEquals(await keysOf(kv), ["lasting", "permanent"]);
  });

  await t.step("exported entries keep their expiry", async () => {
    tokens.sessions = (await databaseCreate(client, "sessions")).token;
    const kv = await openKv(client, "sessions");
    await kv.set(["a"], 1);
    await kv.set(["b"], 1, { expireIn: 36_000_000 });
    const target = `${tempDirectory()}/target.db`;
    assertEquals(await run("export", "sessions", target), "");
    using file = new DatabaseSync(target);
    const [lasting, session] = file.prepare("SELECT expiration_ms AS ms FROM kv ORDER BY k").all();
    assertEquals([lasting.ms, Math.round((session.ms - Date.now()) / 3_600_000)], [-1, 10]);
  });

  await t.step("a reply that is not strongly consistent is rejected", async () => {
    const address = { hostname: "127.0.0.1", port: 0, onListen() {} };
    await using source = Deno.serve(address, ({ url }) => {
      if (url.endsWith("/snapshot_read")) {
        const reply = create(SnapshotReadOutput, { ranges: [{ values: [] }] });
        return new Response(encodeToBytes(SnapshotReadOutput, reply));
      }
      const endpoints = [{ url: "/data", consistency: "strong" }];
      return Response.json({ version: 2, databaseId: "id", endpoints, token: "t", expiresAt: "" });
    });
    const url = `http://127.0.0.1:${source.addr.port}/stale`;
    await assertRejects(
      () => run("import", "stale", url, "--expire=none"),
      Error,
      "not strongly consistent",
    );
  });

  await t.step("entries of a URL expire by their longest prefix, or cause a warning", async () => {
    const keys = [["a"], ["a", "b"], ["a", "b", 1], ["a", "c"], ["a\0"], ["ab"]];
    await run(
      "import",
      "remote",
      await fileWith((kv) => Promise.all(keys.map((k) => kv.set(k, 1)))),
    );
    const url = `${clientUrl}/kv/remote`;
    await assertRejects(() => run("import", "refused", url), Error, "--expire none");
    assertEquals(await keysOf(await openKv(client, "refused")), []);
    assertEquals(await run("import", "permanent", url, "--expire=none"), "");
    const warnings = await run("import", "ruled", url, "--expire=a=1ms, a/b/=1h,typo=1h");
    assertEquals(warnings.trim(), "Warning: --expire: no entry has the prefix typo");
    const kv = await openKv(client, "ruled");
    await until(async () => (await keysOf(kv)).every((key) => key !== "a" && key !== "a/c"));
    assertEquals(await keysOf(kv), ["a/b", "a/b/1", "a\0", "ab"]);
    for (const rule of ["a", "a=", "=1h", "a=0", "a=soon"]) {
      await assertRejects(() => run("import", "bad", url, `--expire=${rule}`), Error, "PREFIX=");
    }
  });

  await t.step("a target with entries, or a file of another schema, is rejected", async () => {
    const source = await fileWith((kv) => kv.set(["z"], 1));
    const target = await fileWith((kv) => kv.set(["a"], 1));
    await run("import", "guarded", source);
    await assertRejects(() => run("export", "guarded", target), Error, "not empty");
    {
      using file = new DatabaseSync(target);
      assertEquals(file.prepare("SELECT count(*) AS n FROM kv").get().n, 1);
      file.exec("UPDATE migration_state SET version = 4");
    }
    await assertRejects(() => run("import", "newer", target), Error, "schema 4");
  });

  await t.step("a URL is retried after status 503", async () => {
    await run("import", "flaky", await fileWith((kv) => kv.set(["a"], 1)));
    let requests = 0;
    const at = { hostname: "127.0.0.1", port: 0, onListen() {} };
    await using proxy = Deno.serve(at, async (request) => {
      const body = await request.bytes();
      if (++requests === 2) return new Response(null, { status: 503 });
      const { method, headers, url } = request;
      return await fetch(clientUrl + new URL(url).pathname, { method, headers, body });
    });
    await run("import", "retried", `http://127.0.0.1:${proxy.addr.port}/kv/flaky`, "--expire=none");
    assertEquals(await keysOf(await openKv(client, "retried")), ["a"]);
  });

  await t.step("undelivered queue messages cause a warning", async () => {
    const source = await fileWith((kv) => kv.enqueue("mail", { delay: 3_600_000 }));
    assertMatch(await run("import", "queued", source), /not copied, and the source has 1\./);
  });

  await t.step(
    "a copy uses any endpoint that responds, and needs an existing database",
    async () => {
      const cli = new CliRunner(`http://127.0.0.1:${freePorts(1)[0]},${clientUrl}`);
      const source = await fileWith((kv) => kv.set(["a"], 1));
      for (const command of [`import moved ${source}`, `export moved ${source}.out`]) {
        assertMatch(await cli.fails(`kv ${command}`), /There is no database "moved"/);
      }
      await assertRejects(() => Deno.stat(`${source}.out`), Deno.errors.NotFound);
      await cli.succeeds("kv create moved");
      await cli.succeeds(`kv import moved ${source}`);
      assertEquals(await keysOf(await openKv(client, "moved")), ["a"]);
    },
  );

  await t.step("the keys of unreadable values are listed, and named by a read", async () => {
    const source = await fileWith(async (kv) => {
      await kv.set(["files", 1], { photo: new Blob(["a"]) });
      await kv.set(["files", 2], new DOMException("a"));
      await kv.set(["files", "3", 4n], new File(["a"], "a.txt"));
    });
    const lines = (await run("import", "values", source)).trim().split("\n");
    assertEquals(lines.map((line) => /a (Blob|File),.* key is (.*)/.exec(line).slice(1)), [
      ["File", '["files", "3", 4n]'],
      ["Blob", '["files", 1]'],
    ]);
    const kv = await openKv(client, "values");
    await assertRejects(() => kv.get(["files", 1]), TypeError, '["files", 1]');
    assert((await kv.get(["files", 2])).value instanceof DOMException);
  });
});

Deno.test("kvorum kv export rescues a database from a full store", async () => {
  await using cluster = new LocalCluster(1, ["--storage=memory", "--quota-backend-bytes=1000000"]);
  await cluster.start();
  const [{ clientUrl }] = cluster.members;
  await using client = connect(clientUrl);
  await (await openKv(client, "shop")).set(["a"], 1);
  await assertRejects(
    async () => {
      for (let i = 0; i < 100; i++) await client.put(`filler/${i}`, new Uint8Array(100_000));
    },
    Error,
    "space exceeded",
  );
  const target = `${tempDirectory()}/target.db`;
  const { code, stderr } = await new CliRunner(clientUrl).run(["kv", "export", "shop", target]);
  assertEquals(code, 0, stderr);
  using exported = await Deno.openKv(target);
  assertEquals(await keysOf(exported), ["a"]);
});

Deno.test("verifyCopy() accepts no difference but an entry that has expired", async () => {
  const entry = (key, more = {}) => ({
    key: Uint8Array.of(key),
    value: Uint8Array.of(1),
    encoding: 3,
    ...more,
  });
  const verify = (...lists) => {
    const [source, target] = lists.map(async function* (list) {
      yield* list;
    });
    return verifyCopy(source, target, () => Promise.resolve());
  };
  const [expired, lasting] = [0, 3_600_000].map((ms) => entry(2, { expiresAtMs: Date.now() + ms }));
  assertEquals((await verify([entry(1), expired, entry(3)], [entry(1), entry(3)])).count, 2);
  assertEquals((await verify([entry(1), expired], [entry(1), entry(2)])).count, 2);
  assertEquals((await verify([entry(1), entry(3)], [entry(1), expired, entry(3)])).count, 2);
  assertEquals((await verify([entry(1)], [entry(1), expired])).count, 1);
  const differences = {
    "a missing entry": [[entry(1), entry(2)], [entry(1)]],
    "a missing entry that expires later": [[lasting], []],
    "an extra entry": [[entry(1)], [entry(1), entry(2)]],
    "an extra entry before an expired one": [[expired], [entry(1)]],
    "another value": [[entry(1)], [entry(1, { value: Uint8Array.of(2) })]],
    "another encoding": [[entry(1)], [entry(1, { encoding: 1 })]],
  };
  for (const [name, lists] of Object.entries(differences)) {
    await assertRejects(() => verify(...lists), Error, "differ", name);
  }
});
