/** The rows of `bench/faults.ts`. No fault ends before its trial does. */
import { type GridLink, megabits } from "../../../tests/support/link_grid.ts";
import type { ServerProcess } from "../../../tests/support/local_cluster.ts";
import type { MemberConnection, RegionalCluster } from "../../../tests/support/regional_cluster.ts";
import { sleep } from "../../../tests/support/sleep.ts";
import { until } from "../../../tests/support/until.ts";
import { FAULTY } from "./cells.ts";
import { dropPackets, packetsAt } from "./own_network.ts";

/** The faulty member's peer in a partition from one peer. It leads in the rows of a follower. */
const PEER = 1;
/** A connection loses its bytes for this long before its reset, so that some are always lost. */
const RESET_LOSS_MS = 300;
const HUNG_FSYNC_MS = 3_600_000;
const SLOW_FSYNC_MS = 2_000;

/** What a fault acts on. */
export interface Scene {
  readonly cluster: RegionalCluster;
  readonly faulty: ServerProcess;
  /** The shape of all links before the fault. */
  readonly link: GridLink;
  /** Is disposed before the cluster. */
  readonly stack: AsyncDisposableStack;
}

interface Fault {
  readonly begin: (scene: Scene) => unknown;
  readonly hasSmallPackets?: boolean;
  /** The size of the large values, if the default one would hide the fault. */
  readonly largeBytes?: number;
}

/** A fault, and the index of the member that leads when it begins. */
export interface Row extends Fault {
  readonly leader: number;
}

/** Selects the directions between members that have a fault. */
type Directions = (from: number, to: number) => boolean;
/** The faulty member's role in a connection. Kvorum sends on the connections that it accepted. */
type Role = "dialler" | "acceptor";

const ALL_ITS_LINKS: Directions = (from, to) => from === FAULTY || to === FAULTY;

const FAULTS: Readonly<Record<string, Fault>> = {
  "killed": { begin: kill },
  "dead-machine": { begin: cutPower },
  "frozen": { begin: ({ faulty }) => Deno.kill(faulty.pid, "SIGSTOP") },
  "hung-disk": { begin: (it) => delayFsyncs(it, it.faulty, HUNG_FSYNC_MS) },
  "slow-disk": { begin: (it) => delayFsyncs(it, it.faulty, SLOW_FSYNC_MS) },
  "cut-off": { begin: (it) => drop(it, ALL_ITS_LINKS) },
  "cut-from-one": {
    begin: (it) => drop(it, (...ends) => ends.includes(FAULTY) && ends.includes(PEER)),
  },
  "cut-inbound": { begin: (it) => drop(it, (_, to) => to === FAULTY) },
  "cut-outbound": { begin: (it) => drop(it, (from) => from === FAULTY) },
  "slow-link": { begin: (it) => limitLinks(it, 1, it.faulty) },
  "packet-loss": {
    begin: (it) => drop(it, ALL_ITS_LINKS, "numgen random mod 100 < 10"),
    hasSmallPackets: true,
    largeBytes: 500_000,
  },
  "black-hole": {
    begin: (it) => drop(it, ALL_ITS_LINKS, "meta length > 1400"),
    hasSmallPackets: true,
  },
  "reset-accepted": { begin: (it) => reset(it, "acceptor") },
  "reset-dialled": { begin: (it) => reset(it, "dialler") },
  "silent-accepted": { begin: (it) => silence(it, "acceptor") },
  "silent-dialled": { begin: (it) => silence(it, "dialler") },
};

const CONTROLS: Readonly<Record<string, Fault>> = {
  "healthy": { begin() {} },
  "slow-links": { begin: (it) => limitLinks(it, 5) },
  "slow-disks": {
    begin: (it) =>
      Promise.all(it.cluster.local.members.map((member) => delayFsyncs(it, member, SLOW_FSYNC_MS))),
  },
};

/** The rows by name. */
export const ROWS: Readonly<Record<string, Row>> = Object.fromEntries([
  ...Object.entries(CONTROLS).map(([name, it]) => [`all:${name}`, { ...it, leader: FAULTY }]),
  ...Object.entries(FAULTS).flatMap(([name, it]) => [
    [`leader:${name}`, { ...it, leader: FAULTY }],
    [`follower:${name}`, { ...it, leader: PEER }],
  ]),
]);

/** The member's proxy closes too, so that its peers' dials are refused. */
async function kill({ cluster, faulty }: Scene): Promise<void> {
  await Promise.all([faulty.end("SIGKILL"), cluster.proxies[FAULTY][Symbol.asyncDispose]()]);
}

/** Neither peers nor clients get another packet from the member, not even a reset. */
async function cutPower({ cluster, faulty }: Scene): Promise<void> {
  const ports = [faulty.clientUrl, cluster.proxies[FAULTY].url].map((url) => new URL(url).port);
  await dropPackets([
    ...packetsAt(ports),
    ...cluster.connections.flatMap((it) => packetsOf(it, ALL_ITS_LINKS)),
  ]);
  await faulty.end("SIGKILL");
}

async function delayFsyncs({ stack }: Scene, { pid }: ServerProcess, ms: number): Promise<void> {
  const calls = "fsync,fdatasync";
  const injection = [`--trace=${calls}`, `--inject=${calls}:delay_enter=${ms}ms`];
  const args = ["--follow-forks", "-qq", "--output=/dev/null", ...injection, `--attach=${pid}`];
  const tracer = new Deno.Command("strace", { args }).spawn();
  stack.defer(async () => {
    tracer.kill("SIGKILL");
    await tracer.status;
  });
  await until(() => !Deno.readTextFileSync(`/proc/${pid}/status`).includes("TracerPid:\t0"));
}

function limitLinks({ cluster, link }: Scene, mbits: number, only?: ServerProcess): void {
  cluster.shape({ ...link, bytesPerSecond: megabits(mbits) }, only);
}

/** The expressions that match a connection's packets between the proxy and the acceptor. */
function packetsOf({ dialler, acceptor, pair }: MemberConnection, has: Directions): string[] {
  const [near, far] = [pair.server.localAddr.port, pair.server.remoteAddr.port];
  return [
    ...has(dialler, acceptor) ? [`tcp sport ${near} tcp dport ${far}`] : [],
    ...has(acceptor, dialler) ? [`tcp sport ${far} tcp dport ${near}`] : [],
  ];
}

/** Drops the packets that meet an nftables condition, on open connections and on later ones. */
async function drop({ cluster }: Scene, directions: Directions, condition = ""): Promise<void> {
  const matchesOf = (it: MemberConnection) =>
    packetsOf(it, directions).map((match) => `${match} ${condition}`);
  cluster.onConnection = (connection) => dropPackets(matchesOf(connection));
  await dropPackets(cluster.connections.flatMap(matchesOf));
}

async function reset({ cluster }: Scene, role: Role): Promise<void> {
  const connections = cluster.connections.filter((it) => it[role] === FAULTY);
  for (const { pair } of connections) pair.passes = false;
  await sleep(RESET_LOSS_MS);
  for (const { acceptor, pair } of connections) cluster.proxies[acceptor].cut([pair]);
}

/** New connections work, as after a firewall has forgotten the old ones. */
async function silence({ cluster }: Scene, role: Role): Promise<void> {
  const connections = cluster.connections.filter((it) => it[role] === FAULTY);
  await dropPackets(connections.flatMap((it) => packetsOf(it, ALL_ITS_LINKS)));
}
