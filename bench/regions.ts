/**
 * Three members 80 ms apart, on links with a bandwidth: `kvorum serve` and embedded members on
 * Deno, beside etcd.
 *
 * deno task bench regions [--etcd PATH] [--rows NAME,…] [--rounds N] [--only etcd,serve,embedded]
 *
 * Each row of each round (default 3) starts a new cluster with default settings. A follower gets
 * 180 s to catch up; otherwise its time is Infinity.
 *
 * Needs Linux and etcd (default: the one on PATH).
 *
 * Rows: puts, burst, backlog, slow-follower, catch-up, snapshot, trips. `snapshot` is
 * `catch-up` with a log so short that the follower needs a snapshot.
 *
 * A proxy gives each pair of members one link, on which their connections take turns. The kernel's
 * socket buffers keep their default sizes. Clients reach their member directly, through the JSON
 * gateway of either product, and retry nothing. During large puts, each member serves a get every
 * 100 ms, and Kvorum's client holds six locks with the default TTL on the followers.
 *
 * Catching up is timed from the start of the follower's process until it reports the leader's
 * revision. The values have 100 kB. A busy follower has 30 callers, each of which pauses for up to
 * one round trip between its calls.
 *
 * The rows `catch-up` and `slow-follower` give no time for etcd, which does not finish behind the
 * proxy. In `catch-up`, its leader sends several times the missing data. Compare the row `snapshot`
 * instead.
 */
import { fileURLToPath } from "node:url";
import { ETCD, KVORUM, type Program } from "../tests/support/local_cluster.ts";
import { RegionalCluster } from "../tests/support/regional_cluster.ts";
import { flag, integerFlag, refuse } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { median } from "./support/median.ts";
import { type Figures, positionOf, ROWS } from "./support/region_rows.ts";

const MEMBER = fileURLToPath(new URL("support/flagged_member.ts", import.meta.url));
const PROGRAMS: Readonly<Record<string, Program>> = {
  etcd: [flag("etcd", "etcd"), ...ETCD.slice(1)],
  serve: KVORUM,
  embedded: [Deno.execPath(), "run", "-A", MEMBER],
};
const SHORT_LOG = ["--snapshot-count", "200", "--snapshot-catchup-entries", "20"];

/** The names that a flag selects; all by default. */
function selected(name: string, choices: object): string[] {
  const names = flag(name, Object.keys(choices).join()).split(",");
  const unknown = names.find((it) => !Object.hasOwn(choices, it));
  if (unknown !== undefined) refuse(`--${name} has the unknown name "${unknown}": see --help`);
  return names;
}

async function measure(row: string, system: string): Promise<Figures> {
  await using cluster = new RegionalCluster(PROGRAMS[system], row === "snapshot" ? SHORT_LOG : []);
  await cluster.local.start();
  const leader = await cluster.local.leader();
  const followers = cluster.local.members.filter((member) => member !== leader);
  const { term } = await positionOf(leader);
  const figures = await ROWS[row]({ cluster, leader, followers, isEtcd: system === "etcd" });
  const positions = await Promise.all(cluster.local.members.map(positionOf));
  return { ...figures, elections: Math.max(...positions.map((it) => it.term)) - term };
}

function summaryOf(values: readonly number[]): string {
  const [middle, lowest, highest] = [median(values), Math.min(...values), Math.max(...values)]
    .map((value) => Number(value.toFixed(2)));
  return Number.isNaN(lowest) ? "not measured" : `${middle} (${lowest}–${highest})`;
}

function printCells(cells: readonly string[]): void {
  say(cells.map((cell) => cell.padEnd(26)).join("").trimEnd());
}

const rows = selected("rows", ROWS);
const systems = selected("only", PROGRAMS);
const rounds = integerFlag("rounds", 3);

printCells(["median (range)", ...systems]);
for (const row of rows) {
  const results: Figures[][] = systems.map(() => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, system] of systems.entries()) results[i].push(await measure(row, system));
  }
  for (const title of new Set(results.flat().flatMap(Object.keys))) {
    const cells = results.map((series) => summaryOf(series.map((it) => it[title] ?? NaN)));
    printCells([`${row}: ${title}`, ...cells]);
  }
}
