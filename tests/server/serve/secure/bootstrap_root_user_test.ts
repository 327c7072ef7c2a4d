import { X509Certificate } from "node:crypto";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { INTERNAL_CONTEXT } from "../../../../src/api/call_context.ts";
import { createServices } from "../../../../src/api/services/services.ts";
import type { CommandKind } from "../../../../src/proto/command.ts";
import type { ProposeOptions } from "../../../../src/backend/backend.ts";
import type { CommandResult } from "../../../../src/core/state_machine/result.ts";
import { bootstrapRootUser } from "../../../../src/server/serve/secure/bootstrap_root_user.ts";
import {
  type Authority,
  generateAuthority,
  SecureFolder,
} from "../../../../src/server/serve/secure/secure_folder.ts";
import { issueCertificate, readIssuer } from "../../../../src/net/tls/certificate.ts";
import { isFor } from "../../../../src/net/tls/certificate_rules.ts";
import { validity } from "../../../support/certificate_authority.ts";
import { LocalMember } from "../../../support/local_member.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { cheapHashes } from "../../../support/cheap_hashes.ts";

/** A member that fails every proposal after `commandsLeft` commands. */
class CrashingMember extends LocalMember {
  commandsLeft = Infinity;

  override propose(
    kind: CommandKind,
    body: Uint8Array,
    options?: ProposeOptions,
  ): Promise<CommandResult> {
    if (this.commandsLeft-- <= 0) return Promise.reject(new Error("killed"));
    return super.propose(kind, body, options);
  }
}

async function secureFolder(): Promise<SecureFolder> {
  const folder = new SecureFolder(`${tempDirectory()}/secure`);
  await folder.create(await generateAuthority());
  return folder;
}

const { signal } = new AbortController();

async function canLogIn(member: LocalMember, password: string): Promise<boolean> {
  const { auth } = createServices(member);
  const context = { caller: 0, requireLeader: false };
  try {
    return (await auth.authenticate({ name: "root", password, token: "" }, context)).token !== "";
  } catch {
    return false;
  }
}

Deno.test("bootstrapRootUser() resumes after a crash at any step, with the same password", async () => {
  using _hashes = cheapHashes();
  for (let commands = 0;; commands++) {
    const member = new CrashingMember();
    const folder = await secureFolder();
    member.commandsLeft = commands;
    const isDone = await bootstrapRootUser(member, folder, signal).then(() => true, () => false);
    member.commandsLeft = Infinity;
    if (isDone) {
      assert(commands > 3, `${commands} commands cannot be enough`);
      return;
    }
    assert(!member.machine.auth.isEnabled);
    const generated = await folder.read("new-root-password");
    await bootstrapRootUser(member, folder, signal);
    assert(member.machine.auth.isEnabled);
    assertEquals(await folder.read("root-password"), generated);
    assertEquals(await folder.read("new-root-password"), null);
    assert(await canLogIn(member, generated!), `after ${commands} commands`);
  }
});

Deno.test("bootstrapRootUser() keeps existing users, and applies new-root-password", async () => {
  using _hashes = cheapHashes();
  const member = new LocalMember();
  const folder = await secureFolder();
  await bootstrapRootUser(member, folder, signal);
  const { version } = member.machine.auth;
  await bootstrapRootUser(member, folder, signal);
  assertEquals(member.machine.auth.version, version);

  await folder.write("new-root-password", "open sesame\n");
  await bootstrapRootUser(member, folder, signal);
  assert(await canLogIn(member, "open sesame"));

  await folder.write("new-root-password", "");
  await bootstrapRootUser(member, folder, signal);
  const generated = await folder.read("root-password");
  assert(/^\w{5}(-\w{5}){3}$/.test(generated!), generated!);
  assert(await canLogIn(member, generated!));
});

Deno.test("bootstrapRootUser() waits for the leader to create root", async () => {
  const member = new LocalMember();
  member.state.leader = 7n;
  const folder = await secureFolder();
  const waiting = bootstrapRootUser(member, folder, signal);
  assertEquals(await Promise.race([waiting.then(() => "done"), folder.read("x")]), null);
  assert(!member.machine.auth.isEnabled);
  member.state.leader = member.memberId;
  await waiting;
  assert(member.machine.auth.isEnabled);
});

