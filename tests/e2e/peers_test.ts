/** `kvorum serve --peers` as real processes. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import fs from "node:fs";
import * as kvorum from "../../src/entries/client.ts";
import { parseServeOptions } from "../../src/server/flags/serve_flags.ts";
import { Authority, writeFiles } from "../support/certificate_authority.ts";
import { freePorts } from "../support/free_ports.ts";
import { KVORUM, LocalCluster, ServerProcess } from "../support/local_cluster.ts";
import { startLoad } from "../support/lock_load.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const SECRET = `--peer-secret=${"0123456789abcdef".repeat(2)}`;
const NAMES = "abcde";

function newUrls(scheme = "http"): Record<string, string> {
  return Object.fromEntries(
    freePorts(5).map((port, i) => [NAMES[i], `${scheme}://127.0.0.1:${port}`]),
  );
}

/** Five machines that run one command line, which lists the first three. Each letter is a name. */
class Machines {
  readonly dir = tempDirectory();
  readonly clientUrls = newUrls();
  readonly servers: Record<string, ServerProcess> = {};
  peerUrls = newUrls();
  flags = [SECRET];
  usesEtcdFlags = false;
  /** The machines in `--peers`. */
  listed = "abc";

  spawn(name: string, flags = this.flags): ServerProcess {
    const server = this.servers[name] = new ServerProcess(name, this.clientUrls[name], [
      `--name=${name}`,
      `--data-dir=${this.dir}/${name}`,
      `--audit-log-path=${this.dir}/${name}.audit`,
      `--listen-client-urls=${this.clientUrls[name]}`,
      `--listen-peer-urls=${this.peerUrls[name]}`,
      ...this.usesEtcdFlags
        ? [
          `--initial-advertise-peer-urls=${this.peerUrls[name]}`,
          `--initial-cluster=${[..."abc"].map((listed) => `${listed}=${this.peerUrls[listed]}`)}`,
        ]
        : [`--peers=${[...this.listed].map((listed) => this.peerUrls[listed])}`],
      ...flags,
    ]);
    server.start();
    return server;
  }

  async start(names: string): Promise<void> {
    await Promise.all([...names].map((name) => this.spawn(name).line("ready to serve")));
  }

  async kill(names: string): Promise<void> {
    const running = [...names].map((name) => this.servers[name]).filter((it) => it?.isRunning);
    await Promise.all(running.map((server) => server.end("SIGKILL")));
  }

  async erase(names: string): Promise<void> {
    await this.kill(names);
    for (const name of names) fs.rmSync(`${this.dir}/${name}`, { recursive: true });
  }

  /** Waits until the cluster lists exactly these voters, at their current addresses. */
  async untilVoters(client: kvorum.KvorumClient, names: string): Promise<void> {
    const expected = [...names].map((name) => [name, this.peerUrls[name], false]).join();
    await until(async () => {
      const members = await kvorum.memberList(client);
      return members.map((it) => [it.name, it.peerUrls, it.isLearner]).sort().join() === expected;
    }, 100);
  }

  async statusOf(name: string, path: string): Promise<number> {
    const response = await fetch(this.clientUrls[name] + path);
    await response.body?.cancel();
    return response.status;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill(NAMES);
  }
}

Deno.test("one command line forms, heals and grows a cluster under writes and a held lock", async () => {
  await using all = new Machines();
  const [a] = [all.spawn("a"), all.spawn("b", [`${SECRET}x`])];
  await a.line(`${all.peerUrls.b}/kvorum/members has another peer secret`);
  assertEquals([await all.statusOf("a", "/livez"), await all.statusOf("a", "/readyz")], [200, 503]);
  assertEquals((await all.servers.b.end("SIGTERM")).code, 0);
  await all.start("bc");

  const login = { user: "root", password: "a long password", deadlineMs: 60_000 };
  await using client = kvorum.connect(Object.values(all.clientUrls), login);
  await new kvorum.Users(client).add("root", login.password);
  await new kvorum.Users(client).grant("root", "root");
  await kvorum.authEnable(client);
  await using holder = await kvorum.Session.open(client, { ttlSeconds: 600 });
  await using rival = await kvorum.Session.open(client, { ttlSeconds: 600 });
  assert(await kvorum.Lock.tryAcquire(holder, "report"));
  const acknowledged: string[] = [];
  {
    await using _load = startLoad(client, rival, acknowledged);
    for (const name of "abc") {
      await all.erase(name);
      await all.start(name);
    }

    await all.kill("bc");
    fs.cpSync(`${all.dir}/c`, `${all.dir}/d`, { recursive: true });
    assertEquals((await all.spawn("d").exited()).code, 1);
    await all.servers.d.line('the storage belongs to member "c"');
    await all.erase("d");

    [all.peerUrls.b, all.peerUrls.c] = [all.peerUrls.c, all.peerUrls.b];
    await all.start("bc");
    await all.untilVoters(client, "abc");
    await all.kill("abc");
    all.peerUrls = newUrls();
    await all.start("abc");
    await all.untilVoters(client, "abc");

    // A write needs both a and b from here on, so the survivor has every acknowledged one.
    await all.erase("c");
    await client.put("a has caught up", "");
    await all.erase("b");
    await Promise.all([..."bc"].map((name) => all.spawn(name).line("--force-new-cluster")));
    for (const name of "abc") assertEquals(await all.statusOf(name, "/readyz"), 503);
    await all.kill("a");
    await all.spawn("a", [SECRET, "--force-new-cluster"]).line("ready to serve");
    await all.start("de");
  }
  await using later = kvorum.connect(all.clientUrls.e, login);
  await all.untilVoters(later, NAMES);
  const stored = (await later.range({ prefix: "load/" })).kvs.map(({ name }) => name);
  assert(acknowledged.length > 0);
  assertEquals(acknowledged.filter((key) => !stored.includes(key)), []);
  await using session = await kvorum.Session.open(later);
  assertEquals(await kvorum.Lock.tryAcquire(session, "report"), null);

  assertStringIncludes(await all.servers.e.line("changed the membership"), '"promote"');
  const audit = [...NAMES].map((name) => fs.readFileSync(`${all.dir}/${name}.audit`)).join("");
  for (const call of ["Add", "Remove", "Promote", "Update"]) {
    assert(audit.includes(`"user":"(peers)","address":"","call":"Cluster/Member${call}"`), call);
  }
});

