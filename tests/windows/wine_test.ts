/** The packed package on the Windows build of Node.js 26, under Wine. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { cpSync, existsSync } from "node:fs";
import { connect } from "../../src/client/mod.ts";
import { installedTarball } from "../package/installed.ts";
import { IS_FULL } from "../support/size.ts";
import { ROOT } from "../support/built_once.ts";
import { freePortBlock, freePorts } from "../support/free_ports.ts";
import { lacks } from "../support/programs.ts";
import { until } from "../support/until.ts";
import { Wine, type WineProcess } from "./wine.ts";

const KVORUM = "node_modules/@kvorum/kvorum/dist/package/command/bin/kvorum.js";
const READY = "ready to serve client requests";
const PATIENT = { deadlineMs: 60_000 };

/**
 * Holds the manifest open most of the time, as a virus scanner might, until it has been replaced.
 */
const SCANNER = `
import fs from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
const path = "restored/log/manifest.obj";
for (const seen = new Set(); seen.size < 3; await delay(100)) {
  const descriptor = fs.openSync(path);
  seen.add(fs.readFileSync(descriptor, "hex"));
  console.log("scanning");
  await delay(500);
  fs.closeSync(descriptor);
}`;

/** Runs until Ctrl-C, and then takes a second to clean up. */
const JOB = `
process.on("SIGINT", () => setTimeout(() => process.exit(7), 1000));
console.log("working");
setInterval(() => {}, 1000);`;

function freeUrls(count: number): string[] {
  return freePorts(count).map((port) => `http://127.0.0.1:${port}`);
}

function serve(wine: Wine, [client, peer]: string[], ...flags: string[]): WineProcess {
  const urls = [`--listen-client-urls=${client}`, `--listen-peer-urls=${peer}`];
  return wine.start(KVORUM, "serve", ...urls, `--initial-advertise-peer-urls=${peer}`, ...flags);
}

async function runReadme(wine: Wine): Promise<void> {
  const [, program] = /```ts\n(.*?)```/s.exec(Deno.readTextFileSync(`${ROOT}/README.md`))!;
  const [, expected] = /```output\n(.*?)```/s.exec(Deno.readTextFileSync(`${ROOT}/README.md`))!;
  Deno.writeTextFileSync(`${wine.directory}/report.mjs`, program);
  assertEquals(await wine.run("report.mjs"), expected);
}

async function runCluster(wine: Wine): Promise<void> {
  const urls = [0, 1, 2].map(() => freeUrls(2));
  const cluster = `--initial-cluster=${urls.map(([, peer], i) => `n${i}=${peer}`)}`;
  const startAll = async () => {
    const members = urls.map((own, i) =>
      serve(wine, own, `--name=n${i}`, `--data-dir=new\\data\\n${i}`, cluster)
    );
    for (const member of members) await member.untilPrinted(READY);
    return members;
  };
  const first = await startAll();
  await using client = connect(urls.map(([url]) => url), PATIENT);
  await client.put("key", "kept");
  await Promise.all(first.map((member) => member.kill()));
  const restarted = await startAll();
  assertEquals((await client.get("key"))?.text(), "kept");

  const second = serve(wine, freeUrls(2), "--name=n0", "--data-dir=new/data/n0");
  await second.untilPrinted("another process is using it");
  assertEquals(await second.code, 1);

  const flags = [`--endpoints=${urls[0][0]}`, "--command-timeout=60s"];
  await wine.run(KVORUM, "snapshot", "save", "backup.snapshot", ...flags);
  await Promise.all(restarted.map((member) => member.kill()));
}

async function restoreBesideScanner(wine: Wine): Promise<void> {
  const urls = freeUrls(2);
  const flags = ["--data-dir=restored", `--initial-cluster=default=${urls[1]}`];
  const advertised = `--initial-advertise-peer-urls=${urls[1]}`;
  await wine.run(KVORUM, "snapshot", "restore", "backup.snapshot", advertised, ...flags);
  const member = serve(wine, urls, ...flags, "--snapshot-count=20");
  await member.untilPrinted(READY);
  await using client = connect(urls[0], PATIENT);
  assertEquals((await client.get("key"))?.text(), "kept");

  Deno.writeTextFileSync(`${wine.directory}/scanner.mjs`, SCANNER);
  const scanner = wine.start("scanner.mjs");
  await scanner.untilPrinted("scanning");
  let code: number | undefined;
  scanner.code.then((result) => code = result);
  await until(async () => {
    await client.put("filler", "v".repeat(20_000));
    return code !== undefined;
  });
  assertEquals(code, 0, scanner.output());

  const job = wine.start(
    KVORUM,
    "lock",
    `--endpoints=${urls[0]}`,
    "--command-timeout=60s",
    "--ttl=12",
    "job",
    "node",
    "job.cjs",
  );
  await job.untilPrinted("working");
  await client.leases.revoke((await client.range({ prefix: "job/" })).kvs[0].lease);
  await job.untilPrinted("The lock job was lost");
  assertEquals(await job.code, 1);
  await member.kill();
}

async function runLocks(wine: Wine): Promise<void> {
  const lock = [
    KVORUM,
    "lock",
    "--backend=sqlite:///C:/my app/locks.db",
    "--command-timeout=60s",
    "job",
    "--",
  ];
  Deno.writeTextFileSync(`${wine.directory}/tool.cmd`, "@node tool.cjs %*\r\n");
  Deno.writeTextFileSync(
    `${wine.directory}/tool.cjs`,
    "console.log(JSON.stringify(process.argv.slice(2)))",
  );
  const args = ["two words", "a&b", "c>d"];
  assertStringIncludes(await wine.run(...lock, "tool", ...args), JSON.stringify(args));
  assert(existsSync(`${wine.directory}/locks.db`));

  const job = wine.startInConsole(...lock, "node", "job.cjs");
  await job.untilPrinted("working");
  job.type("\x03");
  assertEquals(await job.code, 7, job.output());
}

async function startSecure(wine: Wine): Promise<void> {
  const port = `--port=${freePortBlock([0, 1])}`;
  const cluster = wine.startInConsole(KVORUM, "start", "--secure", "--members=1", port);
  await cluster.untilPrinted("$env:ETCDCTL_CACERT");
  cluster.type("\x03");
  assertEquals(await cluster.code, 0, cluster.output());
}

Deno.test("the package works on Windows", { ignore: lacks("wine", "script") }, async (t) => {
  const { project } = await installedTarball();
  await using wine = new Wine();
  await wine.install();
  cpSync(`${project}/node_modules`, `${wine.directory}/node_modules`, { recursive: true });
  Deno.writeTextFileSync(`${wine.directory}/job.cjs`, JOB);
  await t.step("the README's program", () => runReadme(wine));
  await t.step("three members restart, refuse a second server and back up", () => runCluster(wine));
  if (!IS_FULL) return;
  await t.step(
    "a restored member outlasts a scanner, and a lost lock ends its job",
    () => restoreBesideScanner(wine),
  );
  await t.step("lock runs a batch file, and waits after Ctrl-C", () => runLocks(wine));
  await t.step("start --secure prints PowerShell, and stops at Ctrl-C", () => startSecure(wine));
});
