import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { generateIdentity, identityToRecipient } from "age-encryption";
import fs from "node:fs";
import { decryptionWith, encryptionFor } from "../../../src/host/backups/age.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ServedMember } from "../../support/served_member.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { backupAt } from "../../host/backups/snapshots.ts";
import { CliRunner } from "./fake_terminal.ts";

async function newKey(path: string): Promise<{ identity: string; recipient: string }> {
  const identity = await generateIdentity();
  fs.writeFileSync(path, `# created: today\r\n${identity}\r\n`);
  return { identity, recipient: await identityToRecipient(identity) };
}

Deno.test("kvorum snapshot restores an encrypted backup only with its identity", async () => {
  await using served = new ServedMember(new LocalMember());
  const cli = new CliRunner(served.url);
  const dir = tempDirectory();
  const [{ recipient }] = await Promise.all([newKey(`${dir}/key`), newKey(`${dir}/other`)]);
  await cli.succeeds("put greeting confidential");
  const saved = await cli.succeeds(`snapshot backup ${dir}/b --recipient ${recipient} --json`);
  const { path } = JSON.parse(saved);
  assertMatch(path, /\/b\/kvorum-\d{8}T\d{9}Z-[0-9a-f]+-r2-h[0-9a-f]+-manual\.snapshot\.age$/);
  assert(!fs.readFileSync(path).includes("confidential"));
  const status = `snapshot status ${dir}/b`;
  assertStringIncludes(await cli.fails(status), "is encrypted: pass --identity FILE");
  assertStringIncludes(await cli.fails(`${status} --identity ${dir}/other`), "no identity matched");
  const facts = JSON.parse(await cli.succeeds(`${status} --identity ${dir}/key --json`));
  assertEquals([facts.file, facts.revision, facts.keys], [path, 2, 1]);

  const restore = `snapshot restore ${dir}/b --identity ${dir}/key`;
  const text = await cli.succeeds(`${restore} --data-dir ${dir}/data`);
  assertStringIncludes(
    text,
    `Using ${path} (taken at ${facts.time}, cluster ${facts.cluster}, revision 2)`,
  );
  const paged = `--backend sqlite:${dir}/paged.db --backend-paged`;
  await cli.succeeds(`${restore} ${paged}`);
  assertStringIncludes(await cli.succeeds(`snapshot save ${dir}/copy ${paged}`), "Saved");
  assertEquals(JSON.parse(await cli.succeeds(`snapshot status ${dir}/copy --json`)).keys, 1);

  // The second cut is within age's header.
  for (const length of [fs.statSync(path).size - 1, 100]) {
    fs.truncateSync(path, length);
    assertStringIncludes(
      await cli.fails(`${restore} --data-dir ${dir}/cut`),
      `Cannot read the snapshot ${path}: the encrypted file is truncated or corrupted`,
    );
    assertEquals(fs.readdirSync(`${dir}/cut`), ["restoring"]);
  }
});

Deno.test("decryptionWith() does not report a failed read as corruption", async () => {
  const { identity, recipient } = await newKey(`${tempDirectory()}/key`);
  const plain = new Blob([new Uint8Array(200_000)]).stream();
  const chunks = await Array.fromAsync(encryptionFor([recipient], "recipient")(plain));
  const decrypt = decryptionWith([{ subject: "The key", text: identity }]);
  for (const count of [0, 3]) {
    const interrupted = async function* () {
      yield* chunks.slice(0, count);
      throw new Error("connection reset");
    };
    const error = await assertRejects(() => Array.fromAsync(decrypt(interrupted())));
    assertEquals(error.message, "connection reset");
  }
});

