/** `kvorum serve --backend`, and backups between a Raft cluster and a serverless store. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { CommandError } from "../../../src/base/command_error.ts";
import { parseServeOptions } from "../../../src/server/flags/serve_flags.ts";
import {
  authEnable,
  CompactedError,
  connect,
  defragment,
  type KvorumClient,
  KvorumError,
  openStore,
  restoreStore,
  StoreDataError,
  Users,
} from "../../../src/entries/serverless.ts";
import { CliRunner } from "../../server/cli/fake_terminal.ts";
import { CA, issue } from "../../net/x509/openssl.ts";
import { freePorts } from "../../support/free_ports.ts";
import { LocalCluster, type Program } from "../../support/local_cluster.ts";
import { etcdctl } from "../../etcdctl/etcdctl.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { postgresIgnored, PostgresServer } from "./postgres_server.ts";
import { startRemoteKv } from "./remote_kv.ts";
import { serveBackend } from "./serve_backend.ts";

/** The published command, which gives `serve` only the permissions that its flags need. */
const COMMAND = [
  "run",
  "--quiet",
  "-A",
  new URL("../../../src/server/confined.ts", import.meta.url).href,
];
const CONFINED: Program = [Deno.execPath(), ...COMMAND, "serve"];

async function kvorum(...args: string[]) {
  const output = await new Deno.Command(Deno.execPath(), { args: [...COMMAND, ...args] }).output();
  const [stdout, stderr] = [output.stdout, output.stderr].map((out) =>
    new TextDecoder().decode(out)
  );
  return { code: output.code, text: stdout + stderr };
}

async function checkGrpc(...flags: string[]): Promise<void> {
  const [first, second] = await Promise.all([0, 1].map(() => serveBackend(flags, CONFINED)));
  await using a = first;
  await using b = second;
  const ctl = async ({ clientUrl }: typeof a, ...args: string[]) => {
    const { stdout, stderr } = await etcdctl(clientUrl, { args });
    return stdout + stderr;
  };
  const watching = etcdctl(b.clientUrl, { args: ["watch", "k", "--rev=1"], lines: 3 });
  assertEquals(await ctl(a, "put", "k", "v"), "OK\n");
  assertEquals((await watching).stdout, "PUT\nk\nv\n");
  assertEquals(await ctl(b, "get", "k"), "k\nv\n");
  assertEquals(await ctl(b, "lock", "name", "echo", "held"), "held\n");
  assertStringIncludes(
    await ctl(b, "member", "list"),
    `started, store, , ${b.clientUrl}, false`,
  );
  assertStringIncludes(await ctl(a, "endpoint", "health"), "is healthy");
  assertStringIncludes(await ctl(a, "member", "remove", "1"), "has no members to change");
  assertEquals((await a.end("SIGTERM")).code, 0);
  assertEquals(a.lines.filter((line) => /"level":"(warn|error)"|secret/.test(line)), []);
}

Deno.test("kvorum serve --backend serves etcdctl", {
  ignore: postgresIgnored || lacks("etcdctl", "openssl"),
}, async (t) => {
  await t.step("on a private Deno KV file", async () => {
    const path = `${tempDirectory()}/kv`;
    await checkGrpc("--backend", `file:${path}`);
    assertEquals(Deno.statSync(path).mode! & 0o777, 0o600);
  });
  await t.step("on a remote Deno KV database", async () => {
    await using remote = await startRemoteKv();
    await checkGrpc("--backend", remote.url);
  });
  await t.step("on PostgreSQL behind a pooler", async () => {
    await using server = await PostgresServer.create();
    const pooled = (await server.startPooler()).replace("@", ":secret@");
    await checkGrpc("--backend", pooled, "--backend-listen-url", server.url);
    await server.crash();
    const listen = `--listen-client-urls=http://127.0.0.1:${server.port}`;
    const { code, text } = await kvorum(
      "serve",
      "--backend",
      `postgres://u:secret@127.0.0.1:${freePorts(1)[0]}/db?connect_timeout=1`,
      listen,
      listen.replace("listen", "advertise"),
    );
    assertStringIncludes(text, "Cannot open the store: the PostgreSQL database is unavailable");
    assert(code !== 0 && !text.includes("secret"), text);
  });
  await t.step("on PostgreSQL with TLS and a password, and on its Unix socket", async () => {
    await using server = await PostgresServer.create();
    const ca = issue("ca", { extensions: CA });
    await server.sql("ALTER ROLE kvorum PASSWORD 'secret'");
    await server.startWithTls(issue("localhost", { by: ca }), "hostssl all all all scram-sha-256");
    const tls = `sslmode=verify-full&channel_binding=require&sslrootcert=${ca.path}.crt`;
    await checkGrpc("--backend", `${server.url.replace("@", ":secret@")}?${tls}`);
    await checkGrpc("--backend", server.socketUrl(), "--backend-schema=s", "--backend-pool-size=2");
    assertEquals(await server.sql("SELECT count(*) FROM s.kvorum_stores"), "1");
  });
});

