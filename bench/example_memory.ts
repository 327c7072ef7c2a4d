/**
 * The peak memory and disk space of the README's cluster, while eight callers overwrite one value
 * of 50 kB. The members are then killed and restarted, and take 1,000 more puts.
 *
 * deno task bench example_memory [--puts N]
 *
 * The default is 40,000 puts. Needs Linux.
 */
import { connect } from "@kvorum/kvorum";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { integerFlag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { installedMember } from "./support/installed_member.ts";
import { peakMemoryBytes } from "./support/process_usage.ts";

const MEMBER = new URL("support/example_member.ts", import.meta.url);
const PASSWORD = "only for this benchmark";
const CALLER_COUNT = 8;
const PUTS_AFTER_RESTART = 1_000;

function diskBytesOf(directory: string): number {
  return [...Deno.readDirSync(directory)]
    .reduce((sum, { name }) => sum + Deno.statSync(`${directory}/${name}`).size, 0);
}

function mebibytes(sizes: readonly number[]): string {
  return `${sizes.map((bytes) => Math.round(bytes / 2 ** 20)).join(", ")} MiB`;
}

/** SQLite's files do not shrink, so their size at the end is their peak. */
async function measure(cluster: LocalCluster, putCount: number): Promise<void> {
  const { members } = cluster;
  const urls = members.map(({ clientUrl }) => clientUrl);
  await using client = connect(urls, { user: "root", password: PASSWORD });
  const value = crypto.getRandomValues(new Uint8Array(50_000));
  let leftCount = putCount;
  await Promise.all(Array.from({ length: CALLER_COUNT }, async () => {
    while (leftCount-- > 0) await client.put("value", value);
  }));
  const memory = mebibytes(members.map(({ pid }) => peakMemoryBytes(pid)));
  const disk = mebibytes(members.map((member) => diskBytesOf(cluster.dataDir(member))));
  say(`After ${putCount} puts: memory ${memory}; disk ${disk}`);
}

const putCount = integerFlag("puts", 40_000);
const program = await installedMember(MEMBER);
await using cluster = new LocalCluster(3, ["--root-password", PASSWORD], program);
await cluster.start();
await measure(cluster, putCount);
for (const member of cluster.members) {
  await member.end("SIGKILL");
  member.lines.length = 0;
}
await cluster.start();
await measure(cluster, PUTS_AFTER_RESTART);
