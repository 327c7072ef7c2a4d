/**
 * The README's cluster and a store on Deno KV back up to SeaweedFS, as docs/operate/backup.md says.
 */
import { assert, assertEquals } from "@std/assert";
import { generateIdentity, identityToRecipient } from "age-encryption";
import fs from "node:fs";
import { connect, status } from "../../src/client/mod.ts";
import { bucketBackups } from "../../src/extras/bucket/backups/mod.ts";
import { openStore, restoreStore } from "../../src/host/serverless/mod.ts";
import { run } from "../../tools/release/npm_package.ts";
import { BUCKET, KEYS, Seaweedfs } from "../extras/bucket/seaweedfs.ts";
import { blocksOf } from "../integrations/cloudflare/guide.ts";
import { RUNTIMES, runtimesIgnored } from "../runtimes/runtimes.ts";
import { installedPackage } from "../support/bundle_program.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { until } from "../support/until.ts";

const [OPEN_STORE, RESTORE_MEMBER, RESTORE_STORE] = blocksOf("operate/backup.md", "js");
const DENO = [Deno.execPath(), "run", "-A", "--unstable-kv"];

Deno.test("programs with the installed package back up to SeaweedFS", {
  ignore: lacks("weed") || runtimesIgnored,
}, async (t) => {
  await using s3 = await Seaweedfs.start();
  const cwd = await installedPackage();
  const env = s3.variables();
  const options = { endpoint: s3.endpoint, credentials: KEYS };
  const backup = bucketBackups(`s3://${BUCKET}/prod`, options);
  const runText = (text: string, [program, ...args] = DENO) => {
    fs.writeFileSync(`${cwd}/program.mjs`, text);
    return run(program, [...args, "program.mjs"], { cwd, env });
  };
  const loseData = () => {
    for (const name of fs.readdirSync(cwd)) if (name.includes(".kv")) fs.rmSync(`${cwd}/${name}`);
  };

  await t.step("the README's cluster loses every disk, and is restored", async () => {
    const ports = freePorts(3);
    const withPorts = (text: string) =>
      text.replace(/\b800([123])\b/g, (_, n) => `${ports[n - 1]}`);
    const [imports, , , setting] = OPEN_STORE.replace("600_000", "1_000").split("\n");
    const member = blocksOf("../README.md", "js").find((it) => it.includes("InProcessMember"))
      .replace("  name: port,", "  name: port, backup,");
    fs.writeFileSync(`${cwd}/member.mjs`, withPorts(`${imports}\n${setting}\n${member}`));
    const variables = Object.entries(env).map((pair) => pair.join("="));
    const withCluster = async (use) => {
      await using stack = new AsyncDisposableStack();
      for (const port of ports) {
        const program = ["env", "-C", cwd, ...variables, ...DENO];
        const process = new ServerProcess("a member", "", ["member.mjs", `${port}`], program);
        process.start();
        stack.defer(async () => void await process.end("SIGKILL"));
      }
      const urls = ports.map((port) => `http://127.0.0.1:${port}`);
      await use(
        stack.use(connect(urls, { user: "root", password: "only-a-demo", deadlineMs: 60_000 })),
      );
    };
    await withCluster(async (client) => {
      const { revision } = await client.put("greeting", "hello");
      await until(async () => (await backup.list()).some((it) => it.revision >= revision), 250);
      assertEquals((await status(client)).backup.error, "");
    });
    loseData();
    const clusterId = (await runText(withPorts(RESTORE_MEMBER))).trim();
    await withCluster(async (client) => {
      assertEquals((await client.get("greeting")).text(), "hello");
      assertEquals((await status(client)).clusterId, BigInt(`0x${clusterId}`));
    });
    await s3.erase("prod/");
  });

  await t.step("a store on Deno KV loses its file, and is restored", async () => {
    await runText(`${OPEN_STORE.replace("600_000", "1_000")}
      const { revision } = await store.client.put("greeting", "hello");
      while (!(await backup.list()).some((it) => it.revision >= revision));
      await store.close();`);
    loseData();
    await runText(RESTORE_STORE);
    using kv = await Deno.openKv(`${cwd}/store.kv`);
    await using store = await openStore({ kv });
    assertEquals((await store.client.get("greeting")).text(), "hello");
  });

  for (const [name, program] of RUNTIMES) {
    await t.step(`${name} encrypts and restores, with a bucket and a directory`, async () => {
      const identities = await generateIdentity();
      const recipients = await identityToRecipient(identities);
      const text = `
        import { bucketBackups } from "@kvorum/kvorum/backups/bucket";
        import { directoryBackups } from "@kvorum/kvorum/backups/directory";
        import { InProcessMember, restoreMember } from "@kvorum/kvorum/embedded";
        import { fileLogStore } from "@kvorum/kvorum/storage/file";

        const options = { recipients: "${recipients}" };
        const folder = crypto.randomUUID();
        const all = [bucketBackups("s3://${BUCKET}/" + folder, options), directoryBackups(folder, options)];
        for (const backup of all) {
          const storage = () => fileLogStore(crypto.randomUUID());
          const timing = { electionTimeoutMs: 150 };
          const member = await InProcessMember.open({ storage: storage(), timing, backup });
          await member.backUpIfDue();
          await member.close();
          const chosen = await backup.read({ identities: "${identities}" });
          await restoreMember(chosen, { storage: storage() });
          console.log(chosen.isEncrypted);
        }`;
      assertEquals(await runText(text, [await program()]), "true\ntrue\n");
    });
  }

  await s3.createLockedBucket("object-lock");
  await s3.createBucketWithoutDeletes("no-deletes");
  for (const [bucket, noteCount] of [["object-lock", 0], ["no-deletes", 1]]) {
    await t.step(`the bucket ${bucket} gets one upload per interval, and restores`, async () => {
      const locked = bucketBackups(`s3://${bucket}/prod`, options);
      using kv = await Deno.openKv(":memory:");
      {
        await using store = await openStore({ kv });
        await store.client.put("greeting", "hello");
      }
      for (let start = 0; start < 3; start++) {
        await using store = await openStore({ kv, backup: locked });
        assertEquals(await store.backUpIfDue() !== null, start === 0);
        assertEquals((await status(store.client)).backup.notes.length, noteCount);
      }
      await restoreStore(await locked.read(), { kv, name: "restored" });
      await using restored = await openStore({ kv, name: "restored" });
      assert(await restored.client.get("greeting"));
    });
  }
});
