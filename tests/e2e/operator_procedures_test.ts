/** Runs the shell blocks that the docs give operators, other than those of backup.md. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import fs from "node:fs";
import { fileURLToPath } from "node:url";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { lacks } from "../support/programs.ts";
import { until } from "../support/until.ts";
import {
  BOOTSTRAP,
  type Machine,
  machines,
  RESTART,
  runOn,
  shellBlock,
} from "./documented_commands.ts";

const MIGRATION = "operate/etcd.md";
const ROOT = fileURLToPath(new URL("../../", import.meta.url));

function writeConfig({ name, dir, url, peerUrl, env }: Machine, file: string, dataDir: string) {
  const settings = {
    "name": name,
    "data-dir": dataDir,
    "listen-client-urls": url,
    "advertise-client-urls": url,
    "listen-peer-urls": peerUrl,
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": env.CLUSTER,
    "initial-cluster-token": "migrated",
  };
  const lines = Object.entries(settings).map(([key, value]) => `${key}: ${value}\n`);
  fs.writeFileSync(`${dir}/${file}`, lines.join(""));
}

/** The command that a page gives for its first machine, as the reader adapts it for machine `i`. */
function forMachine(block: string, i: number, name: string): string {
  return block.replace(/--name \S+/, `--name ${name}`)
    .replace(/(urls https?:\/\/10\.0\.0\.)1/g, `$1${i + 1}`);
}

/** Creates `ca.crt` and a certificate for 127.0.0.1 in `server.crt`, with their keys. */
function issueCertificates(machine: Machine): Promise<string> {
  const key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
  return machine.run(`openssl req -x509 ${key} -subj /CN=ca -keyout ca.key -out ca.crt
openssl req ${key} -subj /CN=server -keyout server.key -out server.csr
echo subjectAltName=IP:127.0.0.1 > server.ext
openssl x509 -req -in server.csr -CA ca.crt -CAkey ca.key -CAcreateserial -extfile server.ext -out server.crt`);
}

const CLIENT_TLS = { KVORUM_CACERT: "ca.crt", KVORUM_CERT: "server.crt", KVORUM_KEY: "server.key" };

/** Gives each machine the manual's file `root-password`, and makes its commands log in as root. */
function giveRootPassword(all: readonly Machine[]): void {
  for (const { dir, env } of all) {
    fs.writeFileSync(`${dir}/root-password`, "a long password\n");
    Object.assign(env, { KVORUM_USER: "root", KVORUM_PASSWORD: "a long password" });
  }
}

/** Writes through the first member, and reads through the last. */
async function assertReplicates(all: readonly Machine[]): Promise<void> {
  await all[0].run("kvorum put a 1");
  assertEquals(await all.at(-1).run("kvorum get a"), "a\n1\n");
}

Deno.test("etcd.md: three etcd members become one Kvorum cluster", {
  ignore: lacks("etcd", "etcdctl"),
}, async () => {
  await using all = machines(3);
  const [n1] = all;
  for (const machine of all) {
    writeConfig(machine, "etcd.yaml", "etcd-data");
    writeConfig(machine, "kvorum.yaml", "kvorum-data");
    await machine.run("etcd --config-file etcd.yaml");
  }
  Object.assign(n1.env, { ETCDCTL_ENDPOINTS: n1.url, ENDPOINTS: all.map(({ url }) => url).join() });
  await n1.run("etcdctl --dial-timeout 60s --command-timeout 60s put a 1");
  await n1.run(shellBlock(MIGRATION, "Data"));
  await Promise.all(all.map((machine) => machine.kill()));
  for (const machine of all.slice(1)) await machine.run(`cp ${n1.dir}/etcd.snapshot .`);
  await runOn(all, shellBlock(MIGRATION, "Data", 1));
  await n1.put("b");
  for (const machine of all) assertEquals(await machine.keys(), ["a", "b"]);
  assertStringIncludes(await n1.run(shellBlock(MIGRATION, "Data", 2)), "checked 3 members");
});

Deno.test("a member restored without its cluster refuses to start, and doctor reports a split", async () => {
  await using all = machines(2);
  const [n1, n2] = all;
  await runOn([n1], RESTART);
  await n1.run("kvorum snapshot save saved");
  await n1.kill();
  assertStringIncludes(
    await n2.run(`kvorum snapshot restore ${n1.dir}/saved --data-dir n2.kvorum`),
    "This is a cluster of one member",
  );
  await n2.run(BOOTSTRAP);
  assertEquals((await n2.server.exited()).code, 1);
  assertStringIncludes(n2.server.lines.at(-1), "restored for a cluster of 1 member");

  // Earlier releases gave every such restore the same IDs, as this copy has.
  await n1.run(`rm -r n1.kvorum; cp -a ${n2.dir}/n2.kvorum n1.kvorum`);
  await runOn(all, RESTART);
  for (const machine of all) {
    await until(async () => (await machine.run("kvorum member list")).includes(machine.url));
  }
  const doctor = `kvorum doctor --endpoints ${n1.url},${n2.url}`;
  assertStringIncludes(await n1.run(doctor, 1), "one member ID is in use by both n1");
  await n2.kill();
  await runOn([n2], BOOTSTRAP);
  assertStringIncludes(await n2.run("kvorum doctor", 1), "n2 runs as a cluster of its own");

  await n2.kill();
  await n2.run(`rm -r n2.kvorum; kvorum snapshot restore ${n1.dir}/saved --data-dir n2.kvorum`);
  await runOn([n2], RESTART);
  assertStringIncludes(await n1.run(doctor, 1), "their cluster IDs differ");
});

