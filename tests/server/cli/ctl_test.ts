import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { MemberError } from "../../../src/backend/errors.ts";
import { ctl, isCtl } from "../../../src/server/cli/ctl.ts";
import { LocalMember } from "../../support/local_member.ts";
import { freePorts } from "../../support/free_ports.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { ServedMember } from "../../support/served_member.ts";
import { CliRunner, FakeTerminal } from "./fake_terminal.ts";

async function withCli(
  run: (cli: CliRunner, member: LocalMember, url: string) => Promise<void>,
): Promise<void> {
  const member = new LocalMember();
  await using served = new ServedMember(member);
  await run(new CliRunner(served.url), member, served.url);
}

Deno.test("kvorum put, get and del support every form of key and range", () =>
  withCli(async (cli) => {
    assertEquals(await cli.succeeds("put a one"), "OK\n");
    assertEquals(await cli.succeeds("put b", "from\nstdin"), "OK\n");
    assertEquals(await cli.succeeds("put a 1 --prev-kv"), "OK\na\none\n");
    assertEquals(await cli.succeeds("get a"), "a\n1\n");
    assertEquals(await cli.succeeds("get a --rev=2"), "a\none\n");
    assertEquals(await cli.succeeds("get b --print-value-only"), "from\nstdin\n");
    assertEquals(await cli.succeeds("get  --prefix --keys-only"), "a\nb\n");
    assertEquals(await cli.succeeds("get a c --limit 1"), "a\n1\n");
    assertEquals(await cli.succeeds("get b --from-key --keys-only"), "b\n");
    assertEquals(
      await cli.succeeds("get  --prefix --keys-only --sort-by create --order descend"),
      "b\na\n",
    );
    assertEquals(await cli.succeeds("get  --prefix --count-only"), "2\n");
    assertEquals(await cli.succeeds("get nothing"), "");
    assertEquals(await cli.succeeds("put -- -k --v"), "OK\n");
    assertEquals(await cli.succeeds("get -- -k"), "-k\n--v\n");
    assertEquals(await cli.succeeds("put k -- --w"), "OK\n");
    assertEquals(await cli.succeeds("get k --print-value-only"), "--w\n");
    assertEquals(await cli.succeeds("del --range -- -k -l"), "1\n");
    assertEquals(await cli.succeeds("del k"), "1\n");
    assertEquals(await cli.succeeds("del a --prev-kv"), "1\na\n1\n");
    assertEquals(await cli.succeeds("del  --from-key"), "1\n");
  }));

Deno.test("kvorum --json prints JSON, and plain output handles binary values", () =>
  withCli(async (cli) => {
    assertEquals(JSON.parse(await cli.succeeds("put a ü --json")), { revision: 2 });
    const { revision, count, kvs } = JSON.parse(await cli.succeeds("--json get a"));
    assertEquals([revision, count], [2, 1]);
    const numbers = { createRevision: 2, modRevision: 2, version: 1 };
    assertEquals(kvs, [{ key: "a", value: "ü", ...numbers }]);
    const raw = cli.terminal();
    await ctl(["txn"], cli.terminal('\nput raw "\\xff\\x00"\n\n\n'));
    assertEquals(await ctl(["get", "raw", "--print-value-only"], raw), 0);
    assertEquals([...raw.bytes], [0xff, 0, 10]);
    assertEquals(JSON.parse(await cli.succeeds("del a --prev-kv --json")).deleted, 1);
  }));

Deno.test("kvorum accepts etcdctl's -w, also before the command and from the environment", () =>
  withCli(async (cli, _member, url) => {
    await cli.succeeds("put a 1");
    const json = await cli.succeeds("get a --json");
    for (
      const line of ["get a -w json", "-w json get a", "-w=json get a", "get a --write-out=json"]
    ) {
      assertEquals(await cli.succeeds(line), json, line);
    }
    for (const form of ["simple", "table"]) {
      assertEquals(await cli.succeeds(`get a -w ${form}`), "a\n1\n");
      assertStringIncludes(await cli.succeeds(`status -w ${form}`), "leader");
    }
    const env = { KVORUM_ENDPOINTS: url, ETCDCTL_WRITE_OUT: "json" };
    const terminal = new FakeTerminal({ env });
    assertEquals([await ctl(["get", "a"], terminal), terminal.text], [0, json]);
  }));

