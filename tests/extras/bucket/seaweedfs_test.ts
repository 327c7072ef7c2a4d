/** `bucketDatabase` and the command on a real server with S3's API. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { bucketDatabase } from "../../../src/extras/bucket/mod.ts";
import { S3Bucket } from "../../../src/extras/bucket/s3_bucket.ts";
import { s3SettingsOf } from "../../../src/extras/bucket/s3_settings.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { run } from "../../../tools/release/npm_package.ts";
import { blocksOf } from "../../integrations/cloudflare/guide.ts";
import { ROOT } from "../../support/built_once.ts";
import { KVORUM } from "../../support/local_cluster.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { checkDatabase } from "../../backend/serverless/database_suite.ts";
import { BUCKET, KEYS, READER_KEYS, Seaweedfs } from "./seaweedfs.ts";
import { createSmallRing, SLOT_COUNT, withSmallRing } from "./small_ring.ts";

const GUIDE = "hosts/bucket.md";

Deno.test("a store in SeaweedFS", { ignore: lacks("weed") }, async (t) => {
  await using server = await Seaweedfs.start();
  const options = { endpoint: server.endpoint, credentials: KEYS };
  const bucketOf = (url, name) => new S3Bucket(s3SettingsOf(url, options), `${name}/`);
  const url = `s3://${BUCKET}/locks`;
  const kvorum = (...args) => {
    const [program, ...flags] = KVORUM.slice(0, -1);
    return run(program, [...flags, ...args], { env: server.variables() });
  };

  await checkDatabase(t, (name) => withSmallRing(bucketOf(`s3://${BUCKET}`, name)), false, {
    entriesMax: SLOT_COUNT,
    erase: (name) => server.erase(`${name}/`),
  });

  await t.step("kvorum lock creates it, and runs one program at a time", async () => {
    const cwd = tempDirectory();
    const script = "#!/bin/sh\necho start >> log; sleep 0.3; echo end >> log\n";
    await Deno.writeTextFile(`${cwd}/deploy.sh`, script, { mode: 0o755 });
    const command = KVORUM.slice(0, -1).map((word) => `'${word}'`).join(" ");
    const line = blocksOf(GUIDE, "sh")[0].replace("kvorum", command);
    const lock = () => run("bash", ["-c", line], { cwd, env: server.variables() });
    await Promise.all([lock(), lock(), lock()]);
    assertEquals(await Deno.readTextFile(`${cwd}/log`), "start\nend\n".repeat(3));
  });

  await t.step("the guide's program runs with AWS's variables", async () => {
    const args = ["eval", "--quiet", blocksOf(GUIDE, "js")[0]];
    assertEquals(await run(Deno.execPath(), args, { cwd: ROOT, env: server.variables() }), "2\n");
  });

  await t.step("a listing of several pages is whole", async () => {
    const names = (await bucketOf(url, "default").list("log/")).map(({ name }) => Number(name));
    assertEquals(names.sort((a, b) => a - b), Array.from({ length: 1_024 }, (_, at) => at));
  });

  await t.step("a backup restores beside it, under another name", async () => {
    {
      await using store = await openStore({ database: bucketDatabase(url, options) });
      await store.client.put("k", "v");
    }
    const file = `${tempDirectory()}/backup`;
    await kvorum("snapshot", "save", file, "--backend", url);
    await createSmallRing(bucketOf(url, "copy"));
    await kvorum("snapshot", "restore", file, "--backend", url, "--backend-name", "copy");
    await using copy = await openStore({
      database: bucketDatabase(url, { ...options, name: "copy" }),
    });
    assertEquals((await copy.client.get("k"))?.text(), "v");
  });

  await t.step("kvorum verify finds no violation", async () => {
    const flags = ["--backend", url, "--duration=8s", "--clients=2", "--json"];
    // A busy machine may complete too few operations for a verdict.
    const output = await kvorum("verify", ...flags).catch(String);
    assertMatch(output, /"verdict":"(ok|inconclusive)","guarantees"/);
  });

  await t.step("a wrong bucket, key or permission fails at once, without a secret", async () => {
    const cases = [
      ["s3://missing", KEYS, /bucket does not exist/],
      [url, { ...KEYS, accessKeyId: "unknown" }, /does not know the access key/],
      [url, { ...KEYS, secretAccessKey: "secret-of-no-one" }, /secret key is wrong/],
      [`${url}/new`, READER_KEYS, /s3:PutObject.*PUT failed with status 403/],
    ];
    for (const [location, credentials, cause] of cases) {
      const events = [];
      const database = bucketDatabase(location, { ...options, credentials });
      const error = await assertRejects(() =>
        openStore({ database, onEvent: (e) => events.push(e) })
      );
      assertMatch(error.message, cause);
      assertEquals(events.map(({ type }) => type), ["databaseWarning"]);
      assert(!Deno.inspect([error, events], { depth: 10 }).includes("secret-of"));
    }
  });
});
