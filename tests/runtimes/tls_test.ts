/** TLS as a client sees it, against a server process on the runtime of `KVORUM_TEST_RUNTIME`. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { CA, issue, type Issued, LOCAL, revoke } from "../net/x509/openssl.ts";
import { kvorumOutput, runKvorum } from "../support/kvorum_command.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { SERVER_RUNTIME } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const ignore = lacks("openssl");

/** Starts one member that requires client certificates from these roots. */
async function startMember(roots: Issued[], ...flags: string[]) {
  const directory = tempDirectory();
  const own = issue("server", { by: roots[0] });
  await Deno.writeTextFile(`${directory}/roots`, roots.map(({ cert }) => cert).join(""));
  const cluster = new LocalCluster(1, [
    "--storage=memory",
    "--cert-file",
    `${own.path}.crt`,
    `--key-file=${own.path}.key`,
    `--trusted-ca-file=${directory}/roots`,
    "--client-cert-auth",
    ...flags,
  ]);
  await cluster.start();
  const [member] = cluster.members;
  return { member, own, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

/** Sends one request with `openssl s_client`, and returns all that it prints. */
async function request(
  url: string,
  client: Issued | null,
  { path = "/version", body = "", flags = [] as string[] } = {},
): Promise<string> {
  const identity = client === null ? [] : [
    `-cert=${client.path}.crt`,
    `-cert_chain=${client.path}.crt`,
    `-key=${client.path}.key`,
  ];
  const child = new Deno.Command("openssl", {
    args: ["s_client", "-ign_eof", "-connect", new URL(url).host, ...identity, ...flags],
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const head = `${body ? "POST" : "GET"} ${path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n`;
  await new Blob([`${head}Content-Length: ${body.length}\r\n\r\n${body}`]).stream()
    .pipeTo(child.stdin);
  const { stdout, stderr } = await child.output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

function isServed(output: string): boolean {
  return output.includes("HTTP/1.1 200");
}

Deno.test("a member does not renegotiate a TLS 1.2 session", { ignore }, async () => {
  const root = issue("root", { extensions: CA });
  const client = issue("ann", { by: root });
  await using server = await startMember([root]);
  const { hostname: host, port } = new URL(server.member.clientUrl);
  const child = new Deno.Command("openssl", {
    args: ["s_client", "-tls1_2", "-msg", "-connect", `${host}:${port}`]
      .concat(`-cert=${client.path}.crt`, `-key=${client.path}.key`),
    stdin: "piped",
    stdout: "piped",
    stderr: "null",
  }).spawn();
  // The line "R" starts a renegotiation. Input stays open until the member has reacted.
  const input = child.stdin.getWriter();
  await input.write(new TextEncoder().encode("R\n"));
  let output = "";
  const count = (message: RegExp) => output.match(message)?.length ?? 0;
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    output += text;
    if (count(/<<<.*Finished/g) > 1) break;
  }
  await input.close();
  await child.status;
  assertEquals([count(/>>>.*ClientHello/g), count(/<<<.*Finished/g)], [2, 1]);
});

interface Chain {
  readonly issuer?: string;
  readonly leaf?: string | null;
  readonly rootKey?: string;
  /** "not on Deno": valid, but Deno must reject it and name the alternative. */
  readonly verdict: "valid" | "invalid" | "not on Deno";
}

const POLICY = "certificatePolicies=1.2.3.4";
const SPIFFE = "nameConstraints=critical,permitted;URI:shop.test";
const CHAINS: Record<string, Chain> = {
  "a plain chain": { verdict: "valid" },
  "inhibitAnyPolicy": { issuer: "inhibitAnyPolicy=critical,0", verdict: "valid" },
  "critical CA policies": { issuer: "certificatePolicies=critical,2.5.29.32.0", verdict: "valid" },
  "a required policy": {
    issuer: `${POLICY}\npolicyConstraints=critical,requireExplicitPolicy:0`,
    leaf: POLICY,
    verdict: "valid",
  },
  "a missing policy": { issuer: "policyConstraints=requireExplicitPolicy:0", verdict: "invalid" },
  "a permitted URI": {
    issuer: SPIFFE,
    leaf: "subjectAltName=URI:spiffe://shop.test/web",
    verdict: "valid",
  },
  "another URI": {
    issuer: SPIFFE,
    leaf: "subjectAltName=URI:spiffe://bank.test/web",
    verdict: "invalid",
  },
  "anyExtendedKeyUsage": { issuer: "extendedKeyUsage=anyExtendedKeyUsage", verdict: "valid" },
  "a server-only leaf": { leaf: "extendedKeyUsage=serverAuth", verdict: "invalid" },
  "an unknown critical extension": { issuer: "1.2.3.4=critical,ASN1:NULL", verdict: "invalid" },
  "a v1 leaf": { leaf: null, verdict: "not on Deno" },
  "critical leaf policies": { leaf: "certificatePolicies=critical,1.2.3", verdict: "not on Deno" },
  "P-521 with SHA-256": { rootKey: "ec -pkeyopt ec_paramgen_curve:P-521", verdict: "not on Deno" },
  "RSA above 4,096 bits": {
    rootKey: "rsa:4608 -pkeyopt rsa_keygen_primes:4",
    verdict: "not on Deno",
  },
};

Deno.test("a member gives client certificate chains etcd's verdict", { ignore }, async () => {
  const cases = Object.entries(CHAINS).map(([name, chain], i) => {
    const { issuer = "", leaf = LOCAL, rootKey, verdict } = chain;
    const root = issue(`root ${i}`, { extensions: CA, ...rootKey && { key: rootKey } });
    const by = issue("issuer", { by: root, extensions: `${CA}\n${issuer}` });
    return { name, root, verdict, leaf: issue("ann", { by, extensions: leaf }) };
  });
  await using server = await startMember(cases.map(({ root }) => root));
  const { member } = server;
  for (const { name, leaf, verdict } of cases) {
    const isLimited = verdict === "not on Deno" && SERVER_RUNTIME === "deno";
    const from = member.lines.length;
    const output = await request(member.clientUrl, leaf);
    assertEquals(
      isServed(output),
      verdict !== "invalid" && !isLimited,
      `${name}: ${member.lines.slice(from)}`,
    );
    if (isServed(output)) continue;
    const logged = await member.line("rejected connection", from);
    assertEquals(logged.includes("KVORUM_RUNTIME=node"), isLimited, `${name}: ${logged}`);
  }
  const namesake = issue("root 0", { extensions: CA });
  for (const extensions of [LOCAL, null]) {
    assert(!isServed(await request(member.clientUrl, issue("ann", { by: namesake, extensions }))));
  }
  const anonymous = await request(member.clientUrl, null);
  assert(!isServed(anonymous));
  if (SERVER_RUNTIME !== "bun") assertStringIncludes(anonymous, "certificate required");
});

Deno.test("only the common name root has the rights of root", { ignore }, async () => {
  const root = issue("ca", { extensions: CA });
  await using server = await startMember([root]);
  const { clientUrl } = server.member;
  const admin = issue("root", { by: root });
  const tls = [`--cacert=${root.path}.crt`, `--cert=${admin.path}.crt`, `--key=${admin.path}.key`];
  for (const command of ["user add root:secret-word", "user grant-role root root", "auth enable"]) {
    await kvorumOutput(SERVER_RUNTIME, ...command.split(" "), `--endpoints=${clientUrl}`, ...tls);
  }
  const put = { path: "/v3/kv/put", body: '{"key":"YQ=="}' };
  assert(isServed(await request(clientUrl, admin, put)));
  for (const name of ["\uFEFFroot", "root\uFEFF", "Root"]) {
    const output = await request(clientUrl, issue(name, { by: root }), put);
    assertMatch(output, /permission denied|user name is empty/, JSON.stringify(name));
  }
});

Deno.test("kvorum kv uses --cacert and --cert", { ignore }, async () => {
  const root = issue("ca", { extensions: CA });
  await using server = await startMember([root]);
  const { host } = new URL(server.member.clientUrl);
  const { path } = issue("ann", { by: root });
  const tls = [`--cacert=${root.path}.crt`, `--cert=${path}.crt`, `--key=${path}.key`];
  const kv = (...args: string[]) =>
    runKvorum(SERVER_RUNTIME, ["kv", ...args, `--endpoints=${host}`, ...tls]);
  assertStringIncludes((await kv("create", "shop")).stdout, `https://${host}/kv/shop`);
  // Bun has no `node:sqlite`.
  if (SERVER_RUNTIME === "bun") return;
  const file = `${tempDirectory()}/shop.db`;
  for (const verb of ["export", "import"]) {
    const { code, stderr } = await kv(verb, "shop", file);
    assertEquals(code, 0, stderr);
  }
});

Deno.test("a member applies CRLs, cipher suites and new certificates", { ignore }, async () => {
  const root = issue("ca", { extensions: CA });
  const middle = issue("middle", { by: root, extensions: CA });
  const client = issue("ann", { by: middle });
  const directory = tempDirectory();
  await Deno.writeTextFile(`${directory}/crl`, revoke(root));
  await using server = await startMember(
    [root],
    `--client-crl-file=${directory}/crl`,
    "--cipher-suites=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
  );
  const { member, own } = server;
  const get = (...flags: string[]) => request(member.clientUrl, client, { flags });
  assert(isServed(await get("-tls1_2", "-cipher=ECDHE-ECDSA-CHACHA20-POLY1305")));
  assert(!isServed(await get("-tls1_2", "-cipher=ECDHE-ECDSA-AES128-GCM-SHA256")));
  // Only Deno cannot steer the negotiation to an allowed suite.
  if (SERVER_RUNTIME !== "deno") assert(isServed(await get("-tls1_2")));

  // A resumed session must keep the client's intermediate, and must not skip the CRL.
  assert(isServed(await get(`-sess_out=${directory}/session`)));
  const canResume = [...Deno.readDirSync(directory)].some(({ name }) => name === "session");
  const resume = canResume ? [`-sess_in=${directory}/session`] : [];
  assert(isServed(await get(...resume)));
  await Deno.writeTextFile(`${directory}/crl`, revoke(root, middle));
  assert(!isServed(await get(...resume)));
  await member.line("revoked");

  const renewed = issue("renewed", { by: root });
  for (const end of ["crt", "key"]) {
    await Deno.copyFile(`${renewed.path}.${end}`, `${own.path}.${end}`);
  }
  await until(() => member.lines.some((line) => line.includes("reloaded TLS certificates")));
  assert(/subject=CN ?= ?renewed/.test(await get()));
});

Deno.test("the CLI sends nothing to a server that it cannot verify", { ignore }, async () => {
  const root = issue("ca", { extensions: CA });
  await using server = await startMember([root]);
  const client = issue("ann", { by: issue("middle", { by: root, extensions: CA }) });
  const put = (ca: Issued, url: string) =>
    runKvorum(SERVER_RUNTIME, [
      "put",
      "a",
      "1",
      `--endpoints=${url}`,
      `--cacert=${ca.path}.crt`,
      `--cert=${client.path}.crt`,
      `--key=${client.path}.key`,
    ]);
  const { clientUrl } = server.member;
  const namesake = await put(issue("ca", { extensions: CA }), clientUrl);
  assertStringIncludes(namesake.stderr, "unknown authority");
  const range = { path: "/v3/kv/range", body: '{"key":"YQ=="}' };
  assertStringIncludes(await request(clientUrl, client, range), '"revision":"1"');
  assertEquals((await put(root, clientUrl.replace("127.0.0.1", "localhost"))).stdout, "OK\n");
});
