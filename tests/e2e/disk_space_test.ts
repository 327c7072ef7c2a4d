import { assertEquals, assertMatch } from "@std/assert";
import { connect } from "../../src/client/mod.ts";
import { CliRunner } from "../server/cli/fake_terminal.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { canMount, OWN_MOUNTS } from "../support/own_mounts.ts";
import { until } from "../support/until.ts";

Deno.test("kvorum doctor reports a member whose disk is nearly full", {
  ignore: !canMount,
}, async () => {
  await using cluster = new LocalCluster(1);
  const [member] = cluster.members;
  const script = 'mkdir "$0" && mount -t tmpfs -o size=30m,mode=700 tmpfs "$0" && exec "$@"';
  member.start([...OWN_MOUNTS, "sh", "-c", script, cluster.dataDir(member), ...KVORUM]);
  await member.line("serving client traffic");
  const doctor = () => new CliRunner(member.clientUrl).run(["doctor"]);
  await until(async () => (await doctor()).text.includes("[disk-space]"), 250);
  const { code, text } = await doctor();
  assertEquals(code, 1);
  assertMatch(text, /CRITICAL \[disk-space\] Disk of n1 has [\d.]+ MB free/);
});

Deno.test("a member refuses a backup that would fill the disk, and says how much room it needs", {
  ignore: !canMount,
}, async () => {
  await using cluster = new LocalCluster(1);
  await cluster.start();
  const [member] = cluster.members;
  {
    await using client = await connect(member.clientUrl);
    for (let i = 0; i < 10; i++) await client.put(`key/${i}`, new Uint8Array(1_048_576));
  }
  await member.end("SIGTERM");
  // The backup of 10 MiB would fit into the 12 MiB that are free, but a tenth must stay free.
  const script = 'mkdir "$0" && mount -t tmpfs -o size=100m,mode=700 tmpfs "$0" && ' +
    'head -c 88M /dev/zero > "$0/filler" && exec "$@"';
  const backups = `${cluster.dataDir(member)}-backups`;
  member.start([...OWN_MOUNTS, "sh", "-c", script, backups, ...KVORUM, "--backup", backups]);
  assertMatch(
    await member.line("server/backup"),
    /nearly full, and needs [\d.]+ MB more room: 12\.\d MB are free/,
  );
});
