import { assert, assertEquals, assertMatch } from "@std/assert";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { bucketBackups } from "../../../src/extras/bucket/backups/mod.ts";
import { BUCKET, KEYS, Seaweedfs } from "../../extras/bucket/seaweedfs.ts";
import { runtimesIgnored } from "../../runtimes/runtimes.ts";
import { installedPackage } from "../../support/bundle_program.ts";
import { lacks } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { blocksOf } from "./guide.ts";
import { wranglerDev } from "./wrangler.ts";

const CLASSES = { KVORUM: "BackedUpStore", FREQUENT: "Frequent", FAILING: "Failing" };

Deno.test("backups in workerd", { ignore: lacks("weed") || runtimesIgnored }, async (t) => {
  await using s3 = await Seaweedfs.start();
  const project = await installedPackage();
  const guide = blocksOf("hosts/cloudflare.md", "js").find((it) => it.includes("bucketBackups"));
  await Deno.writeTextFile(`${project}/guide.js`, guide);
  await Deno.copyFile(new URL("backups_worker.js", import.meta.url), `${project}/worker.js`);
  const identity = await generateIdentity();
  const url = `s3://${BUCKET}/frequent`;
  const config = {
    name: "backups",
    main: "worker.js",
    compatibility_date: "2026-01-01",
    r2_buckets: [{ binding: "BACKUPS", bucket_name: "backups" }],
    durable_objects: {
      bindings: Object.entries(CLASSES).map(([name, it]) => ({ name, class_name: it })),
    },
    migrations: [{ tag: "v1", new_sqlite_classes: Object.values(CLASSES) }],
    vars: {
      S3_URL: url,
      ENDPOINT: s3.endpoint,
      KEYS: JSON.stringify(KEYS),
      IDENTITY: identity,
      RECIPIENT: await identityToRecipient(identity),
    },
  };
  await Deno.writeTextFile(`${project}/wrangler.json`, JSON.stringify(config));
  await using worker = await wranglerDev(project);
  const call = async (action: string) => {
    const response = await fetch(`${worker.url}/${action}`);
    const text = await response.text();
    assert(response.ok, text);
    return JSON.parse(text);
  };

  await t.step("the guide's object backs up to R2 from its alarm, and is restored", async () => {
    assertEquals((await call("firstRequest")).error, "");
    await until(async () => (await call("listOwn")).length > 0, 100);
    assertEquals([await call("callOwn"), await call("callUnused")], [null, null]);
    const [{ writer, revision }, ...others] = await call("listOwn");
    assertEquals([writer, others], ["automatic", []]);
    assert(await call("restoreOwn") > revision);
  });

  await t.step(
    "an encrypted backup in S3 restores a store that a cron trigger backs up",
    async () => {
      const revision = await call("fillFrequent");
      const backup = bucketBackups(url, { endpoint: s3.endpoint, credentials: KEYS });
      await until(async () => (await backup.list()).some((it) => it.revision >= revision), 250);
      assertEquals(await call("copyFrequent"), { saved: [true, false], count: 209 });
    },
  );

  await t.step("a failure rejects the call, and is in the status after a reset", async () => {
    const { error, problems } = await call("fail");
    assertMatch(error, /Cannot back up to s3:\S+: the secret key is wrong/);
    assertMatch(problems.join(), /cannot back up, .*the secret key is wrong/);
  });
});
