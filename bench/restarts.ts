/**
 * Writes refused during rolling restarts and repeated leader kills, on Kvorum and on etcd. Twelve
 * writers use etcd's Go client, which does not retry writes.
 *
 * deno task bench restarts [--rounds N] [--tls] [--kubeadm]
 */
import { buildGo, type CommandLine } from "../tests/clients/programs.ts";
import { lacks } from "../tests/support/programs.ts";
import { Writers } from "../tests/clients/writers.ts";
import {
  ETCD,
  KVORUM,
  LocalCluster,
  type Program,
  type ServerProcess,
} from "../tests/support/local_cluster.ts";
import { Authority, writeFiles } from "../tests/support/certificate_authority.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { sleep } from "../tests/support/sleep.ts";

const WRITERS = 12;
const rounds = Number(flag("rounds", "5"));

/** The flags that kubeadm sets and that affect restarts. */
const KUBEADM = [
  "--experimental-initial-corrupt-check=true",
  "--snapshot-count=10000",
  "--experimental-watch-progress-notify-interval=5s",
];

const dir = await Deno.makeTempDir({ prefix: "kvorum-restarts-" });
const authority = await Authority.create("restarts");
const files = await writeFiles(`${dir}/tls`, await authority.issue(), authority);
const tls = ["--cert-file", files.certFile, "--key-file", files.keyFile];
const flags = [
  ...(Deno.args.includes("--tls") ? tls : []),
  ...(Deno.args.includes("--kubeadm") ? KUBEADM : []),
];
using http = Deno.createHttpClient({ caCerts: [authority.certificate.cert] });

async function leaderOf(members: readonly ServerProcess[]): Promise<ServerProcess> {
  for (;;) {
    for (const member of members) {
      const url = `${member.clientUrl}/v3/maintenance/status`;
      const response = await fetch(url, { method: "POST", body: "{}", client: http });
      const { leader, header } = await response.json();
      if (leader === header?.member_id) return member;
    }
  }
}

async function restart(member: ServerProcess, signal: Deno.Signal): Promise<void> {
  const seen = member.lines.length;
  await member.end(signal);
  member.start();
  await member.line("serving client traffic", seen);
}

async function measure(name: string, program: Program, line: CommandLine): Promise<void> {
  await using cluster = new LocalCluster(3, flags, program);
  await cluster.start();
  const { members } = cluster;
  const writers = new Writers(line, members.map(({ clientUrl }) => clientUrl), WRITERS);
  const pause = () => sleep(1_000);
  const printRefusals = (what: string, counts: readonly number[], refusals: readonly string[]) => {
    say(`${name.padEnd(7)} ${what.padEnd(17)} refused writes in each round: ${counts.join(" ")}`);
    const kinds = Map.groupBy(refusals, (text) => text.replace(/^refused after \d+ ms: /, ""));
    for (const [text, { length }] of kinds) say(`          ${length} × ${text.slice(0, 140)}`);
  };
  await pause();
  writers.take();
  for (
    const [what, signal] of [
      ["rolling restarts", "SIGTERM"],
      ["killed leaders", "SIGKILL"],
    ] as const
  ) {
    const all: string[] = [];
    const counts: number[] = [];
    for (let round = 0; round < rounds; round++) {
      if (signal === "SIGKILL") await restart(await leaderOf(members), signal);
      else for (const member of members) await restart(member, signal);
      await pause();
      const refusals = writers.take();
      counts.push(refusals.length);
      all.push(...refusals);
    }
    printRefusals(what, counts, all);
  }
  say(`          ${await writers.end()}`);
}

const built = await buildGo("writers", dir);
const line = { ...built, env: { WRITERS_CA: files.trustedCaFile ?? "" } };
await measure("kvorum", KVORUM, line);
if (!lacks("etcd")) await measure("etcd", ETCD, line);
else say("etcd-server is not installed: Kvorum is measured alone");
await Deno.remove(dir, { recursive: true });