Deno.test("kvorum snapshot status tries every --identity, and reads one from a pipe", async () => {
  await using served = new ServedMember(new LocalMember());
  const cli = new CliRunner(served.url);
  const dir = tempDirectory();
  const [key] = await Promise.all([newKey(`${dir}/key`), newKey(`${dir}/other`)]);
  await cli.succeeds(`snapshot backup ${dir}/b --recipient ${key.recipient}`);
  for (const paths of [[`${dir}/key`, `${dir}/other`], [`${dir}/other`, "-"], ["/dev/stdin"]]) {
    const flags = paths.map((path) => `--identity ${path}`).join(" ");
    const facts = await cli.succeeds(`snapshot status ${dir}/b ${flags} --json`, key.identity);
    assertEquals(JSON.parse(facts).revision, 1);
  }
  // PowerShell 5 saves the output of age-keygen like this.
  fs.writeFileSync(`${dir}/utf16`, `\uFEFF# created\r\n${key.identity}\r\n`, "utf16le");
  assertMatch(await cli.succeeds(`snapshot status ${dir}/b --identity ${dir}/utf16`), /^keys +0$/m);
  const error = await cli.fails("snapshot status - --identity /dev/stdin", key.identity);
  assertStringIncludes(error, "Standard input can carry only one");
});

Deno.test("kvorum snapshot save refers a bucket's URL to snapshot backup", async () => {
  await using served = new ServedMember(new LocalMember());
  const error = await new CliRunner(served.url).fails("snapshot save s3://bucket/prod");
  assertStringIncludes(error, '"kvorum snapshot backup"');
});

Deno.test("kvorum snapshot backup encrypts for every --recipient", async () => {
  await using served = new ServedMember(new LocalMember());
  const cli = new CliRunner(served.url);
  const dir = tempDirectory();
  const [one, other] = await Promise.all([newKey(`${dir}/one`), newKey(`${dir}/other`)]);
  await cli.succeeds(
    `snapshot backup ${dir}/b --recipient ${one.recipient} --recipient ${other.recipient}`,
  );
  for (const key of ["one", "other"]) {
    const facts = await cli.succeeds(`snapshot status ${dir}/b --identity ${dir}/${key} --json`);
    assertEquals(JSON.parse(facts).revision, 1);
  }
});

Deno.test("kvorum snapshot refuses a misplaced or invalid key, and never prints it", async () => {
  const cli = new CliRunner("http://127.0.0.1:1");
  const dir = tempDirectory();
  const { identity } = await newKey(`${dir}/key`);
  fs.writeFileSync(`${dir}/mistyped`, identity.slice(0, -1));
  const plugin = identity.replace("SECRET-KEY", "PLUGIN-YUBIKEY");
  fs.writeFileSync(`${dir}/plugin`, plugin);
  for (
    const [line, advice] of [
      [`backup ${dir} --recipient ${identity}`, "must be a public key"],
      [`backup ${dir} --recipient ,`, "--recipient is empty"],
      [`status ${dir} --identity ${identity}`, "takes the path of a file"],
      [`status ${dir} --identity #created\n${identity}`, "takes the path of a file"],
      [`status ${dir} --identity ${identity.toLowerCase()}`, "takes the path of a file"],
      [`status ${dir} --identity A${identity.toLowerCase().slice(1)}`, "takes the path of a file"],
      [`status ${dir} --identity ${dir}/age-secret-key-prod.txt`, "Cannot read the identity file"],
      [`status ${dir} --identity ${dir}/mistyped`, "must hold private keys"],
      [`backup ${dir} --recipient age1yubikey1qwt50d05nh5vutpdzmlg5wn80xq5`, "no age plugins"],
      [`status ${dir} --identity ${dir}/plugin`, "no age plugins"],
      [`status ${dir} --identity ${plugin}`, "takes the path of a file"],
    ]
  ) {
    const error = await cli.fails(`snapshot ${line}`);
    assertStringIncludes(error, advice);
    assert(!error.toUpperCase().includes(identity.slice(20, 40)), error);
  }
});

