/** The installed command backs up to SeaweedFS, as docs/operate/backup.md describes. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import fs from "node:fs";
import { connect } from "../../src/client/mod.ts";
import { MEMORY_LIMIT_VARIABLE } from "../../src/server/runtime/control_group.ts";
import { FAKE_KEYS, FakeS3, s3Error } from "../extras/bucket/fake_s3.ts";
import { BUCKET, Seaweedfs } from "../extras/bucket/seaweedfs.ts";
import { NO_AWS } from "../support/no_aws.ts";
import { lacks } from "../support/programs.ts";
import { ShapedLink, UNSHAPED } from "../support/shaped_link.ts";
import { sleep } from "../support/sleep.ts";
import { TcpProxy } from "../support/tcp_proxy.ts";
import { until } from "../support/until.ts";
import { type Machine, machines, runOn, shellBlock } from "./documented_commands.ts";
import { savedBackups } from "./saved_backups.ts";

/** Keys of 512 KiB that fill most of what a server may hold in that much memory. */
const [KEY_COUNT, LIMIT_BYTES] = [96, 384 * 2 ** 20];
const PAGE = "operate/backup.md";
/** These members listen on loopback, so their clients need no password. */
const SERVE = `${shellBlock(PAGE, "Automatic backups").trim()} --backup-interval 1s`
  .replace("--auth-root-password-file root-password", "");

Deno.test("three members back up to a bucket through an outage and a failover, and are restored", {
  ignore: lacks("weed", "age"),
}, async (t) => {
  await using s3 = await Seaweedfs.start();
  const link = new ShapedLink(UNSHAPED);
  await using proxy = new TcpProxy(s3.endpoint, link);
  await using all = machines(3);
  const [first] = all;
  const key = `${first.dir}/backup-key.txt`;
  const RECIPIENT = (await first.run(`age-keygen -o ${key}\nage-keygen -y ${key}`)).trim();
  for (const { env } of all) Object.assign(env, NO_AWS, s3.variables(proxy.url), { RECIPIENT });
  const listed = async (query: string) =>
    (await s3.send("GET", `${BUCKET}?${query}`)).text.match(/(?<=<Key>\/?)[^<]*kvorum-[^<]+/g) ??
      [];
  const objects = () => listed("list-type=2&prefix=prod/");
  const metricsOf = async ({ url }: Machine) => await (await fetch(`${url}/metrics`)).text();
  const saves = (revision: number) =>
    until(() =>
      all.some(({ server }) => savedBackups(server).some((it) => it.revision >= revision))
    );
  proxy.refuses = true;
  await runOn(all, SERVE);
  await using client = connect(all.map(({ url }) => url), { deadlineMs: 60_000 });

  await t.step("a bucket that is down from the start is reported, and fails no write", async () => {
    await Promise.all(all.map(({ server }) => server.line("backup failed and will be retried")));
    for (let interval = 0; interval < 10; interval++) {
      await client.put(`outage/${interval}`, "");
      await sleep(1_000);
    }
    assertMatch(await first.run("kvorum doctor", 1), /\[backup\] Member n1 cannot back up/);
    const metrics = await metricsOf(first);
    assertMatch(metrics, /^kvorum_backup_failing\{error=".+"\} 1$/m);
    assertStringIncludes(metrics, "kvorum_backup_age_seconds +Inf");
    proxy.refuses = false;
    await saves(11);
    await until(async () => (await metricsOf(first)).includes('kvorum_backup_failing{error=""} 0'));
    assertMatch(await first.run("kvorum doctor; true"), /^Newest backup: \d+ s ago$/m);
  });

  await t.step("the upload of a killed leader never counts, and is aborted later", async () => {
    link.shape = { ...UNSHAPED, bytesPerSecond: 30_000 };
    const { revision } = await client.put("large", new Uint8Array(1_000_000));
    const markers = async () =>
      (await objects()).filter((name) =>
        name.includes(`-r${revision}-`) && /unverified$/.test(name)
      );
    // No member can finish, so each ends up with an upload.
    await until(async () => (await markers()).length === 3, 500);
    const statuses = await Promise.all(
      all.map(({ server }) => server.call("/v3/maintenance/status", {})),
    );
    await all[statuses.findIndex(({ leader, header }) => leader === header.member_id)].kill();
    const after = await client.put("after the failover", "");
    link.shape = UNSHAPED;
    await saves(after.revision);
    await until(async () => (await markers()).length === 0, 500);
    assertEquals((await listed("uploads")).filter((name) => name.includes(`-r${revision}-`)), []);
  });

  await t.step("the newest backup restores a cluster that has lost every disk", async () => {
    await saves((await client.put("last", "")).revision);
    const keys = await all.find(({ server }) => server.isRunning).keys();
    for (const machine of all) {
      await machine.kill();
      fs.rmSync(`${machine.dir}/${machine.name}.kvorum`, { recursive: true });
    }
    const source = `s3://${BUCKET}/prod --identity ${key}`;
    await runOn(all, shellBlock(PAGE, "Restore a backup").replace("backup.snapshot", source));
    for (const machine of all) assertEquals(await machine.keys(), keys);
    const { file } = JSON.parse(await first.run(`kvorum snapshot status ${source} --json`));
    assertMatch(await first.run(`kvorum snapshot status ${file} --identity ${key}`), /keys +13\n/);
  });

  await t.step("the age program decrypts a backup", async () => {
    const backup = "kvorum snapshot backup local --recipient $RECIPIENT";
    const status = `age --decrypt -i ${key} local/*.age | kvorum snapshot status -`;
    assertMatch(await first.run(`${backup}\n${status}`), /keys +13\n/);
  });
});

