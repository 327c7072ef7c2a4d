/**
 * The peak memory and disk space of the README's cluster, while eight callers overwrite one value
 * of 50 kB. The members are then killed and restarted, and take 1,000 more puts.
 *
 * deno task bench example_memory [--puts N]
 *
 * The default is 40,000 puts. Needs Linux.
 */
import { connect } from "@kvorum/kvorum";
import { fileURLToPath } from "node:url";
import { installedPackage } from "../tests/support/bundle_program.ts";
import { LocalCluster, type Program } from "../tests/support/local_cluster.ts";
import { integerFlag } from "../tools/program.ts";
import { run } from "../tools/release/npm_package.ts";
import { say } from "../tools/say.ts";
import { peakMemoryBytes } from "./support/process_usage.ts";

const MEMBER = fileURLToPath(new URL("support/example_member.ts", import.meta.url));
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

/** Puts the member's program into a project in which the package is installed. */
async function installedMember(): Promise<Program> {
  const path = `${await installedPackage()}/member.js`;
  await run(Deno.execPath(), ["bundle", "--external=@kvorum/kvorum/*", `--output=${path}`, MEMBER]);
  return [Deno.execPath(), "run", "-A", "--unstable-kv", path];
}

const putCount = integerFlag("puts", 40_000);
await using cluster = new LocalCluster(3, ["--root-password", PASSWORD], await installedMember());
await cluster.start();
await measure(cluster, putCount);
for (const member of cluster.members) {
  await member.end("SIGKILL");
  member.lines.length = 0;
}
await cluster.start();
await measure(cluster, PUTS_AFTER_RESTART);