Deno.test("kvorum snapshot restore never falls back to another backup of a destination", async () => {
  await using served = new ServedMember(new LocalMember());
  const cli = new CliRunner(served.url);
  const dir = tempDirectory();
  const restore = `snapshot restore ${dir} --data-dir ${dir}/data`;
  assertStringIncludes(await cli.fails(restore), "There is no verified backup");
  const { path } = JSON.parse(await cli.succeeds(`snapshot backup ${dir} --json`));
  const corrupted = path.replace(/\d{3}Z(.*)-r1/, "999Z$1-r2");
  fs.writeFileSync(corrupted, fs.readFileSync(path).subarray(0, -1));
  assertStringIncludes(await cli.fails(restore), `${corrupted} is corrupted`);
  const foreign = `${dir}/${backupAt(1, 1, 0xabcn).name}`;
  fs.writeFileSync(foreign, "");
  const { code, stderr } = await cli.run(restore.split(" "));
  assertEquals([code, stderr.match(/\S+\.snapshot/g)], [1, [foreign, corrupted]]);
  assertEquals(fs.readdirSync(`${dir}/data`), ["restoring"]);
});

Deno.test("decryptionWith() refuses an endless header after its first MiB", async () => {
  const { identity } = await newKey(`${tempDirectory()}/key`);
  const decrypt = decryptionWith([{ subject: "The key", text: identity }]);
  for (const [start, line] of [["v1\n", "x"], ["v1\n", "-> X25519 a\n\n"], ["v1\n\n--- ", "x"]]) {
    let readBytes = 0;
    const endless = async function* () {
      yield new TextEncoder().encode(`age-encryption.org/${start}`);
      const chunk = new TextEncoder().encode(line.repeat(10_000));
      for (;; readBytes += chunk.length) yield chunk;
    };
    await assertRejects(() => Array.fromAsync(decrypt(endless())), Error, "no complete header");
    assert(readBytes <= 1_048_576, `${readBytes}`);
  }
});

Deno.test("kvorum snapshot status refuses a large identity, and names an armored file", async () => {
  const cli = new CliRunner("http://127.0.0.1:1");
  const dir = tempDirectory();
  const large = "#".repeat(1_048_577);
  fs.writeFileSync(`${dir}/large`, large);
  for (const path of [`${dir}/large`, "-"]) {
    const error = await cli.fails(`snapshot status ${dir} --identity ${path}`, large);
    assertStringIncludes(error, "exceeds the limit of 1 MiB");
  }
  await newKey(`${dir}/key`);
  fs.writeFileSync(`${dir}/armored`, "-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n");
  for (const flags of ["", ` --identity ${dir}/key`]) {
    const error = await cli.fails(`snapshot status ${dir}/armored${flags}`);
    assertStringIncludes(error, "it is an armored age file: decrypt it with age --decrypt first");
  }
});

Deno.test("kvorum snapshot list shows the lineages, between which a restore does not choose", async () => {
  const dir = tempDirectory();
  const saved = [];
  // The last has the same cluster ID as the first, and has passed its revision.
  for (const count of [0, 1, 5]) {
    const member = new LocalMember();
    await using served = new ServedMember(member);
    const cli = new CliRunner(served.url);
    for (let i = 0; i < count; i++) await cli.succeeds("put key value");
    saved.push(JSON.parse(await cli.succeeds(`snapshot backup ${dir} --json`)).path);
  }
  // A name without a history, as below feature level 7.
  await Deno.rename(saved[0], saved[0] = saved[0].replace(/-h\w+-manual/, ""));
  const cli = new CliRunner("http://127.0.0.1:1");
  const listed = JSON.parse(await cli.succeeds(`snapshot list ${dir} --json`));
  assertEquals(listed.map(({ file, revision, writer }) => ({ file, revision, writer })), [
    { file: saved[0], revision: 1, writer: null },
    { file: saved[1], revision: 2, writer: "manual" },
    { file: saved[2], revision: 6, writer: "manual" },
  ]);
  const { time, history } = listed[2];
  assertEquals(new Set(listed.map((it) => it.history)).size, 3);
  assertMatch(
    await cli.succeeds(`snapshot list ${dir}`),
    RegExp(`^${time} +123 +${history} +6 `, "m"),
  );
  const { stderr } = await cli.run(["snapshot", "status", dir]);
  assertEquals(stderr.match(/\S+\.snapshot/g), saved);
  assertStringIncludes(await cli.fails(`snapshot list ${dir}/missing`), "no such file");
});
