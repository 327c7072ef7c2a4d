/** Servers that listen beyond loopback. `open_access_test.ts` runs these in its own network. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { authDisable, authEnable, Users } from "../../src/client/admin/mod.ts";
import { connect, KvorumError } from "../../src/client/mod.ts";
import { Authority, writeFiles } from "../support/certificate_authority.ts";
import { freePorts } from "../support/free_ports.ts";
import { KVORUM, type Program, ServerProcess } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { OUTSIDE } from "./own_network.ts";

assert(Deno.networkInterfaces().every(({ name }) => name === "lo"), "needs its own network");

const REPLICA: Program = [KVORUM[0], ...KVORUM.slice(1, -1), "replica"];
const ETCD: Program = [fileURLToPath(new URL("../../tools/etcd", import.meta.url))];
const OPENED: readonly string[] = ["env", "ETCD_ALLOW_UNAUTHENTICATED=true"];
const ROOT = { user: "root", password: "a long password" };
const REFUSAL = /authentication is disabled;[^-]*--auth-root-password-file.*--allow-unauth/;
const PUT = { method: "POST", body: '{"key":"aw==","value":"dg=="}' };

const urlAt = (host: string, scheme = "http") => `${scheme}://${host}:${freePorts(1)[0]}`;

async function start(
  stack: AsyncDisposableStack,
  urls: string[],
  flags: string[],
  program: readonly string[] = KVORUM,
) {
  const args = [...flags, `--listen-client-urls=${urls}`];
  const server = stack.use(new ServerProcess("server", urls[0], args, program as Program));
  server.start();
  await server.line("serving client traffic");
  return server;
}

const member = () => ["--storage=memory", `--listen-peer-urls=${urlAt("127.0.0.1")}`];
const backend = () => [`--backend=sqlite:${tempDirectory()}/store.db`];

async function replica(stack: AsyncDisposableStack, flags: string[] = []) {
  const { clientUrl } = await start(stack, [urlAt("127.0.0.1")], [...member(), ...flags]);
  return [`--endpoints=${clientUrl}`];
}

const SERVERS = {
  "a member": { program: KVORUM, flags: member },
  "a serverless store": { program: KVORUM, flags: backend },
  "a read replica": { program: REPLICA, flags: replica },
};

function passwordFlag(): string {
  const path = `${tempDirectory()}/password`;
  Deno.writeTextFileSync(path, ROOT.password);
  return `--auth-root-password-file=${path}`;
}

async function respond(url: string, init?: RequestInit) {
  const response = await fetch(url, init);
  return { status: response.status, text: await response.text() };
}

async function etcdctl(url: string, ...args: string[]) {
  const flags = [`--endpoints=${url}`, "--dial-timeout=60s", "--command-timeout=60s"];
  const { success, stderr } = await new Deno.Command("etcdctl", { args: [...flags, ...args] })
    .output();
  return { success, error: new TextDecoder().decode(stderr) };
}

async function assertServes(url: string): Promise<void> {
  assertEquals((await respond(`${url}/v3/kv/put`, PUT)).status, 200);
  assert((await etcdctl(url, "put", "k", "v")).success);
  await using client = connect(url, { deadlineMs: 60_000 });
  await client.put("k", "v");
  assertEquals((await respond(`${url}/readyz`)).status, 200);
}

async function assertRefuses(url: string): Promise<void> {
  for (const path of ["/v3/kv/put", "/kv/shop", "/debug/vars", "/"]) {
    const { status, text } = await respond(url + path, PUT);
    assertEquals({ path, status }, { path, status: 403 });
    assertMatch(text, REFUSAL);
  }
  for (const call of ["put k v", "member list", "lease keep-alive --once 1"]) {
    assertMatch((await etcdctl(url, ...call.split(" "))).error, REFUSAL);
  }
  await using client = connect(url, { deadlineMs: 60_000 });
  const { code, message } = await assertRejects(() => client.put("k", "v"), KvorumError);
  assertEquals(code, "PERMISSION_DENIED");
  assertMatch(message, REFUSAL);
  const ready = await respond(`${url}/readyz`);
  assertEquals(ready.status, 503);
  assertMatch(ready.text, REFUSAL);
  for (const path of ["/livez", "/health", "/version", "/metrics"]) {
    assertEquals({ path, status: (await respond(url + path)).status }, { path, status: 200 });
  }
}

for (const [name, { program, flags }] of Object.entries(SERVERS)) {
  Deno.test(`${name} serves clients beyond loopback exactly while authentication is enabled`, async () => {
    await using stack = new AsyncDisposableStack();
    const [url, local, metrics] = [urlAt(OUTSIDE), urlAt("127.0.0.1"), urlAt("127.0.0.1")];
    const given = [...await flags(stack), `--listen-metrics-urls=${metrics}`];
    if (program === REPLICA) given.push("--user=root", `--password=${ROOT.password}`);
    const server = await start(stack, [url, local], given, program);
    assertMatch(await server.line("refusing clients"), REFUSAL);
    await assertRefuses(url);
    await assertServes(local);
    assertEquals((await respond(`${metrics}/readyz`)).status, 200);

    const admin = stack.use(connect(local, { deadlineMs: 60_000 }));
    await new Users(admin).add("root", ROOT.password);
    await new Users(admin).grant("root", "root");
    await authEnable(admin);
    const root = stack.use(connect(url, { ...ROOT, deadlineMs: 60_000 }));
    await root.put("k", "v");
    assert((await etcdctl(url, `--user=root:${ROOT.password}`, "get", "k")).success);
    await until(async () => (await respond(`${url}/readyz`)).status === 200);

    const lineCount = server.lines.length;
    await authDisable(root);
    await server.line("refusing clients", lineCount);
    await assertRefuses(url);
    await assertRejects(() => root.put("k", "v"), KvorumError, "authentication is disabled");
  });

  Deno.test(`${name} is opened by ETCD_ALLOW_UNAUTHENTICATED`, async () => {
    await using stack = new AsyncDisposableStack();
    const url = urlAt(OUTSIDE);
    await start(stack, [url], await flags(stack), [...OPENED, ...program]);
    await assertServes(url);
  });
}

for (const [name, flags] of Object.entries({ member, backend })) {
  Deno.test(`a ${name} with a root password needs no other flag`, async () => {
    await using stack = new AsyncDisposableStack();
    const url = urlAt(OUTSIDE);
    const server = await start(stack, [url], [...flags(), passwordFlag()]);
    await stack.use(connect(url, { ...ROOT, deadlineMs: 60_000 })).put("k", "v");
    assertMatch((await respond(`${url}/v3/kv/put`, PUT)).text, /user name is empty/);
    assertEquals((await respond(`${url}/readyz`)).status, 200);
    assertEquals(server.lines.filter((line) => line.includes("refusing clients")), []);
  });
}

Deno.test("a wildcard listener refuses a local client too, and fails the metrics port's /readyz", async () => {
  await using stack = new AsyncDisposableStack();
  const [url, metrics] = [urlAt("127.0.0.1"), urlAt("127.0.0.1")];
  const flags = [...member(), `--advertise-client-urls=${url}`, `--listen-metrics-urls=${metrics}`];
  await start(stack, [url.replace("127.0.0.1", "0.0.0.0")], flags);
  await assertRefuses(url);
  assertEquals((await respond(`${metrics}/readyz`)).status, 503);
  assertEquals((await respond(`${url}/readyz?exclude=client_access`)).status, 200);
});

Deno.test("separate listeners for gRPC and HTTP are closed, and a Unix socket is open", async () => {
  await using stack = new AsyncDisposableStack();
  const [grpc, http, socket] = [urlAt(OUTSIDE), urlAt(OUTSIDE), `${tempDirectory()}/socket`];
  await start(
    stack,
    [grpc, `unix://${socket}`],
    [...member(), `--listen-client-http-urls=${http}`],
  );
  assertMatch((await etcdctl(grpc, "get", "k")).error, REFUSAL);
  assertEquals((await respond(`${http}/v3/kv/put`, PUT)).status, 403);
  assert((await etcdctl(`unix://${socket}`, "get", "k")).success);
});

Deno.test("TLS opens a listener only with client certificates, and not its plain side", async () => {
  const [authority, dir] = [await Authority.create("ca"), tempDirectory()];
  await writeFiles(dir, await authority.issue({ hosts: [OUTSIDE] }), authority);
  const tls = [`--cert-file=${dir}/crt`, `--key-file=${dir}/key`];
  const get = [`--cacert=${dir}/ca`, `--cert=${dir}/crt`, `--key=${dir}/key`, "get", "k"];
  for (const requiresCertificate of [false, true]) {
    await using stack = new AsyncDisposableStack();
    const url = urlAt(OUTSIDE, "https");
    const plain = url.replace("https", "http");
    const trust = requiresCertificate ? [`--trusted-ca-file=${dir}/ca`] : [];
    await start(stack, [url, plain], [...member(), ...tls, ...trust]);
    assertEquals((await etcdctl(url, ...get)).success, requiresCertificate);
    await assertRefuses(plain);
  }
});

Deno.test("closed members on a shared port form a cluster, and one password opens them all", async () => {
  await using stack = new AsyncDisposableStack();
  const urls = [urlAt(OUTSIDE), urlAt(OUTSIDE)];
  const flagsOf = (url: string, i: number) => [
    `--name=m${i}`,
    `--data-dir=${tempDirectory()}/data`,
    `--listen-peer-urls=${url}`,
    `--initial-advertise-peer-urls=${url}`,
    `--peers=${urls}`,
    `--peer-secret=${"s".repeat(32)}`,
  ];
  const flags = urls.map(flagsOf);
  const [first] = await Promise.all(urls.map((url, i) => start(stack, [url], flags[i])));
  await assertRefuses(urls[1]);
  await first.end("SIGTERM");
  await start(stack, [urls[0]], [...flags[0], passwordFlag()]);
  await stack.use(connect(urls[1], { ...ROOT, deadlineMs: 60_000 })).put("k", "v");
});

Deno.test("the etcd command and its grpc-proxy serve every client, as etcd does", async () => {
  await using stack = new AsyncDisposableStack();
  const [url, proxy] = [urlAt(OUTSIDE), urlAt(OUTSIDE)];
  await start(stack, [url], member(), ETCD);
  await assertServes(url);
  await start(stack, [proxy], ["grpc-proxy", "start", `--endpoints=${url}`], ETCD);
  await assertServes(proxy);
});
