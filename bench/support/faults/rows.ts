/** The rows of `bench/faults.ts`, and how their faults begin and end. */
import { type GridLink, megabits } from "../../../tests/support/link_grid.ts";
import type { ServerProcess } from "../../../tests/support/local_cluster.ts";
import type { MemberConnection, RegionalCluster } from "../../../tests/support/regional_cluster.ts";
import { sleep } from "../../../tests/support/sleep.ts";
import { until } from "../../../tests/support/until.ts";
import { FAULTY } from "./cells.ts";
import { dropPackets, packetsAt, passAllPackets, refuseConnections } from "./own_network.ts";

/** The index of a trial's `Scene.peer`. It leads in the rows of a follower. */
export const PEER = 1;
/** A connection loses its bytes for this long before its reset, so that some are always lost. */
const RESET_LOSS_MS = 300;
const HUNG_FSYNC_MS = 3_600_000;
const SLOW_FSYNC_MS = 2_000;

/** What a fault acts on. */
export interface Scene {
  readonly cluster: RegionalCluster;
  readonly faulty: ServerProcess;
  /** The other end of a partition from one peer. */
  readonly peer: ServerProcess;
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
type Directions = (from: ServerProcess, to: ServerProcess) => boolean;
/** The faulty member's role in a connection. Kvorum sends on the connections that it accepted. */
type Role = "dialler" | "acceptor";

/** The faults of one member, by name. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  "killed": { begin: kill },
  "dead-machine": { begin: cutPower },
  "frozen": { begin: ({ faulty }) => Deno.kill(faulty.pid, "SIGSTOP") },
  "hung-disk": { begin: (it) => delayFsyncs(it, it.faulty, HUNG_FSYNC_MS) },
  "slow-disk": { begin: (it) => delayFsyncs(it, it.faulty, SLOW_FSYNC_MS) },
  "cut-off": { begin: (it) => drop(it, linksOf(it.faulty)) },
  "cut-from-one": {
    begin: (it) => drop(it, (...ends) => ends.includes(it.faulty) && ends.includes(it.peer)),
  },
  "cut-inbound": { begin: (it) => drop(it, (_, to) => to === it.faulty) },
  "cut-outbound": { begin: (it) => drop(it, (from) => from === it.faulty) },
  "slow-link": { begin: (it) => limitLinks(it, 1, it.faulty) },
  "packet-loss": {
    begin: (it) => drop(it, linksOf(it.faulty), "numgen random mod 100 < 10"),
    hasSmallPackets: true,
    largeBytes: 500_000,
  },
  "black-hole": {
    begin: (it) => drop(it, linksOf(it.faulty), "meta length > 1400"),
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

/** Ends any fault of `FAULTS`, and restarts the member if it was killed. */
export async function endFault({ cluster, faulty, link, stack }: Scene): Promise<void> {
  await stack.disposeAsync();
  cluster.onConnection = () => {};
  cluster.shape(link);
  await passAllPackets();
  if (faulty.isRunning) Deno.kill(faulty.pid, "SIGCONT");
  else faulty.start();
}

function linksOf(member: ServerProcess): Directions {
  return (...ends) => ends.includes(member);
}

/** The port at which the peers dial the faulty member's proxy. */
function proxyPortOf({ cluster, faulty }: Scene): string {
  return new URL(cluster.proxies[cluster.local.members.indexOf(faulty)].url).port;
}

/** The member's proxy would still accept its peers' dials, so nftables refuses them. */
async function kill(scene: Scene): Promise<void> {
  await refuseConnections(proxyPortOf(scene));
  await scene.faulty.end("SIGKILL");
}

/** Neither peers nor clients get another packet from the member, not even a reset. */
async function cutPower(scene: Scene): Promise<void> {
  const { cluster, faulty } = scene;
  await dropPackets([
    ...packetsAt([new URL(faulty.clientUrl).port, proxyPortOf(scene)]),
    ...cluster.openConnections.flatMap((it) => packetsOf(cluster, it, linksOf(faulty))),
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
function packetsOf(
  { local: { members } }: RegionalCluster,
  { dialler, acceptor, pair }: MemberConnection,
  has: Directions,
): string[] {
  const [near, far] = [pair.server.localAddr.port, pair.server.remoteAddr.port];
  return [
    ...has(members[dialler], members[acceptor]) ? [`tcp sport ${near} tcp dport ${far}`] : [],
    ...has(members[acceptor], members[dialler]) ? [`tcp sport ${far} tcp dport ${near}`] : [],
  ];
}

/** Drops the packets that meet an nftables condition, on open connections and on later ones. */
async function drop({ cluster }: Scene, directions: Directions, condition = ""): Promise<void> {
  const matchesOf = (it: MemberConnection) =>
    packetsOf(cluster, it, directions).map((match) => `${match} ${condition}`);
  cluster.onConnection = (connection) => dropPackets(matchesOf(connection));
  await dropPackets(cluster.openConnections.flatMap(matchesOf));
}

function connectionsOf({ cluster, faulty }: Scene, role: Role): MemberConnection[] {
  return cluster.openConnections.filter((it) => cluster.local.members[it[role]] === faulty);
}

async function reset(scene: Scene, role: Role): Promise<void> {
  const connections = connectionsOf(scene, role);
  for (const { pair } of connections) pair.passes = false;
  await sleep(RESET_LOSS_MS);
  for (const { acceptor, pair } of connections) scene.cluster.proxies[acceptor].cut([pair]);
}

/** New connections work, as after a firewall has forgotten the old ones. */
async function silence(scene: Scene, role: Role): Promise<void> {
  const matchesOf = (it: MemberConnection) => packetsOf(scene.cluster, it, linksOf(scene.faulty));
  await dropPackets(connectionsOf(scene, role).flatMap(matchesOf));
}
