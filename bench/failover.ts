/**
 * The time from the leader's SIGKILL until a write through a surviving member succeeds.
 *
 * deno task bench failover [--storage deno-kv|file] [--host serve|embedded] [--rounds N]
 *     [--etcd PATH]
 *
 * The default is 40 rounds. With a path, it measures that etcd instead. Embedded members use the
 * file log.
 */
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { ETCD, LocalCluster } from "../tests/support/local_cluster.ts";
import { installedMember } from "./support/installed_member.ts";
import { median } from "./support/median.ts";

/** A server may forward a write to the dead leader, so the client retries. */
const ATTEMPT_MS = 250;
const MEMBER = new URL("support/flagged_member.ts", import.meta.url);

const rounds = Number(flag("rounds", "40"));
const etcd = flag("etcd", "");
const isEmbedded = flag("host", "serve") === "embedded";

async function newCluster(): Promise<LocalCluster> {
  if (etcd !== "") return new LocalCluster(3, [], [etcd, ...ETCD.slice(1)]);
  if (isEmbedded) return new LocalCluster(3, [], await installedMember(MEMBER));
  return new LocalCluster(3, ["--storage", flag("storage", "file")]);
}

await using cluster = await newCluster();
await cluster.start();

const times: number[] = [];
for (let round = 0; round < rounds; round++) {
  const leader = await cluster.leader();
  const survivor = cluster.members.find((member) => member !== leader) ?? leader;
  const put = () =>
    survivor.call("/v3/kv/put", { key: btoa(`failover/${round}`), value: btoa("x") }, ATTEMPT_MS);
  while (await put() === null) continue;
  const seen = leader.lines.length;
  const startMs = performance.now();
  await leader.end("SIGKILL");
  while (await put() === null) continue;
  times.push(performance.now() - startMs);
  leader.start();
  await leader.line(isEmbedded ? "serving client traffic" : "ready to serve", seen);
}
times.sort((a, b) => a - b);
const figures = {
  median: median(times),
  "95th percentile": times[Math.ceil(0.95 * rounds) - 1],
  fastest: times[0],
  slowest: times[rounds - 1],
};
say("Time to the next write after the leader is killed");
for (const [name, ms] of Object.entries(figures)) say(`${name.padEnd(16)} ${ms.toFixed(0)} ms`);