Deno.test("kvorum serve --backend compacts periodically on request", async () => {
  const backend = `--backend=file:${tempDirectory()}/kv`;
  await using server = await serveBackend([backend, "--auto-compaction-retention=1s"]);
  await using client = connect(server.clientUrl);
  const { revision } = await client.put("k", "1");
  await client.put("k", "2");
  await until(async () =>
    await client.get("k", { revision }).catch((e) => e) instanceof CompactedError
  );
});

Deno.test("kvorum serve rejects flags that contradict --backend", async () => {
  const cases = [
    ["--backend=mysql://u:p@127.0.0.1/db", "--backend must be a postgres://"],
    ["--backend=", "--backend is empty"],
    ["--backend=file:kv --data-dir=data", "--data-dir applies to a Raft member"],
    ["--backend=file:kv --secure", "--secure applies to a Raft member"],
    ["--backend=file:kv --backend-listen-url=postgres://a/b", "requires a postgres:// URL"],
    ["--backend=file:kv --backend-schema=a", "requires a postgres:// URL"],
    ["--backend=postgres://a/b --backend-pool-size=many", "must be an integer"],
    ["--backend-name=a", "requires --backend"],
  ];
  for (const [args, text] of cases) {
    await assertRejects(
      () => parseServeOptions(args.split(" "), () => undefined),
      CommandError,
      text,
    );
  }
});

Deno.test("a backup moves from a Raft cluster to a serverless store and back", async () => {
  const directory = tempDirectory();
  const login = { user: "root", password: "secret" };
  const save = async (url: string, name: string) => {
    const flags = [`--endpoints=${url}`, "--user=root:secret"];
    assertEquals((await kvorum("snapshot", "save", `${directory}/${name}`, ...flags)).code, 0);
    return `${directory}/${name}`;
  };
  await using raft = new LocalCluster(1, ["--storage", "memory"]);
  await raft.start();
  {
    await using client = connect(raft.members[0].clientUrl);
    await client.put("k", "first");
    await client.put("leased", "", { ttlSeconds: 600 });
    await new Users(client).add("root", "secret");
    await new Users(client).grant("root", "root");
    await authEnable(client);
  }
  const fromRaft = await save(raft.members[0].clientUrl, "raft.snapshot");
  const restore = () => kvorum("snapshot", "restore", fromRaft, `--backend=file:${directory}/kv`);
  const first = await restore();
  assertEquals(
    [first.code, first.text.replace(/\d{10,}/, "N")],
    [0, 'Restored revision N to store "default"\n'],
  );
  assertStringIncludes((await restore()).text, "the store exists");

  using kv = await Deno.openKv(`${directory}/kv`);
  await using store = await openStore({ kv });
  await store.client.put("k", "second");
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, store.fetch);
  const fromStore = await save(`http://127.0.0.1:${server.addr.port}`, "store.snapshot");
  await server.shutdown();

  await using restored = new LocalCluster(1);
  const [member] = restored.members;
  const { code, text } = await kvorum(
    "snapshot",
    "restore",
    fromStore,
    "--name=n1",
    `--data-dir=${restored.dataDir(member)}`,
    `--initial-advertise-peer-urls=${restored.peerUrls[0]}`,
  );
  assertEquals(code, 0, text);
  await restored.start();
  const bytes = Deno.readFileSync(fromStore);
  await restoreStore(bytes, { kv, name: "copy" });
  await using copy = await openStore({ kv, name: "copy" });
  await using root = connect(member.clientUrl, login);
  for (const client of [root, copy.client]) {
    assertEquals((await client.get("k"))?.text(), "second");
    assertEquals((await client.get("k", { revision: 2 }))?.text(), "first");
    const { remainingSeconds } = await client.leases.state((await client.get("leased"))!.lease);
    assert(remainingSeconds > 400 && remainingSeconds <= 600, `${remainingSeconds} s`);
    assert((await client.put("k", "third")).revision > 1e9);
  }
  await using anonymous = connect(member.clientUrl);
  await assertRejects(() => anonymous.get("k"), KvorumError);

  bytes[bytes.length - 40] ^= 1;
  await assertRejects(() => restoreStore(bytes, { kv, name: "bad" }), StoreDataError, "checksum");
});