for (const store of ["--backend sqlite:app.db", "--backend sqlite:app.db --backend-paged"]) {
  Deno.test(`kvorum serve ${store} backs up to the directory of a variable`, async () => {
    await using all = machines(1);
    const [machine] = all;
    Object.assign(machine.env, { ETCD_BACKUP: "new/backups", ETCD_BACKUP_INTERVAL: "1s" });
    await runOn(all, `kvorum serve ${store} --listen-client-urls http://$HOST:2379`);
    await machine.put("key");
    await until(() => savedBackups(machine.server).some(({ revision }) => revision === 2));
    assert((await machine.server.end("SIGTERM")).success);
    assertMatch(
      await machine.run("kvorum snapshot status new/backups"),
      /-r2-h\w{8}-auto\.snapshot .*\nrevision +2\n/,
    );
  });
}

for (const store of ["--data-dir data", "--backend sqlite:app.db", "--backend file:app.kv"]) {
  Deno.test(`kvorum serve ${store} finishes a slow backup although its store discards the data`, async () => {
    await using s3 = new FakeS3();
    await using all = machines(1);
    const [machine] = all;
    const [uploading, resumed] = [Promise.withResolvers(), Promise.withResolvers()];
    let isDown = true;
    s3.intercept = async ({ query }) => {
      // A new store does not start without a listing.
      if (isDown && !query.has("list-type")) return s3Error(403, "AccessDenied");
      if (!query.has("partNumber")) return;
      uploading.resolve();
      await resumed.promise;
    };
    Object.assign(machine.env, NO_AWS, {
      AWS_ENDPOINT_URL_S3: s3.endpoint,
      AWS_ACCESS_KEY_ID: FAKE_KEYS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: FAKE_KEYS.secretAccessKey,
      [MEMORY_LIMIT_VARIABLE]: `${LIMIT_BYTES}`,
    });
    const peers = store.includes("backend") ? "" : "--listen-peer-urls http://$HOST:2380";
    const flags = `${peers} --backup s3://ci/prod --backup-interval 1s`;
    await runOn(all, `kvorum serve ${store} --listen-client-urls http://$HOST:2379 ${flags}`);
    await using client = connect(machine.url, { deadlineMs: 60_000 });
    const overwriteAll = async () => {
      for (let at = 0; at < KEY_COUNT; at++) {
        const { revision } = await client.put(`${at}`, new Uint8Array(2 ** 19));
        if (at % 4 === 3) await client.compact(revision);
      }
    };
    await overwriteAll();
    isDown = false;
    await uploading.promise;
    const linesBefore = machine.server.lines.length;
    await overwriteAll().finally(resumed.resolve);
    const outcome = () =>
      machine.server.lines.slice(linesBefore).find((it) => /server.backup/.test(it));
    await until(() => outcome() !== undefined);
    await machine.kill();
    assertStringIncludes(outcome(), "saved backup");
  });
}