Deno.test("kvorum txn refuses a section of over 50,000 lines, however it ends", () =>
  withCli(async (cli) => {
    for (const end of ["", "\n", "\n\nget k\n"]) {
      const input = "\n" + "get k\n".repeat(50_000) + "get k" + end;
      assertStringIncludes(await cli.fails("txn", input), "exceeds the limit of 50000 lines");
    }
  }));

Deno.test("kvorum txn reads etcdctl's input format", () =>
  withCli(async (cli) => {
    await cli.succeeds("put flag 1");
    const yes = await cli.succeeds(
      "txn",
      'value("flag") = "1"\nmod("flag") > "0"\n\n# then\nput flag "two words"\nget flag\n\nput no 1\n',
    );
    assertEquals(yes, "SUCCESS\n\nOK\n\nflag\ntwo words\n");
    const no = await cli.succeeds(
      "txn",
      'create("flag") = "0"\n\nput flag x\n\ndel flag --prev-kv',
    );
    assertEquals(no, "FAILURE\n\n1\nflag\ntwo words\n");
    const json = JSON.parse(await cli.succeeds("txn --json", "\nget flag\nput k v\n\n\n"));
    assertEquals([json.succeeded, json.results[0].count, json.results[1]], [true, 0, {}]);
    assertStringIncludes(await cli.fails("txn", "nonsense\n\n"), "Invalid comparison");
    assertStringIncludes(await cli.fails("txn", "\nincrement a\n\n\n"), "get, put or del");
  }));

Deno.test("kvorum watch prints changes until interrupted, and runs a program for each", () =>
  withCli(async (cli) => {
    await cli.succeeds("put w/1 one");
    const watch = cli.begin("watch w/ --prefix --rev 1 --prev-kv");
    await cli.succeeds("put w/1 two");
    await cli.succeeds("del w/1");
    await watch.terminal.until("DELETE");
    watch.terminal.interrupt();
    assertEquals(await watch.code, 0);
    assertEquals(
      watch.terminal.text,
      "PUT\nw/1\none\nPUT\nw/1\none\nw/1\ntwo\nDELETE\nw/1\ntwo\nw/1\n\n",
    );
    const json = cli.begin("watch w/ --prefix --rev 4 --json");
    await json.terminal.until("\n");
    json.terminal.interrupt();
    await json.code;
    const batch = { revision: 4, events: [{ type: "delete", key: "w/1" }] };
    assertEquals(JSON.parse(json.terminal.text), batch);
    const terminal = cli.terminal();
    const script = 'echo "ran $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_REVISION"; exit 3';
    const code = await ctl(["watch", "w/1", "--rev", "2", "--", "sh", "-c", script], terminal);
    assertEquals([code, terminal.text], [1, 'PUT\nw/1\none\nran "PUT" "w/1" 2\n']);
    assertStringIncludes(terminal.stderr, "exited with code 3");
  }));

Deno.test("kvorum lease grants, shows, renews and revokes leases", () =>
  withCli(async (cli) => {
    const granted = await cli.succeeds("lease grant 100");
    assertMatch(granted, /^lease [0-9a-f]+ granted with TTL\(100s\)\n$/);
    const id = granted.split(" ")[1];
    await cli.succeeds(`put k 1 --lease ${id}`);
    const alive = await cli.succeeds(`lease keep-alive ${id} --once`);
    assertEquals(alive, `lease ${id} keepalived with TTL(100)\n`);
    const left = await cli.succeeds(`lease timetolive ${id} --keys`);
    assertEquals(left, `lease ${id} granted with TTL(100s), remaining(100s), attached keys([k])\n`);
    const [head, row] = (await cli.succeeds("lease list")).split("\n");
    assertMatch(head, /^LEASE +TTL +REMAINING +KEYS$/);
    assertMatch(row, new RegExp(`^${id} +100s +100s +1$`));
    assertEquals(await cli.succeeds(`lease revoke ${id}`), `lease ${id} revoked\n`);
    assertEquals(await cli.succeeds("get k"), "");
    assertStringIncludes(await cli.fails(`lease revoke ${id}`), "see kvorum lease list");
    assertStringIncludes(await cli.fails("lease revoke xyz"), "hexadecimal");
  }));

