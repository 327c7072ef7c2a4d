import { assert, assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { CommandError } from "../../../src/base/command_error.ts";
import { configVariables } from "../../../src/server/flags/config_source.ts";
import { parseServeOptions } from "../../../src/server/flags/serve_flags.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

/** Parses options from a config file with this content. */
async function optionsOf(text: string | Uint8Array, args: string[] = [], environment = {}) {
  const path = await Deno.makeTempFile({ prefix: "kvorum-config-" });
  try {
    await Deno.writeFile(path, typeof text === "string" ? new TextEncoder().encode(text) : text);
    const variables: Record<string, string> = { ETCD_CONFIG_FILE: path, ...environment };
    return await parseServeOptions(args, (name) => variables[name]);
  } finally {
    await Deno.remove(path);
  }
}

Deno.test("readConfigFile() reads flags, sections, lists and nanoseconds", async () => {
  const options = await optionsOf(`
name: 'n1'
data-dir: /data
wal-dir:
cors:
log-outputs: [stderr, stdout]
auto-compaction-mode: periodic
auto-compaction-retention: "1"
corrupt-check-time: 60000000000
strict-reconfig-check: false
proxy: 'off'
proxy-dial-timeout: 1000
client-transport-security:
  auto-tls: true
peer-transport-security:
  cert-file: cert
  key-file: key
  trusted-ca-file: ca
  allowed-cn: [a, b]
`);
  assertEquals([options.name, options.dataDir, options.isStrict], ["n1", "/data", false]);
  assertEquals(options.logOutputs, ["stderr", "stdout"]);
  assertEquals(options.maintenance.hashCheckIntervalMs, 60_000);
  assertEquals(options.maintenance.compaction, { mode: "periodic", retentionMs: 3_600_000 });
  assertEquals(options.clientTls?.files.certFile, "/data/fixtures/client/cert.pem");
  assertEquals(options.peerTls?.files.rules.commonNames, ["a", "b"]);
  assertEquals(options.peerTls?.files.certFile, "cert");
});

Deno.test("readConfigFile() reads a bare retention as hours, as etcd does", async () => {
  const { maintenance } = await optionsOf("auto-compaction-retention: 2");
  assertEquals(maintenance.compaction, { mode: "periodic", retentionMs: 7_200_000 });
});

Deno.test("readConfigFile() overrides all other flags and environment variables", async () => {
  const options = await optionsOf("name: file", ["--name", "flag", "--data-dir", "x"], {
    ETCD_MAX_LEARNERS: "7",
  });
  assertEquals([options.name, options.learnersMax], ["file", 1]);
  assertEquals(options.notes.map(({ flags }) => flags), ["--name --data-dir"]);
  assertEquals((await optionsOf("{}")).name, "default");
  assertEquals((await optionsOf("{}", ["--exit-with-stdin"])).exitsWithStdin, true);
});

Deno.test("readConfigFile() rejects invalid files", async () => {
  const cases = [
    ["name: [", "Cannot read --config-file"],
    ["- name", "must be a mapping of flag names"],
    ["peer-transport-security: true", "must be a mapping"],
    ["name: {a: 1}", '"name" in --config-file must be a value'],
    ["client-transport-security: {allowed-cn: [a]}", "require client certificates"],
  ];
  for (const [text, message] of cases) {
    await assertRejects(() => optionsOf(text), CommandError, message);
  }
  const missing = () => parseServeOptions(["--config-file=/nowhere"], () => undefined);
  await assertRejects(missing, CommandError, "Cannot read --config-file /nowhere");
});

Deno.test("parseServeOptions() accepts etcd's experimental flags", async () => {
  const options = await parseServeOptions([
    "--experimental-corrupt-check-time=1m",
    "--experimental-initial-corrupt-check",
    "--feature-gates",
    "LeaseCheckpoint=true,NonBlockingDefrag=false",
    "--experimental-compact-hash-check-enabled",
    "--experimental-compact-hash-check-time=2s",
    "--experimental-max-learners",
    "3",
  ], (name) => name === "ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL" ? "5s" : undefined);
  assertEquals([options.maintenance.hashCheckIntervalMs, options.learnersMax], [60_000, 3]);
  assertEquals(options.clientPort.progressIntervalMs, 5_000);
  assertEquals(options.gateNotes.map(({ name }) => name), ["LeaseCheckpoint"]);
  assertEquals(options.checksDataAtStart, true);
  assertEquals(options.maintenance.compactionCheckIntervalMs, 2_000);
});

Deno.test("readConfigFile() reads what installers generate, and warns of unknown keys", async () => {
  const options = await optionsOf(`
socket-options: { reuse-address: true, reuse-port: true }
experimental-watch-progress-notify-interval: 5000000000
experimental-initial-corrupt-check: yes
experimental-snapshot-catch-up-entries: 010
quota-backend-bytes: 8.589934592e+09
grpc-keepalive-timeout: 3_000_000_000
self-signed-cert-validity: 0
log-level: INFO
enable-v2: true
debug: false
name: first
Name: last
x-tls: &tls { cert-file: cert, key-file: key, trusted-ca-file: ca }
client-transport-security: { <<: *tls, allowed-hostname: [a.test], client-cert-auht: true }
peer-transport-security: { <<: *tls, allowed-hostname: [] }
---
`);
  const { name, clientPort, clientTls, peerTls, maintenance, notes } = options;
  assertEquals(
    [name, options.checksDataAtStart, options.snapshotCatchUpEntries],
    ["last", true, 8],
  );
  assertEquals([clientPort.progressIntervalMs, clientPort.http2.pingTimeoutMs], [5_000, 3_000]);
  assertEquals(maintenance.quotaBytes, 2 ** 33);
  assertEquals(
    [clientTls?.files.rules.hostnames, peerTls?.files.trustedCaFile],
    [["a.test"], "ca"],
  );
  assertEquals(notes.filter(({ key }) => key).map((note) => [note.key, note["did-you-mean"]]), [
    ["x-tls", undefined],
    ["client-transport-security.client-cert-auht", "client-cert-auth"],
  ]);
});

Deno.test("readConfigFile() reads every line ending and encoding alike", async () => {
  const lines = ["# a comment", "name: né", "max-learners: 3", ""];
  const utf16 = Buffer.from(`\uFEFF${lines.join("\r\n")}`, "utf16le");
  const texts = [lines.join("\r"), lines.join("\r\n"), `\uFEFF${lines.join("\n")}`];
  for (const text of [...texts, utf16, Buffer.from(utf16).swap16()]) {
    const { name, learnersMax } = await optionsOf(text);
    assertEquals([name, learnersMax], ["né", 3]);
  }
});

Deno.test("readConfigFile() refuses an encoding that would change a path", async () => {
  for (const encoding of ["latin1", "utf16le"]) {
    const text = Buffer.from("data-dir: /srv/données", encoding);
    await assertRejects(() => optionsOf(text), CommandError, "save it as UTF-8");
  }
});

Deno.test("readConfigFile() reads the discovery section", async () => {
  const { discovery } = await optionsOf(`
discovery-config:
  token: t
  client: { endpoints: [h:1], secure: { cacert: ca }, auth: { username: ann, password: "a:b" } }
`);
  const { token, endpoints, user, password } = discovery!;
  assertEquals([token, endpoints, user, password], ["t", ["https://h:1"], "ann", "a:b"]);
});

Deno.test("configVariables() passes a large descriptor in variables that Linux accepts", async () => {
  const args = ["--config-file=/dev/stdin"];
  const content = Buffer.from(`${"# comment\n".repeat(40_000)}name: last\n`).toString("base64");
  const variables = configVariables(args, (name) => ({ ETCD__CONFIG_CONTENT_0: content })[name]);
  assert(Object.entries(variables).every((entry) => entry.join("=").length < 131_072));
  assertEquals((await parseServeOptions(args, (name) => variables[name])).name, "last");
});

Deno.test("readConfigFile() keeps the digits of a cluster ID that looks like a number", async () => {
  const peers = `name: a\npeers: http://a:2380\npeer-secret: ${"s".repeat(32)}`;
  for (const id of ["9234567890123457", "12345e7890123456"]) {
    const { expectedClusterId } = await optionsOf(`${peers}\nexpected-cluster-id: ${id}`);
    assertEquals(expectedClusterId, BigInt(`0x${id}`));
  }
});

Deno.test("an empty setting that guards access is refused, or named if it is etcd's", async () => {
  for (const key of ["auth-root-password-file", "secure", "join", "peer-secret-file", "backend"]) {
    await assertRejects(() => optionsOf(`${key}: ""`), CommandError, `${key} is empty`);
  }
  const { notes } = await optionsOf("name:\npeer-transport-security:\n  allowed-cn:");
  assertEquals(notes.flatMap(({ setting }) => setting ?? []), ["peer-cert-allowed-cn"]);
});

Deno.test("Kvorum's own settings are refused beside a file, and if they are misspelt in it", async () => {
  const path = `${tempDirectory()}/kvorum.yaml`;
  const parse = (yaml: string, args: string[] = [], variables = {}) => {
    Deno.writeTextFileSync(path, yaml);
    const environment = Object.assign((name) => variables[name], { names: Object.keys(variables) });
    return parseServeOptions([`--config-file=${path}`, ...args], environment);
  };
  const beside = "has no effect beside --config-file";
  await assertRejects(() => parse("", ["--auth-root-password-file", "f"]), CommandError, beside);
  await assertRejects(() => parse("", ["-secure"]), CommandError, beside);
  await assertRejects(() => parse("", [], { ETCD_PEER_SECRET: "s" }), CommandError, beside);
  await assertRejects(() => parse("", [], { ETCD_ROOT_PASSWORD: "s" }), CommandError, "unset it");
  await assertRejects(() => parse("backup: b\nbackup-interval: 3600"), CommandError, "with a unit");
  const keys = ["auth-root-password", "auth_root_password_file", "rootPassword", "peer-secrets"];
  for (const key of keys) {
    await assertRejects(() => parse(`${key}: x`), CommandError, `Unknown key "${key}"`);
  }
  for (const nested of ["auth: {root-password-file: x}", "auth: {root: {password_file: x}}"]) {
    await assertRejects(() => parse(nested), CommandError, "did you mean auth-root-password-file?");
  }
  const { notes } = await parse(
    "nmae: a\nListenPeerUrls: []\nunheard-of: 1",
    ["--name=b", "--wal-dir=w", "--exit-with-stdin", "--refuse-empty-secrets"],
    { ETCD_DATA_DIR: "d", ETCD_SECURE: "" },
  );
  assertEquals(notes.map(({ flags, key }) => flags ?? key), [
    "--name --wal-dir ETCD_DATA_DIR ETCD_SECURE",
    "nmae",
    "ListenPeerUrls",
    "unheard-of",
  ]);
});

Deno.test("a file of secrets is bounded, and spaces around a password get a warning", async () => {
  const path = `${tempDirectory()}/secret`;
  Deno.writeTextFileSync(path, "\uFEFFlong and secret \r\n");
  const { rootPassword, notes } = await optionsOf(`auth-root-password-file: ${path}`);
  assertEquals(rootPassword, "long and secret ");
  assert(notes.some(({ msg }) => msg.includes("white space") && !msg.includes("and secret")));
  Deno.truncateSync(path, 2_000_000);
  for (const key of ["auth-root-password-file", "peer-secret-file"]) {
    await assertRejects(() => optionsOf(`${key}: ${path}`), CommandError, "limit of 1 MiB");
  }
});

Deno.test("parseServeOptions() refuses a file whose settings it does not read, except for etcd", async () => {
  const path = `${tempDirectory()}/kvorum.yaml`;
  const parse = (text: string, isEtcd = false) => {
    Deno.writeTextFileSync(path, text);
    return parseServeOptions(["--config-file", path], Object.assign(() => undefined, { isEtcd }));
  };
  const refusals = {
    "": "is empty",
    "\uFEFF# auth-root-password-file: secret\r\n": "is empty",
    "---\n": "is empty",
    "security:\n  root-password-file: secret": 'Unknown section "security"',
    "tls: &unused { client-cert-auth: true }": 'Unknown section "tls"',
    "{}\n---\nauth-root-password-file: secret": "a second YAML document",
    "auth: { enabled: true }": 'Unknown section "auth"',
    "accounts:\n  - name: root\n    password: secret": 'Unknown section "accounts"',
    "client-transport-security:\n  auth: { certificates: true }": "Unknown section",
  };
  for (const [text, message] of Object.entries(refusals)) {
    await assertRejects(() => parse(text), CommandError, message);
    assertEquals((await parse(text, true)).name, "default");
  }
  assertEquals((await parse("{}")).name, "default");
  assertEquals((await parse("shared: &shared\n  name: n1\n<<: *shared")).name, "n1");
  assertEquals((await parse("x:\n  y: &shared\n    name: n2\n<<: *shared")).name, "n2");
});