Deno.test("kvorum serve --backend-paged owns a SQLite file, and restores into one", async () => {
  const directory = tempDirectory();
  const flagsOf = (name: string) => ["--backend", `sqlite:${directory}/${name}`, "--backend-paged"];
  const file = `${directory}/backup.snapshot`;
  await using source = await serveBackend(flagsOf("source.db"), CONFINED);
  await using client = connect(source.clientUrl);
  await client.put("k", "v");
  await kvorum("snapshot", "save", file, "--endpoints", source.clientUrl);
  const restore = (...flags: string[]) => kvorum("snapshot", "restore", file, ...flags);
  assertStringIncludes((await restore(...flagsOf("source.db"))).text, "allows only one");
  assertStringIncludes((await restore("--backend-paged")).text, "requires sqlite:PATH");
  assertStringIncludes((await restore(...flagsOf("copy.db"))).text, "Restored revision ");
  await using copy = await serveBackend(flagsOf("copy.db"), CONFINED);
  await using restored = connect(copy.clientUrl);
  assertEquals((await restored.get("k"))?.text(), "v");
  assert((await restored.put("k", "w")).revision > 1e9);
});

/** Writes 6 MB to the file, and deletes them. */
async function leaveFreeSpace(client: KvorumClient): Promise<void> {
  for (let i = 0; i < 6; i++) await client.put(`large/${i}`, new Uint8Array(1_000_000));
  await client.delete({ prefix: "large/" });
  await client.compact((await client.put("kept", "1")).revision);
}

for (const flags of [[], ["--backend-paged"]]) {
  const kind = flags.length > 0 ? "paged" : "unpaged";
  Deno.test(`defragment() shrinks the ${kind} SQLite file of a server with few permissions`, async () => {
    const path = `${tempDirectory()}/app.db`;
    {
      await using server = await serveBackend([`--backend=sqlite:${path}`, ...flags], CONFINED);
      await using client = connect(server.clientUrl, { deadlineMs: 60_000 });
      await leaveFreeSpace(client);
      await defragment(client);
      assert(Deno.statSync(path).size < 250_000);
    }
    await using store = await openStore({
      database: sqliteDatabase(path, { paged: kind === "paged" }),
    });
    assertEquals((await store.client.get("kept"))?.text(), "1");
  });
}

Deno.test("kvorum doctor reports an instance that is at its quota", async () => {
  const flags = [`--backend=sqlite:${tempDirectory()}/app.db`, "--quota-backend-bytes=2000000"];
  await using server = await serveBackend(flags);
  await using client = connect(server.clientUrl, { deadlineMs: 60_000 });
  await assertRejects(async () => {
    for (let i = 0; i < 3; i++) await client.put(`large/${i}`, new Uint8Array(700_000));
  });
  const { code, text } = await new CliRunner(server.clientUrl).run(["doctor"]);
  assertEquals(code, 1);
  assertStringIncludes(text, "CRITICAL [quota-full] The store is full");
});

Deno.test("a server with few permissions shrinks an older file once a full rewrite has prepared it", async () => {
  const path = `${tempDirectory()}/app.db`;
  {
    using older = new DatabaseSync(path);
    older.exec("PRAGMA user_version = 0");
  }
  const runDefrag = async () => {
    const flags = [`--backend=sqlite:${path}`, "--backend-paged"];
    await using server = await serveBackend(flags, CONFINED);
    await using client = connect(server.clientUrl, { deadlineMs: 60_000 });
    await leaveFreeSpace(client);
    const { code, stderr } = await new CliRunner(server.clientUrl).run([
      "defrag",
      "--command-timeout=1m",
    ]);
    return { code, stderr, size: Deno.statSync(path).size };
  };
  const before = await runDefrag();
  assertEquals([before.code, before.size > 6_000_000], [1, true]);
  assertStringIncludes(before.stderr, "cannot shrink the database: Deno lets SQLite shrink");
  {
    await using store = await openStore({ database: sqliteDatabase(path, { paged: true }) });
    await defragment(store.client);
  }
  const after = await runDefrag();
  assertEquals([after.code, after.size < 250_000], [0, true]);
});