Deno.test("kvorum lock holds a lock while a program runs or until interrupted", () =>
  withCli(async (cli) => {
    const first = cli.begin("lock job");
    await first.terminal.until("job/");
    const second = cli.terminal();
    const script = "echo $ETCD_LOCK_KEY $ETCD_LOCK_REV; exit 7";
    const code = ctl(["lock", "job", "--", "sh", "-c", script], second);
    while ((await cli.succeeds("get job/ --prefix --count-only")) !== "2\n");
    assertEquals(second.text, "");
    first.terminal.interrupt();
    assertEquals([await first.code, await code], [0, 7]);
    assertMatch(second.text, /^job\/[0-9a-f]+ \d+\n$/);
    assertEquals(await cli.succeeds("get job/ --prefix --count-only"), "0\n");
    assertEquals(await cli.succeeds("lease list --json"), `{"leases":[]}\n`);
    assertEquals(await cli.succeeds("lock job echo in"), "in\n");
  }));

Deno.test("kvorum lock --show prints the holder and the line, with labels as plain text", () =>
  withCli(async (cli) => {
    const terminal = cli.terminal();
    const code = ctl(["lock", "job", "--label", "Ann\x1b[2J\nholder"], terminal);
    await terminal.until("job/");
    const second = cli.begin("lock job --label Bob");
    while ((await cli.succeeds("get job/ --prefix --count-only")) !== "2\n");
    assertMatch(
      await cli.succeeds("lock job --show"),
      /^PLACE.*LABEL\nholder +exclusive +[0-9a-f]+ +\d+ +Ann \[2J holder\nwaiter 1 .* Bob\n$/,
    );
    const { holders, waiters } = JSON.parse(await cli.succeeds("lock job --show --json"));
    assertEquals([holders[0].key, waiters[0].label], [terminal.text.trim(), "Bob"]);
    terminal.interrupt();
    await second.terminal.until("job/");
    second.terminal.interrupt();
    assertEquals([await code, await second.code], [0, 0]);
  }));

Deno.test("kvorum elect campaigns, and shows the leader with -l", () =>
  withCli(async (cli) => {
    const ann = cli.begin("elect boss ann");
    await ann.terminal.until("ann");
    const bob = cli.begin("elect boss bob");
    const listener = cli.begin("elect boss -l");
    await listener.terminal.until("ann\n");
    while ((await cli.succeeds("get boss/ --prefix --count-only")) !== "2\n");
    ann.terminal.interrupt();
    assertEquals(await ann.code, 0);
    await bob.terminal.until("bob");
    await listener.terminal.until("bob\n");
    for (const { terminal, code } of [bob, listener]) {
      terminal.interrupt();
      assertEquals(await code, 0);
    }
    assertStringIncludes(await cli.fails("elect boss"), "--listen");
  }));

Deno.test("kvorum member adds, updates, lists and removes members", () =>
  withCli(async (cli) => {
    const added = await cli.succeeds("member add n2 --peer-urls http://127.0.0.1:1 --learner");
    const id = added.split(" ")[1];
    assertStringIncludes(added, "--listen-peer-urls http://127.0.0.1:1 --initial-advertise-peer-");
    assertStringIncludes(added, "--initial-cluster default=http://127.0.0.1:2380,n2=http://127.0");
    await cli.succeeds(`member update ${id} --peer-urls http://127.0.0.1:2`);
    const table = await cli.succeeds("member list");
    assertMatch(table, /^ID +STATUS +NAME +PEERS +CLIENTS +LEARNER\n/);
    assertMatch(table, new RegExp(`${id} +unstarted +http://127.0.0.1:2 +true`));
    const { members } = JSON.parse(await cli.succeeds("member list --json"));
    assertEquals(members.length, 2);
    assertEquals(await cli.succeeds(`member remove ${id}`), `Member ${id} removed\n`);
    assertStringIncludes(await cli.fails(`member promote ${id}`), "see kvorum member list");
    assertStringIncludes(await cli.fails("member add"), "--peer-urls is missing");
  }));

Deno.test("kvorum status, alarm, compact, defrag and move-leader maintain a cluster", () =>
  withCli(async (cli, member, url) => {
    await cli.succeeds("put a 1");
    await cli.succeeds("put a 2");
    const table = await cli.succeeds("status");
    assertMatch(
      table,
      /^ENDPOINT +ID +ROLE +RELEASE +LEVEL .*\nhttp:\S+ +abc +leader +\d+\.\S+ +2 of \d /,
    );
    assertMatch(table, /\nCluster ID: [\da-f]+\n$/);
    const { code, text } = await cli.run([
      "status",
      "--endpoints",
      `${url},http://127.0.0.1:1`,
      "--command-timeout=2s",
    ]);
    assertEquals(code, 1);
    assertMatch(text, /http:..127.0.0.1:1 +\S/);
    assertEquals(JSON.parse(await cli.succeeds("status --json"))[0].revision, 3);
    member.state.quotaBytes = 1;
    assertStringIncludes(await cli.fails("put a 1"), "see kvorum doctor");
    assertMatch(await cli.succeeds("alarm list"), /MEMBER +ALARM\nabc +NOSPACE\n/);
    member.state.quotaBytes = Infinity;
    await cli.succeeds("alarm disarm");
    assertEquals(await cli.succeeds("alarm list"), "No alarms\n");
    assertEquals(await cli.succeeds("compact 3 --physical"), "compacted revision 3\n");
    assertStringIncludes(await cli.fails("get a --rev 2"), "request a later revision");
    assertEquals(await cli.succeeds("defrag"), `Finished defragmenting ${url}\n`);
    assertEquals(await cli.succeeds("move-leader abc"), "Leadership transferred from abc to abc\n");
    const unreachable = await cli.fails(
      "move-leader abc --endpoints 127.0.0.1:1 --command-timeout 50ms",
    );
    assertStringIncludes(unreachable, "no response before the deadline");
  }));

Deno.test("kvorum reports each error in one line, with a remedy", () =>
  withCli(async (cli) => {
    const rows = [
      ["get", "Usage: kvorum get KEY [END] [flags]"],
      ["get a --prefix --from-key", "are mutually exclusive"],
      ["get a --nonsense", "Unknown flag --nonsense"],
      ["get a --sort-by BOGUS", "--sort-by must be one of KEY"],
      ["get a -- b -c", "Usage"],
      ["lease", "kvorum lease grant|revoke|keep-alive|timetolive|list"],
      ["get a --command-timeout soon", "duration like 10s"],
      ["get a --endpoints ftp://x", "http://host:port"],
      ["get a -w fields", "fields is not supported: use --write-out json"],
      ["get a -w yaml", "--write-out must be one of simple, table, json"],
      ["get a --cert x", "--cert and --key must be given together"],
      ["queue status q --feature-level 5", "--feature-level requires --backend"],
      ["compact now", "whole number"],
      ["completion tcsh", "use bash, zsh, fish"],
      ["get a --endpoints 127.0.0.1:1 --command-timeout 100ms", "Check --endpoints"],
      ["watch a --endpoints 127.0.0.1:1 --command-timeout 100ms", "Check --endpoints"],
      ["lock a --endpoints 127.0.0.1:1 --command-timeout 100ms", "Check --endpoints"],
    ];
    for (const [line, text] of rows) {
      const stderr = await cli.fails(line);
      assert(stderr.startsWith("kvorum: "), stderr);
      assertStringIncludes(stderr, text, line);
    }
  }));

Deno.test("kvorum level raise says why a cluster may be not capable", () =>
  withCli(async (cli, member) => {
    member.state.refusal = new MemberError("not capable", "not capable");
    assertStringIncludes(await cli.fails("level raise 6"), "pinned by --feature-level");
  }));

Deno.test("kvorum prefers --endpoints, then KVORUM_ENDPOINTS, then ETCDCTL_ENDPOINTS", () =>
  withCli(async (cli, _member, url) => {
    const nowhere = "http://127.0.0.1:1";
    await cli.succeeds("put a 1");
    for (
      const [env, flags] of [
        [{ ETCDCTL_ENDPOINTS: url }, []],
        [{ KVORUM_ENDPOINTS: url, ETCDCTL_ENDPOINTS: nowhere }, []],
        [{ KVORUM_ENDPOINTS: nowhere }, [`--endpoints=${url}`]],
      ] as const
    ) {
      const terminal = new FakeTerminal({ env });
      assertEquals(await ctl([...flags, "get", "a"], terminal), 0, terminal.stderr);
      assertEquals(terminal.text, "a\n1\n");
    }
  }));

Deno.test("kvorum colors its output only on a terminal", () =>
  withCli(async (_cli, _member, url) => {
    const env = { KVORUM_ENDPOINTS: url };
    const [plain, coloured] = [false, true].map((hasColour) =>
      new FakeTerminal({ env, hasColour })
    );
    await ctl(["status"], plain);
    await ctl(["status"], coloured);
    assert(!plain.text.includes("\x1b["));
    assertStringIncludes(coloured.text, "\x1b[32mleader");
  }));

Deno.test("isCtl() recognizes client commands, even after flags", () => {
  assert(isCtl(["get", "a"]) && isCtl(["--endpoints", "x", "lease", "list"]) && isCtl(["lease"]));
  assert(!isCtl(["serve"]) && !isCtl(["--help"]) && !isCtl([]) && !isCtl(["nonsense"]));
});

Deno.test("kvorum completion completes commands and flags in bash", async () => {
  const terminal = new FakeTerminal();
  assertEquals(await ctl(["completion", "bash"], terminal), 0);
  const complete = async (...words: string[]) => {
    const script = `${terminal.text}
COMP_WORDS=(kvorum ${words.map((word) => `"${word}"`).join(" ")}); COMP_CWORD=${words.length}
_kvorum; echo "\${COMPREPLY[@]}"`;
    const { stdout } = await new Deno.Command("bash", { args: ["-c", script] }).output();
    return new TextDecoder().decode(stdout).trim();
  };
  assertEquals(await complete("lea"), "lease");
  assertEquals(await complete("lease", "k"), "keep-alive");
  assertEquals(await complete("get", "key", "--pre"), "--prefix");
  assertEquals(await complete("lease", "grant", "--endp"), "--endpoints");
  for (const shell of ["zsh", "fish"]) {
    const other = new FakeTerminal();
    assertEquals(await ctl(["completion", shell], other), 0);
    assertStringIncludes(other.text, "keep-alive");
  }
});

Deno.test("kvorum uses --cacert, --cert and --key with a TLS server", async () => {
  const pem = (name: string) =>
    fileURLToPath(new URL(`../../vectors/tls/${name}`, import.meta.url));
  const [port] = freePorts(1);
  const url = `https://127.0.0.1:${port}`;
  await using cluster = new LocalCluster(1, [
    "--storage",
    "memory",
    "--heartbeat-interval",
    "10",
    "--election-timeout",
    "50",
    "--listen-client-urls",
    url,
    "--advertise-client-urls",
    url,
    "--cert-file",
    pem("server.crt"),
    "--key-file",
    pem("server.key"),
    "--trusted-ca-file",
    pem("ca.crt"),
    "--client-cert-auth",
  ]);
  await cluster.start();
  const cli = new CliRunner(`127.0.0.1:${port}`);
  const identity = [
    "--cacert",
    pem("ca.crt"),
    "--cert",
    pem("client.crt"),
    "--key",
    pem("client.key"),
  ];
  assertEquals(await cli.run(["put", "a", "1", ...identity]), {
    code: 0,
    text: "OK\n",
    stderr: "",
  });
  const copy = await Deno.makeTempFile({ prefix: "kvorum-tls-" });
  const saved = await cli.run(["snapshot", "save", copy, "--json", ...identity]);
  assertEquals(JSON.parse(saved.text), { path: copy, byteLength: (await Deno.stat(copy)).size });
  await Deno.remove(copy);
  const env = {
    ETCDCTL_ENDPOINTS: url,
    ETCDCTL_CACERT: pem("ca.crt"),
    ETCDCTL_CERT: pem("client.crt"),
    ETCDCTL_KEY: pem("client.key"),
  };
  const asEtcdctl = new FakeTerminal({ env });
  assertEquals([await ctl(["get", "a"], asEtcdctl), asEtcdctl.text], [0, "a\n1\n"]);
  // The certificate names the user "client".
  const asClient = async (line: string) =>
    (await cli.run([...line.split(" "), ...identity])).stderr;
  for (
    const line of [
      "user add client --no-password",
      "role add a",
      "role grant-permission a read a",
      "user grant-role client a",
      "user add root:open",
      "auth enable",
    ]
  ) assertEquals(await asClient(line), "", line);
  assertEquals(await asClient("get a"), "");
  assertStringIncludes(await asClient("put a 2"), "permission denied");
  assertEquals(await asClient("put a 2 --user root:open"), "");
  assertStringIncludes(await asClient("get a --user root:shut"), "invalid user ID or password");
  const [unreachable] = freePorts(1);
  assertStringIncludes(
    await asClient(`get a --endpoints 127.0.0.1:${unreachable} --command-timeout 5s`),
    `https://127.0.0.1:${unreachable} refused the connection`,
  );
  const preferred = new FakeTerminal({ env: { ...env, KVORUM_CACERT: "/nowhere" } });
  assertEquals(await ctl(["get", "a"], preferred), 1);
  const untrusted = await cli.fails(`get a --endpoints ${url} --command-timeout 5s`);
  assertStringIncludes(untrusted, "--cacert");
  assertStringIncludes(await cli.fails("get a --cacert /nowhere"), "Cannot read --cacert");
  const mixed = ["get", "a", "--cert", pem("client.crt"), "--key", pem("server.key")];
  assertStringIncludes(
    (await cli.run(mixed)).stderr,
    "does not match --cert",
  );
});

Deno.test("kvorum increments and touches keys, and raises the feature level on purpose", () =>
  withCli(async (cli, { machine }) => {
    assertEquals(await cli.succeeds("put k v --ttl 60"), "OK\n");
    assertEquals([machine.level, machine.leases.size], [2, 1]);
    assertStringIncludes(await cli.fails("level raise 8"), "expected 5 to 7");
    assertEquals(await cli.succeeds("level raise 5"), "The feature level is 5\n");
    assertEquals(machine.level, 5);
    assertEquals(await cli.succeeds("increment n --ttl 60"), "1\n");
    assertEquals(await cli.succeeds("increment n --by -3"), "-2\n");
    assertEquals(await cli.succeeds("touch n 90"), "OK\n");
    assertEquals([...machine.leases.list()].map(({ ttlSeconds }) => ttlSeconds), [60, 90]);
    assertStringIncludes(await cli.fails("touch missing 90"), "does not exist");
    assertStringIncludes(await cli.fails("increment k"), "not a decimal integer");
    assertStringIncludes(await cli.fails("increment n --by 1.5"), "must be an integer");
    assertStringIncludes(await cli.fails("put k v --ttl 5 --lease 1"), "cannot be combined");
  }));