Deno.test("a cluster without a secret switches to --peers one member at a time", async () => {
  await using all = Object.assign(new Machines(), { usesEtcdFlags: true, flags: [] });
  await all.start("abc");
  await using client = kvorum.connect(all.clientUrls.a, { deadlineMs: 60_000 });
  await until(async () =>
    (await kvorum.memberList(client)).every((it) => it.clientUrls.length > 0)
  );
  await client.put("k", "v");
  Object.assign(all, { usesEtcdFlags: false, flags: [SECRET] });
  for (const name of "abc") {
    await all.kill(name);
    await all.start(name);
  }
  await all.erase("a");
  await all.start("a");
  assertEquals((await client.get("k"))?.text(), "v");
});

Deno.test("peer certificates serve in place of the secret", async () => {
  await using all = new Machines();
  const authority = await Authority.create("test");
  const files = await writeFiles(tempDirectory(), await authority.issue(), authority);
  all.peerUrls = newUrls("https");
  all.flags = [
    `--peer-cert-file=${files.certFile}`,
    `--peer-key-file=${files.keyFile}`,
    `--peer-trusted-ca-file=${files.trustedCaFile}`,
    "--peer-client-cert-auth",
  ];
  await all.start("abcd");
  await using client = kvorum.connect(all.clientUrls.d, { deadlineMs: 60_000 });
  await all.untilVoters(client, "abcd");

  const plain = ["--name=a", `--peers=${all.peerUrls.a}`, ...all.flags];
  await assertRejects(() => parseServeOptions(plain, () => undefined), Error, "https:// URL");
  const mixed = [...plain, `--listen-peer-urls=${all.peerUrls.a},http://127.0.0.1:2380`];
  await assertRejects(() => parseServeOptions(mixed, () => undefined), Error, "authenticated");
});

Deno.test("--peers is rejected without a name or authentication, or beside its rivals", async () => {
  const valid = ["--name=a", "--peers=https://a.example/store", SECRET];
  for (
    const [args, message] of [
      [valid.slice(1), "requires a --name"],
      [valid.slice(0, 2), "requires authenticated peers"],
      [["--name=a", "--peers="], "at least one URL"],
      [["--name=a", "--peers=a=http://a:2380"], "Invalid URL"],
      [[...valid, "--initial-cluster=a=http://a:2380"], "not both"],
      [[...valid, "--initial-cluster-state=existing"], "remove --initial-cluster-state"],
      [[...valid, "--secure"], "not both"],
      [[...valid, "--expected-cluster-id=12345678901234567890"], "must be the hexadecimal ID"],
      [[...valid, "--expected-cluster-id=abc", "--force-new-cluster"], "a new ID"],
      [["--expected-cluster-id=abc"], "requires --peers"],
    ]
  ) await assertRejects(() => parseServeOptions(args, () => undefined), Error, message);
});

Deno.test("a repeated --peers is refused", async () => {
  const args = ["--name=a", SECRET, "--peers", "http://a:2380", "--peers=http://b:2380"];
  await assertRejects(() => parseServeOptions(args, () => undefined), Error, "more than once");
});

