import { assertEquals, assertMatch } from "@std/assert";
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
