import { lacks } from "../../../support/programs.ts";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { createHmac, generateKeyPairSync } from "node:crypto";
import { create } from "../../../../src/proto/codec.ts";
import { PutRequest } from "../../../../src/proto/kv.ts";
import { ANONYMOUS_CONTEXT } from "../../../../src/api/call_context.ts";
import { AuthService } from "../../../../src/api/services/auth_service.ts";
import { Logins } from "../../../../src/api/auth/logins.ts";
import { createServices } from "../../../../src/api/services/services.ts";
import { MultiplexServer } from "../../../support/multiplex_server.ts";
import { connect } from "../../../../src/client/mod.ts";
import { encodeUtf8 } from "../../../../src/base/utf8.ts";
import { tokenMaker } from "../../../../src/server/serve/ports/json_web_tokens.ts";
import { parseServeOptions } from "../../../../src/server/flags/serve_flags.ts";
import { GuardedMember, PASSWORD } from "../../../api/users.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

/** Key generators by signing method prefix. */
const KEYS: Readonly<Record<string, () => { privateKey: string; publicKey: string }>> = {
  HS: () => ({
    privateKey: "a secret that is long enough for the longest digest of them all, too",
    publicKey: "",
  }),
  RS: () => rsaKeys("pkcs1"),
  PS: () => rsaKeys("pkcs8"),
  ES: () =>
    generateKeyPairSync("ec", {
      namedCurve: "P-256",
      privateKeyEncoding: { type: "sec1", format: "pem" },
      publicKeyEncoding: { type: "spki", format: "pem" },
    }),
  Ed: () =>
    generateKeyPairSync("ed25519", {
      privateKeyEncoding: { type: "pkcs8", format: "pem" },
      publicKeyEncoding: { type: "spki", format: "pem" },
    }),
};