Deno.test("--auth-root-password-file reads one line, and rejects an unusable file", async () => {
  const path = `${tempDirectory()}/password`;
  const parse = (...args) =>
    parseServeOptions([`--auth-root-password-file=${path}`, ...args], () => undefined);
  await assertRejects(parse, Error, "Cannot read --auth-root-password-file");
  for (const text of ["two words", "two words\n", "\uFEFFtwo words\r\n"]) {
    fs.writeFileSync(path, text);
    assertEquals((await parse()).rootPassword, "two words");
  }
  await assertRejects(() => parse("--secure"), Error, "not both");
  await assertRejects(() => parse("--min-password-length=10"), Error, "at least 10");
  assertEquals((await parse("--backend=sqlite:store.db")).rootPassword, "two words");
  await assertRejects(() => parse("--auth-root-password-file="), Error, "is empty");
  for (const text of ["", "\n", "two\nlines"]) {
    fs.writeFileSync(path, text);
    await assertRejects(parse, Error, "must hold one line");
  }
  fs.writeFileSync(path, Uint8Array.of(0xef, 0xe0, 0xf0));
  await assertRejects(parse, Error, "not valid UTF-8");
});

Deno.test("a server logs its new cluster, and serves no client before authentication", async () => {
  await using all = new Machines();
  fs.writeFileSync(`${all.dir}/password`, "a long password\n");
  all.listed = "a";
  const flags = [SECRET, `--auth-root-password-file=${all.dir}/password`];
  const server = all.spawn("a", flags);
  const request = { method: "POST", body: '{"key":"aw==","serializable":true}' };
  const statuses = new Set();
  await until(async () => {
    const response = await fetch(`${all.clientUrls.a}/v3/kv/range`, request).catch(() => null);
    await response?.body.cancel();
    return statuses.add(response?.status).has(400);
  }, 5);
  assert(!statuses.has(200));
  const id = JSON.parse(await server.line("formed a new, empty cluster"))["cluster-id"];

  await all.erase("a");
  await all.spawn("a", [...flags, `--expected-cluster-id=${id}`]).line(
    `No peer belongs to the cluster ${id}`,
  );
});

Deno.test("ETCD_PEERS and the key peers mean --peers", async () => {
  const list = "http://a:2380,http://b:2380";
  const parse = (value, ...args) =>
    parseServeOptions(["--name=a", ...args], (name) => name === "ETCD_PEERS" ? value : undefined);
  assertEquals((await parse(list, SECRET)).peers, list.split(","));
  assertEquals((await parse("", SECRET, `--peers=${list}`)).peers, list.split(","));
  for (
    const [value, args, message] of [
      [list, [], "authenticated peers"],
      [list, [SECRET, "--initial-cluster=a=http://a:2380"], "not both"],
      [list, ["--backend=sqlite:store.db"], "--peers applies to a Raft member"],
      ["", [SECRET], "is empty"],
    ]
  ) await assertRejects(() => parse(value, ...args), Error, message);

  const path = `${tempDirectory()}/etcd.yaml`;
  for (const line of ["peers:", 'peers: ""', "peers: []"]) {
    fs.writeFileSync(
      path,
      `name: a
${line}`,
    );
    await assertRejects(() => parse(undefined, `--config-file=${path}`), Error, "peers");
  }
});

Deno.test("etcd's flags move a member only under its stored name", async () => {
  await using all = new Machines();
  all.usesEtcdFlags = true;
  await all.start("abc");
  await all.kill("c");
  fs.cpSync(`${all.dir}/c`, `${all.dir}/d`, { recursive: true });
  // The original is down, and may return at any time.
  const flags = [SECRET, `--initial-cluster=d=${all.peerUrls.d}`];
  assertEquals((await all.spawn("d", flags).exited()).code, 1);
  await all.servers.d.line("the storage belongs to member");

  const moved = [SECRET, "--name=c", `--initial-cluster=c=${all.peerUrls.d}`];
  await all.spawn("d", moved).line("ready to serve");
});

Deno.test("a waiting member exits with its standard input", async () => {
  await using all = new Machines();
  assertEquals((await all.spawn("a", [SECRET, "--exit-with-stdin"]).exited()).code, 0);
});

Deno.test("etcd's flags replace a cluster in place under a new token", async () => {
  await using cluster = new LocalCluster(3);
  await cluster.start();
  const [first, , last] = cluster.members;
  await using old = kvorum.connect(last.clientUrl, { deadlineMs: 60_000 });
  await until(async () => (await kvorum.memberList(old)).every((it) => it.clientUrls.length > 0));
  await old.put("k", "old");
  for (const member of cluster.members) {
    await member.end("SIGKILL");
    fs.rmSync(cluster.dataDir(member), { recursive: true });
    member.start([...KVORUM, "--initial-cluster-token=new"]);
    if (member !== last) await member.line("already runs in a cluster without this one");
  }
  await using client = kvorum.connect(first.clientUrl, { deadlineMs: 60_000 });
  assertEquals((await client.put("k", "new")).revision, 2);
});