Deno.test("etcd.md: discovery", { ignore: lacks("etcdctl") }, async () => {
  await using all = machines(4);
  const [members, registry] = [all.slice(0, 3), all[3]];
  await runOn([registry], RESTART);
  const [setSize, ...serve] = shellBlock(MIGRATION, "Discovery")
    .replaceAll("http://registry:2379", registry.url).trim().split("\n");
  for (const { env } of all) env.TOKEN = "token";
  await registry.run(setSize);
  for (const [i, machine] of members.entries()) {
    // The default client port would be shared on one host.
    machine.env.ETCD_LISTEN_CLIENT_URLS = machine.url;
    await machine.run(forMachine(serve.join("\n"), i, machine.name));
  }
  await Promise.all(members.map(({ server }) => server.line("ready to serve")));
  await members[0].put("a");
  assertEquals(await members[2].keys(), ["a"]);
});

Deno.test("cluster.md: cluster bootstrap", async () => {
  await using all = machines(3);
  const block = shellBlock("operate/cluster.md", "Cluster bootstrap");
  giveRootPassword(all);
  for (const { dir } of all) fs.writeFileSync(`${dir}/peer-secret`, "0123456789abcdef".repeat(4));
  for (const [i, machine] of all.entries()) await machine.run(forMachine(block, i, "abc"[i]));
  await Promise.all(all.map(({ server }) => server.line("ready to serve")));
  await assertReplicates(all);
});

Deno.test("security.md: your own certificates", { ignore: lacks("openssl") }, async () => {
  await using all = machines(3, "https");
  const [n1] = all;
  await issueCertificates(n1);
  const block = shellBlock("operate/security.md", "Using your own certificates");
  giveRootPassword(all);
  for (const [i, machine] of all.entries()) {
    await machine.run(
      `cp ${n1.dir}/server.crt n1.pem; cp ${n1.dir}/server.key n1-key.pem; ` +
        `cp ${n1.dir}/ca.crt client-ca.pem; cp ${n1.dir}/ca.crt peer-ca.pem`,
    );
    await machine.run(forMachine(block, i, machine.name));
  }
  await Promise.all(all.map(({ server }) => server.line("ready to serve")));
  Object.assign(n1.env, CLIENT_TLS);
  assertEquals(await n1.run("kvorum put a 1"), "OK\n");
});

Deno.test("etcd.md: run the store; doctor notices a half-finished renewal", {
  ignore: lacks("openssl"),
}, async () => {
  await using all = machines(1, "https");
  const [n1] = all;
  await issueCertificates(n1);
  await n1.run("cp server.crt peer.crt; cp server.key peer.key");
  Object.assign(n1.env, CLIENT_TLS, {
    PKI: n1.dir,
    KVORUM_CERT: "peer.crt",
    KVORUM_KEY: "peer.key",
  });
  // Both client URLs are the same address here.
  const block = shellBlock("operate/etcd.md", "Run the store").replace(/^PKI=.*\n/, "")
    .replace("https://127.0.0.1:2379,", "");
  await runOn(all, block);
  assertEquals(await n1.run("kvorum put a 1"), "OK\n");

  const expiry = async (name = "expiry") => {
    const metrics = await (await fetch(`http://127.0.0.1:${n1.ports[2]}/metrics`)).text();
    return new RegExp(`^kvorum_certificate_${name}\\S* (.*)`, "m").exec(metrics)[1];
  };
  const served = await expiry();
  const dueSeconds = Number(await expiry("renewal_due"));
  assert(Date.now() / 1_000 < dueSeconds && dueSeconds < Number(served), `${dueSeconds}`);
  await n1.run(
    "openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=new -keyout new.key -out server.crt",
  );
  await n1.server.line("does not load with its key");
  assertStringIncludes(await n1.run("kvorum doctor", 1), "[certificate] Certificate --cert-file");
  assertEquals(await expiry(), served);
});

Deno.test("authentication.md: JWT tokens, and reset a lost root password", {
  ignore: lacks("openssl"),
}, async () => {
  await using all = machines(1);
  const [n1] = all;
  const secureUrl = n1.url.replace("http:", "https:");
  useOwnPorts(n1);
  await runOn(all, shellBlock("operate/authentication.md", "JWT tokens"));
  await n1.run("kvorum user add root --new-user-password lost\nkvorum auth enable");
  const { token } = await n1.server.call("/v3/auth/authenticate", {
    name: "root",
    password: "lost",
  });
  assertStringIncludes(atob(token.split(".")[0]), "RS256");
  await n1.kill();

  const heading = "Reset a lost root password";
  await n1.run(shellBlock("operate/authentication.md", heading));
  const [serve, ...reset] = shellBlock("operate/authentication.md", heading, 1).trim().split("\n");
  await runOn(all, serve.replace("…", `--listen-client-urls ${secureUrl}`));
  await n1.run(`echo new | ${reset.join("\n")} --interactive=false`);
  await n1.kill();
  await runOn(all, "kvorum serve --name default");
  assertEquals(await n1.run("kvorum put a 1 --user root:new"), "OK\n");
});