function rsaKeys(type: "pkcs1" | "pkcs8") {
  return generateKeyPairSync("rsa", {
    modulusLength: 2_048,
    privateKeyEncoding: { type, format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  });
}

/** Generates keys for a method, and returns the `--auth-token` value and the keys' directory. */
function flagFor(method: string, ttl = "5m"): [flag: string, folder: string] {
  const folder = tempDirectory();
  const { privateKey, publicKey } = KEYS[method.slice(0, 2)]();
  Deno.writeTextFileSync(`${folder}/key`, privateKey);
  Deno.writeTextFileSync(`${folder}/pub`, publicKey);
  const open = publicKey === "" ? "" : `,pub-key=${folder}/pub`;
  return [`jwt,sign-method=${method},priv-key=${folder}/key${open},ttl=${ttl}`, folder];
}

async function loginsOf(member: GuardedMember, flag: string): Promise<Logins> {
  const { clientPort } = await parseServeOptions(["--auth-token", flag], () => undefined);
  return new Logins(member, (await tokenMaker(clientPort.logins))(member));
}

const provenBy = (member: GuardedMember, name: string) => ({
  name,
  login: member.as(name).caller,
  revision: member.machine.auth.revision,
});

const text = (part: object) =>
  encodeUtf8(JSON.stringify(part)).toBase64({ alphabet: "base64url", omitPadding: true });
const INVALID = "etcdserver: invalid auth token";

Deno.test("JsonWebTokens signs and verifies with every method, also with only the public key", async () => {
  for (const method of ["HS256", "HS512", "RS256", "RS384", "PS256", "PS512", "ES256", "EdDSA"]) {
    const member = await GuardedMember.with({ ann: [] });
    const [flag, folder] = flagFor(method);
    const token = await (await loginsOf(member, flag)).issue(provenBy(member, "ann"));
    const others = [flag];
    if (!method.startsWith("HS")) others.push(`jwt,sign-method=${method},pub-key=${folder}/pub`);
    for (const flag of others) {
      const logins = await loginsOf(member, flag);
      const login = await logins.callerOf({ token: `Bearer ${token}` });
      assertEquals(login, member.as("ann").caller, method);
      // The second lookup is cached, and so synchronous.
      assertEquals(logins.callerOf({ token }), login);
    }
    if (others.length === 1) continue;
    const checks = await loginsOf(member, others[1]);
    const issue = async () => await checks.issue(provenBy(member, "ann"));
    await assertRejects(issue, Error, "token signing attempted with verify-only key");
  }
});

Deno.test("the error for a key file that cannot be parsed has none of its text", async () => {
  const [flag, folder] = flagFor("ES256");
  Deno.writeTextFileSync(`${folder}/key`, "-----BEGIN HIDDEN-----\n-----END HIDDEN-----\n");
  const { message } = await assertRejects(() => loginsOf(null, flag), Error);
  assertEquals(message, `${folder}/key contains no PEM key that --auth-token can use`);
});

Deno.test("JsonWebTokens rejects forged tokens and other signing methods", async () => {
  const member = await GuardedMember.with({ ann: [] });
  const [flag, folder] = flagFor("RS256");
  const logins = await loginsOf(member, flag);
  const token = await logins.issue(provenBy(member, "ann"));
  const [head, body, signature] = token.split(".");
  const root = text({ ...JSON.parse(atob(body)), username: "root" });
  const publicKey = Deno.readTextFileSync(`${folder}/pub`);
  const byHmac = `${text({ alg: "HS256", typ: "JWT" })}.${root}`;
  const mac = (key: string) => createHmac("sha256", key).update(byHmac).digest("base64url");
  const [shorter] = flagFor("PS256");
  const forged = [
    ...["none", "None", "NONE", ""].map((alg) => `${text({ alg, typ: "JWT" })}.${root}.`),
    `${text({ typ: "JWT" })}.${root}.${signature}`,
    // Algorithm confusion: the public key is used as an HMAC secret.
    ...[publicKey, publicKey.trim()].map((key) => `${byHmac}.${mac(key)}`),
    `${head}.${root}.${signature}`,
    `${text({ alg: "RS512", typ: "JWT" })}.${body}.${signature}`,
    `${text({ alg: "RS256", crit: ["exp"] })}.${body}.${signature}`,
    `${head}.${body}`,
    `${head}.${body}.`,
    `${token}.`,
    `.${token}`,
    "..",
    "x",
    await (await loginsOf(member, shorter)).issue(provenBy(member, "ann")),
  ];
  for (const token of forged) {
    await assertRejects(async () => await logins.callerOf({ token }), Error, INVALID);
  }
  assertEquals(await logins.callerOf({ token }), member.as("ann").caller);
});

Deno.test("a token ends on expiry and on any change of users or roles", async () => {
  const member = await GuardedMember.with({ ann: [] });
  const clock = { ...member.clock, wallMs: () => nowMs };
  let nowMs = 1_766_000_000_000;
  Object.defineProperty(member, "clock", { value: clock });
  const secret = "a secret that is long enough for its digest";
  const file = `${tempDirectory()}/key`;
  Deno.writeTextFileSync(file, secret);
  const logins = await loginsOf(member, `jwt,sign-method=HS256,priv-key=${file},ttl=10s`);
  const callerOf = async (token: string) => await logins.callerOf({ token });
  const signed = (claims: object) => {
    const content = `${text({ alg: "HS256" })}.${text(claims)}`;
    return `${content}.${createHmac("sha256", secret).update(content).digest("base64url")}`;
  };
  const { revision } = member.machine.auth;
  const exp = nowMs / 1_000 + 5;
  const ann = { username: "ann", revision, exp };
  const { exp: _exp, ...endless } = ann;
  for (
    const claims of [
      endless,
      { ...ann, exp: `${exp}` },
      { ...ann, nbf: exp - 1 },
      {
        ...ann,
        username: "eve",
      },
      { ...ann, username: ["ann"] },
      { username: "ann", exp },
      {},
    ]
  ) {
    await assertRejects(() => callerOf(signed(claims)), Error, INVALID, JSON.stringify(claims));
  }
  assertEquals(await callerOf(signed(ann)), member.as("ann").caller);

  const token = await logins.issue(provenBy(member, "ann"));
  assertEquals(await callerOf(token), member.as("ann").caller);
  nowMs += 9_999;
  assertEquals(await callerOf(token), member.as("ann").caller);
  nowMs += 1;
  await assertRejects(() => callerOf(token), Error, INVALID);

  const first = await logins.issue(provenBy(member, "ann"));
  assertEquals(await callerOf(first), member.as("ann").caller);
  nowMs += 5_000;
  const shown = { name: "", password: "", token: first };
  const auth = new AuthService(member, logins);
  // Presenting a token does not extend it.
  assertEquals((await auth.authenticate(shown, ANONYMOUS_CONTEXT)).token, first);
  nowMs += 5_000;
  await assertRejects(() => auth.authenticate(shown, ANONYMOUS_CONTEXT), Error, INVALID);
  const next = await logins.issue(provenBy(member, "ann"));
  assertEquals(await callerOf(next), member.as("ann").caller);
  await member.setPassword("ann", "another");
  const old = "etcdserver: revision of auth store is old";
  await assertRejects(() => callerOf(next), Error, old);
  // As in etcd, a token with a newer auth revision than this member's is accepted.
  const later = { ...ann, revision: revision + 10, exp: exp + 60 };
  assertEquals(await callerOf(signed(later)), member.as("ann").caller);
});

Deno.test("a connection loses access when its token expires, also on a verify-only member", async () => {
  const member = await GuardedMember.with({ ann: [["READWRITE", "a"]] });
  let laterMs = 0;
  const { clock } = member;
  const wallMs = () => clock.wallMs() + laterMs;
  Object.defineProperty(member, "clock", { value: { ...clock, wallMs } });
  const [flag, folder] = flagFor("ES256");
  const token = await (await loginsOf(member, flag)).issue(provenBy(member, "ann"));
  const checks = `jwt,sign-method=ES256,pub-key=${folder}/pub`;
  const { clientPort } = await parseServeOptions(["--auth-token", checks], () => undefined);
  const tokens = (await tokenMaker(clientPort.logins))(member);
  using server = new MultiplexServer({
    backend: member,
    services: createServices(member, { tokens }),
  });
  const client = connect(() => server.connect(), { token });
  await client.put("a", "b");
  laterMs = 300_001;
  await assertRejects(() => client.get("a"), Error, INVALID);
  await client.close();
});

for (const method of ["RS256", "PS256", "ES256", "HS256"]) {
  Deno.test({
    name: `Kvorum and etcd accept each other's ${method} tokens`,
    ignore: lacks("etcd"),
    async fn() {
      const [flag] = flagFor(method);
      await using etcd = await LocalCluster.startEtcd([`--auth-token=${flag}`]);
      const call = async (path: string, body: object, token = "") => {
        const headers: HeadersInit = token === "" ? {} : { authorization: token };
        const init = { method: "POST", headers, body: JSON.stringify(body) };
        const response = await fetch(`${etcd.clientUrl}/v3/${path}`, init);
        const json = await response.json();
        assert(response.ok, `${path}: ${JSON.stringify(json)}`);
        return json;
      };
      // Make the same changes on both sides, because a token contains the auth revision.
      await call("auth/user/add", { name: "root", password: PASSWORD });
      await call("auth/user/grant", { user: "root", role: "root" });
      await call("auth/enable", {});
      const member = await GuardedMember.with();
      const logins = await loginsOf(member, flag);

      const { token: theirs } = await call("auth/authenticate", {
        name: "root",
        password: PASSWORD,
      });
      assertEquals(await logins.callerOf({ token: theirs }), member.as("root").caller);
      const ours = await logins.issue(provenBy(member, "root"));
      await call("kv/put", { key: "Zm9v", value: "YmFy" }, ours);
      const put = create(PutRequest, { key: encodeUtf8("foo") });
      await member.services.kv.put(put, member.as("root"));
    },
  });
}
