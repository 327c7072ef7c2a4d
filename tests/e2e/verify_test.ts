/** `kvorum verify` against real servers and databases. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { connect } from "../../src/client/mod.ts";
import { postgresIgnored, PostgresServer } from "../backend/serverless/postgres_server.ts";
import { Authority, writeFiles } from "../support/certificate_authority.ts";
import { freePorts } from "../support/free_ports.ts";
import { runKvorum } from "../support/kvorum_command.ts";
import { ETCD, LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { kvorumCommand, SERVER_RUNTIME } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

/** Runs until the result is conclusive, which takes longer on a loaded machine. */
async function verify(flags: readonly string[], during = async () => {}) {
  for (let seconds = 6;; seconds *= 2) {
    const args = ["verify", `--duration=${seconds}s`, "--command-timeout=30s", ...flags];
    const [result] = await Promise.all([runKvorum(SERVER_RUNTIME, args), during()]);
    if (result.code === 2 && seconds < 48) continue;
    assertEquals(result.code, 0, result.stdout + result.stderr);
    return result;
  }
}

Deno.test("kvorum verify passes a cluster while it is restarted and compacted", async (t) => {
  await using cluster = new LocalCluster(3);
  await cluster.start();
  const urls = cluster.members.map(({ clientUrl }) => clientUrl);
  await using client = connect(urls, { deadlineMs: 60_000 });
  const countKeys = async () => (await client.range({ all: true }, { countOnly: true })).count;

  const withSecrets = urls.map((url) => `${url}?token=secret`);
  const { stdout } = await verify(["--endpoints", withSecrets.join()], async () => {
    await until(async () => await countKeys() > 8);
    const leader = await cluster.leader();
    await leader.end("SIGKILL");
    await client.compact((await client.range("any")).revision);
    leader.start();
  });
  assertEquals(stdout.match(/ ok +\d+/g)?.length, 7, stdout);
  for (const url of urls) assertMatch(stdout, new RegExp(`^${url} +\\d\\d+$`, "m"));
  assertEquals(await countKeys(), 0);

  await t.step("and deletes its keys on Ctrl-C", async () => {
    const [program, ...flags] = await kvorumCommand(SERVER_RUNTIME);
    const args = [...flags, "verify", "--duration=10m", "--endpoints", urls.join()];
    const child = new Deno.Command(program, { args, stdout: "piped" }).spawn();
    await until(async () => await countKeys() > 8);
    child.kill("SIGINT");
    const { code, stdout } = await child.output();
    assertMatch(new TextDecoder().decode(stdout), /Inconclusive/);
    assertEquals([code, await countKeys()], [2, 0]);
  });
});

Deno.test("kvorum verify passes etcd, also with TLS", { ignore: lacks("etcd") }, async () => {
  const authority = await Authority.create("etcd");
  const { certFile, keyFile, trustedCaFile } = await writeFiles(
    tempDirectory(),
    await authority.issue(),
    authority,
  );
  const [plainUrl, secureUrl] = freePorts(2).map((port, i) =>
    `${i === 0 ? "http" : "https"}://127.0.0.1:${port}`
  );
  await using cluster = new LocalCluster(3, [], ETCD);
  await using _secure = await LocalCluster.startEtcd([
    `--listen-client-urls=${plainUrl},${secureUrl}`,
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
    `--trusted-ca-file=${trustedCaFile}`,
    "--client-cert-auth",
  ]);
  await cluster.start();
  const runs = await Promise.all([
    verify(["--endpoints", cluster.members.map(({ clientUrl }) => clientUrl).join()]),
    verify([
      `--endpoints=${secureUrl}`,
      `--cacert=${trustedCaFile}`,
      `--cert=${certFile}`,
      `--key=${keyFile}`,
    ]),
  ]);
  for (const { stdout } of runs) assertEquals(stdout.match(/ ok +\d+/g)?.length, 7, stdout);
});

Deno.test("kvorum verify is inconclusive if no server responds", async () => {
  const flags = [`--endpoints=http://127.0.0.1:${freePorts(1)[0]}`, "--command-timeout=300ms"];
  const { code, stderr } = await runKvorum(SERVER_RUNTIME, ["verify", ...flags]);
  assertEquals(code, 2);
  assertStringIncludes(stderr, "Cannot use the keys under kvorum-verify/");
});

for (const flags of [[], ["--backend-paged"]]) {
  Deno.test(`kvorum verify ${["--backend", ...flags].join(" ")} passes a new SQLite file`, async () => {
    const { stdout } = await verify([`--backend=sqlite:${tempDirectory()}/db`, "--json", ...flags]);
    const { verdict, guarantees, isClean } = JSON.parse(stdout);
    assertEquals([verdict, isClean], ["ok", true]);
    assert(guarantees.every(({ checked }) => checked > 0));
  });
}

Deno.test("kvorum verify --backend passes PostgreSQL while it crashes", {
  ignore: postgresIgnored,
}, async () => {
  await using postgres = await PostgresServer.create();
  const commits = async () => Number(await postgres.sql("SELECT txid_current()"));
  await verify(["--backend", postgres.url], async () => {
    const tables = "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'";
    await until(async () => await postgres.sql(tables) !== "0");
    const before = await commits();
    await until(async () => await commits() > before + 100);
    await postgres.crash();
    await postgres.start();
  });
  const ordered = "SELECT count(*) > 0 FROM kvorum_log WHERE get_byte(bytes, 0) = 2";
  assertEquals(await postgres.sql(ordered), "t");
});