Deno.test("bootstrapRootUser() re-enables authentication on any member and keeps the password", async () => {
  using _hashes = cheapHashes();
  const member = new LocalMember();
  const folder = await secureFolder();
  await bootstrapRootUser(member, folder, signal);
  const password = await folder.read("root-password");
  const { auth } = createServices(member);
  await auth.authDisable({}, INTERNAL_CONTEXT);
  member.state.leader = 7n;
  await bootstrapRootUser(member, await secureFolder(), signal);
  assert(member.machine.auth.isEnabled);
  assert(await canLogIn(member, password!));
});

Deno.test("SecureFolder.create() is atomic, and the first call wins", async () => {
  const path = `${tempDirectory()}/secure`;
  const folder = new SecureFolder(path);
  const authorities = await Promise.all([
    generateAuthority(),
    generateAuthority(),
    generateAuthority(),
  ]);
  await Promise.all(authorities.map((authority) => folder.create(authority)));
  const kept = await folder.authority();
  assert(authorities.some(({ cert, key }) => cert === kept?.cert && key === kept.key));
  await folder.create(authorities[0]);
  assertEquals(await folder.authority(), kept);
  assertEquals([...Deno.readDirSync(`${path}/..`)].map(({ name }) => name), ["secure"]);
  // Older releases did not sync these files, so a power loss could truncate them.
  await Deno.writeTextFile(`${path}/ca-key.pem`, "");
  await assertRejects(() => folder.authority(), Error, "ca-key.pem is missing or truncated");
});

Deno.test("SecureFolder.renew() reissues the certificate only for new hosts or a mismatched key", async () => {
  const folder = await secureFolder();
  await folder.renew(["localhost", "127.0.0.1"]);
  const first = await folder.read("cert.pem");
  await folder.renew(["127.0.0.1"]);
  assertEquals(await folder.read("cert.pem"), first);
  await folder.renew(["10.0.0.1"]);
  const second = await folder.read("cert.pem");
  assert(second !== first);
  for (const host of ["127.0.0.1", "10.0.0.1"]) {
    assert(
      isFor(new X509Certificate(second ?? ""), host),
      "the old address must stay valid",
    );
  }
  // Simulate a crash between writing the key and the certificate.
  await folder.write("key.pem", (await folder.authority())!.key);
  await folder.renew(["10.0.0.1"]);
  assert(await folder.read("cert.pem") !== second);
  await folder.write("cert.pem", "");
  await folder.renew(["10.0.0.1"]);
  assertStringIncludes(await folder.read("cert.pem") ?? "", "-----END CERTIFICATE-----");
});

Deno.test("SecureFolder.renew() replaces a certificate issued with a wrong clock", async () => {
  const folder = await secureFolder();
  const { cert, key } = await folder.authority() as Authority;
  const issuer = await readIssuer(cert, key);
  for (const year of [1970, 2100]) {
    const made = await issueCertificate({
      commonName: "kvorum",
      hosts: ["localhost"],
      notBefore: new Date(`${year}-01-01`),
      notAfter: new Date(`${year + 1}-01-01`),
    }, issuer);
    await folder.write("key.pem", made.key);
    await folder.write("cert.pem", made.cert);
    await folder.renew(["localhost"]);
    const { validFrom, validTo } = new X509Certificate(await folder.read("cert.pem") ?? "");
    const nowMs = Date.now();
    assert(Date.parse(validFrom) < nowMs && nowMs < Date.parse(validTo), `${year}`);
  }
  const authority = new X509Certificate(cert);
  assertEquals(
    [authority.validFromDate.getUTCFullYear(), authority.validToDate.getUTCFullYear()],
    [1970, 9999],
  );
});

Deno.test("SecureFolder.renew() replaces a certificate without its CA's key identifier", async () => {
  const folder = await secureFolder();
  const { cert, key } = await folder.authority() as Authority;
  const request = { commonName: "kvorum", hosts: ["localhost"], ...validity(-1, 365) };
  const old = await issueCertificate(request, {
    ...await readIssuer(cert, key),
    keyIdentifier: null,
  });
  await folder.write("key.pem", old.key);
  await folder.write("cert.pem", old.cert);
  await folder.renew(["localhost"]);
  const renewed = await folder.read("cert.pem");
  assert(renewed !== old.cert);
  await folder.renew(["localhost"]);
  assertEquals(await folder.read("cert.pem"), renewed);
});