Deno.test("security.md: a member with narrow permissions", async () => {
  await using all = machines(1);
  const [n1] = all;
  Object.assign(n1.env, {
    ETCD_LISTEN_CLIENT_URLS: n1.url,
    ETCD_LISTEN_PEER_URLS: n1.peerUrl,
    ETCD_LOG_LEVEL: "debug",
  });
  const block = shellBlock("operate/security.md", "File and process permissions");
  await runOn(all, block.replace(/src\/server|dist\/site/g, (path) => ROOT + path));
  await n1.put("a");
  assertEquals(await n1.keys(), ["a"]);
  assert(!n1.server.lines.some((line) => line.includes("cannot read the free disk space")));
});

/** Makes commands without listen flags use the machine's ports. */
function useOwnPorts({ env, url, peerUrl }: Machine): void {
  Object.assign(env, { ETCD_LISTEN_CLIENT_URLS: url, ETCD_LISTEN_PEER_URLS: peerUrl });
}

Deno.test("platforms.md: convert a Deno KV directory for Node.js", {
  ignore: runtimesIgnored,
}, async () => {
  await using all = machines(1);
  const [n1] = all;
  useOwnPorts(n1);
  n1.env.KVORUM_RUNTIME = "deno";
  await runOn(all, "kvorum serve --storage deno-kv");
  await n1.put("a");
  await n1.kill();
  n1.env.KVORUM_RUNTIME = "node";
  await runOn(all, shellBlock("reference/platforms.md", "Change the runtime of a cluster"));
  assertEquals(await n1.keys(), ["a"]);
});

Deno.test("sqlite.md and serverless.md: serve a store, back it up and restore it", async () => {
  await using all = machines(1);
  const [n1] = all;
  const login = { KVORUM_PASSWORD: "secret", DATABASE_URL: "sqlite:app.db" };
  Object.assign(n1.env, login, { ETCD_LISTEN_CLIENT_URLS: n1.url });
  await runOn(all, shellBlock("hosts/sqlite.md", "SQLite file"));
  await n1.put("a");
  await n1.run("kvorum user add root --new-user-password secret\nkvorum auth enable");
  const block = shellBlock("hosts/serverless.md", "Back up and restore");
  await n1.run(block.replace("https://app.example", n1.url));
  for (
    const flags of [
      "--backend $DATABASE_URL --backend-name restored",
      "--data-dir cluster.kvorum --listen-peer-urls http://$HOST:2380",
    ]
  ) {
    await n1.kill();
    await runOn(all, `kvorum serve ${flags}`);
    assertEquals(await n1.run("kvorum get a --print-value-only --user root"), "<a>\n");
  }
});

Deno.test("the installed command opens a store's file without an instance", async () => {
  await using all = machines(1);
  const [n1] = all;
  n1.env.ETCD_LISTEN_CLIENT_URLS = n1.url;
  for (const backend of ["sqlite:app.db", "file:deno.db"]) {
    await runOn(all, `kvorum serve --backend ${backend}`);
    await n1.put("a");
    await n1.kill();
    assertMatch(await n1.run(`kvorum queue status mails --backend ${backend}`), /waiting/i);
    await n1.run(`kvorum snapshot save backup.snapshot --backend ${backend}`);
    await n1.run(`kvorum snapshot restore backup.snapshot --backend ${backend} --backend-name b`);
  }
});

Deno.test("read_replicas.md: serve others", async () => {
  await using all = machines(2);
  const [member, replica] = all;
  giveRootPassword(all);
  await runOn([member], `${RESTART} --auth-root-password-file root-password`);
  await member.run(`kvorum user add replica:'a long password'
kvorum role add reader
kvorum role grant-permission reader read '' --from-key
kvorum user grant-role replica reader`);
  const block = shellBlock("hosts/read_replicas.md", "Serving others");
  await replica.run(block.replace(/https:\S+/, member.url));
  await assertReplicates(all);
});

Deno.test("reverse_proxy.md: one port for clients and peers", async () => {
  await using all = machines(3);
  const block = shellBlock("operate/reverse_proxy.md", "One port for clients and peers")
    .replace(/^export .*\n/, "").replace("/data", "data").replaceAll(":8080", ":2379");
  giveRootPassword(all);
  await Promise.all(all.map((machine, i) => {
    machine.env.ETCD_PEER_SECRET = "s".repeat(32);
    const command = block.replace("--name a", `--name ${"abc"[i]}`)
      .replaceAll("urls https://a.example", `urls ${machine.url}`)
      .replace(/https:\/\/([abc])\.example/g, (_, name) => all["abc".indexOf(name)].url);
    return runOn([machine], command);
  }));
  await assertReplicates(all);
});
