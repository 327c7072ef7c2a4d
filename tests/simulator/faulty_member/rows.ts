/** The rows of the table: what goes wrong, and under which load. */
import type { MemberId } from "../../../src/base/ids.ts";
import type { SimNode } from "../../../src/testing/simulator/sim_node.ts";
import { type GridLink, LINKS, megabits } from "../../support/link_grid.ts";
import type { ClusterSettings, DistantCluster } from "../regions/distant_cluster.ts";
import type { GridEnd, Sharing } from "../regions/grid_network.ts";

/** Starts a fault that lasts until the end of the run. */
export type Fault = (node: SimNode, cluster: DistantCluster) => void;

/** Writers of large values that start with the fault. Each awaits one put before the next. */
export interface Burst {
  readonly writerCount: number;
  readonly valueBytes: number;
  readonly through: "leader" | "follower" | "all";
}

/** One situation. Without a burst, the clients write 4.8 Mbit/s in all. */
export interface Row extends ClusterSettings {
  readonly fault: Fault;
  /** The faulty member. In a control it is absent, and the fault gets the leader. */
  readonly of?: "leader" | "follower";
  /** The link between members before the fault. Default: one data centre. */
  readonly link?: GridLink;
  readonly sharing?: Sharing;
  readonly burst?: Burst;
  /** One client of the faulty member puts this many values of 1 MB at once, and is not measured. */
  readonly uploadCount?: number;
  /** Only this member's client writes large values, so the other links may not show the fault. */
  readonly onlyLargeWriter?: "leader" | "follower";
  readonly hasLogins?: boolean;
  readonly usesFetch?: boolean;
  /** Clients have one URL, whose balancer avoids the faulty member this long after its fault. */
  readonly balancerLagMs?: number;
  /** Only a follower's link to the leader is cut, so that follower alone fails `/readyz`. */
  readonly cutsFollower?: boolean;
}

/** Longer than any run. */
const FOR_EVER_MS = 86_400_000;
const PACKET_BYTES_MAX = 1_400;
/** Shorter than an election timeout, so that a cluster that only waits keeps its leader. */
const RELOAD_MS = 500;

type LinkTest = (from: MemberId, to: MemberId) => boolean;

const touching = (id: MemberId): LinkTest => (from, to) => from === id || to === id;

/** Lowers the bandwidth of some links, and keeps their distance. */
export function throttle(
  { network }: DistantCluster,
  megabitsPerSecond: number,
  isSlow: LinkTest = () => true,
): void {
  const { linkOf } = network;
  const bytesPerSecond = megabits(megabitsPerSecond);
  network.linkOf = (...ends) =>
    isSlow(...ends) ? { ...linkOf(...ends), bytesPerSecond } : linkOf(...ends);
}

/** The ends of a member's connections that it has dialled, or of those that it has accepted. */
export function endsOf({ id }: SimNode, cluster: DistantCluster, isDialled: boolean): GridEnd[] {
  return [...cluster.network.ends].filter(({ from, to, dialler }) =>
    touching(id)(from, to) && (dialler === id) === isDialled
  );
}

function resetAll(node: SimNode, cluster: DistantCluster): void {
  for (const end of [...endsOf(node, cluster, true), ...endsOf(node, cluster, false)]) end.reset();
}

function slowDisk({ disk: { memory } }: SimNode, cluster: DistantCluster, syncMs = 2_000): void {
  const { onOperation } = memory;
  memory.onOperation = (operation) =>
    operation.kind === "sync" ? cluster.sleep(syncMs) : onOperation?.(operation);
}

/** Lets ownership checks wait behind the sync in progress, as they do on Deno KV. */
function queueChecks({ disk: { memory } }: SimNode): void {
  const { onOperation } = memory;
  let syncing: Promise<void> | void;
  memory.onOperation = (operation) => {
    if (operation.kind === "checkOwnership") return syncing;
    const done = onOperation?.(operation);
    if (operation.kind === "sync") syncing = done;
    return done;
  };
}

function onDenoKv(row: Row): Row {
  return {
    ...row,
    fault(node, cluster) {
      row.fault(node, cluster);
      cluster.nodes.forEach(queueChecks);
    },
  };
}

/** The faults of one member. Packet loss needs real TCP, and is in `bench faults`. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  "killed": (node) => node.crash("process"),
  "machine dead": (node) => node.crash("power"),
  "frozen": ({ clock }) => clock.pause(FOR_EVER_MS),
  "hung disk": ({ disk }) => disk.hangsUntil = new Promise(() => {}),
  "2 s per fsync": slowDisk,
  "cut from all": ({ id }, { network }) => network.isCut = touching(id),
  "cut from one": (node, { network, leader, followers }) => {
    const other = node === leader ? followers[0] : leader;
    network.isCut = (...ends) => ends.includes(node.id) && ends.includes(other.id);
  },
  "cut inbound": ({ id }, { network }) => network.isCut = (_, to) => to === id,
  "cut outbound": ({ id }, { network }) => network.isCut = (from) => from === id,
  "1 Mbit/s": ({ id }, cluster) => throttle(cluster, 1, touching(id)),
  "drops large packets": ({ id }, { network }) => {
    network.drops = (from, to, byteLength) =>
      touching(id)(from, to) && byteLength > PACKET_BYTES_MAX;
  },
  "accepted reset": (node, cluster) => endsOf(node, cluster, false).forEach((end) => end.reset()),
  "dialled reset": (node, cluster) => endsOf(node, cluster, true).forEach((end) => end.reset()),
  "accepted dead": (node, cluster) => {
    for (const end of endsOf(node, cluster, false)) end.isDead = true;
  },
  "dialled dead": (node, cluster) => {
    for (const end of endsOf(node, cluster, true)) end.isDead = true;
  },
  "proxy reloads": (node, cluster) => {
    const { network, world } = cluster;
    const endMs = world.nowMs + RELOAD_MS;
    network.failsDial = (from, to) => touching(node.id)(from, to) && world.nowMs < endMs;
    resetAll(node, cluster);
  },
  "name lookup fails": (node, cluster) => {
    cluster.network.failsDial = (_, to) => to === node.id;
    resetAll(node, cluster);
  },
};

/** Each fault, of a leader and of a follower. */
export const FAULT_ROWS: Readonly<Record<string, Row>> = Object.fromEntries(
  Object.entries(FAULTS).flatMap(([name, fault]) =>
    (["leader", "follower"] as const).map((of) => [
      `${of}: ${name}`,
      { fault, of, cutsFollower: name === "cut from one" },
    ])
  ),
);

const SLOW_LEADER = FAULT_ROWS["leader: 1 Mbit/s"];

function besideUpload(of: Row["of"]): Row {
  return { of, uploadCount: 10, fault: ({ id }, cluster) => throttle(cluster, 10, touching(id)) };
}

const VARIANT_ROWS: Readonly<Record<string, Row>> = {
  "leader: 1 Mbit/s, 80 ms": { ...SLOW_LEADER, link: LINKS.regions },
  "leader: 1 Mbit/s, five members": { ...SLOW_LEADER, memberCount: 5 },
  "leader: 1 Mbit/s, lease reads": { ...SLOW_LEADER, readMode: "lease" },
  "leader: 1 Mbit/s inbound": {
    of: "leader",
    fault: ({ id }, cluster) => throttle(cluster, 1, (_, to) => to === id),
  },
  "leader: 3 Mbit/s": {
    of: "leader",
    fault: ({ id }, cluster) => throttle(cluster, 3, touching(id)),
  },
  "leader: 10 Mbit/s, one's burst": besideUpload("leader"),
  "follower: 10 Mbit/s, one's burst": besideUpload("follower"),
  "leader: drops one's large packets": {
    ...FAULT_ROWS["leader: drops large packets"],
    memberCount: 5,
    onlyLargeWriter: "follower",
  },
  "leader: hung disk, Deno KV": onDenoKv({ ...FAULT_ROWS["leader: hung disk"], hasLogins: true }),
  "leader: 2 s per fsync, Deno KV": onDenoKv(FAULT_ROWS["leader: 2 s per fsync"]),
  "leader: frozen, fetch": { ...FAULT_ROWS["leader: frozen"], usesFetch: true },
  "follower: 1 Mbit/s, fetch": { ...FAULT_ROWS["follower: 1 Mbit/s"], usesFetch: true },
};

/** How long the readiness probe of deploy/statefulset.yaml takes to fail for a frozen member. */
const PROBE_LAG_MS = 15_000;

const ONE_URL_ROWS: Readonly<Record<string, Row>> = Object.fromEntries([
  ...["leader: frozen", "leader: cut from all", "follower: hung disk", "follower: 1 Mbit/s"]
    .map((name) => [`${name}, one URL`, { ...FAULT_ROWS[name], balancerLagMs: 0 }]),
  ...["follower: frozen", "follower: cut from all"]
    .map((name) => [`${name}, late URL`, { ...FAULT_ROWS[name], balancerLagMs: PROBE_LAG_MS }]),
]);

function allLinks(megabitsPerSecond: number, burst: Partial<Burst> = {}): Row {
  return {
    link: LINKS.regions,
    fault: (_, cluster) => throttle(cluster, megabitsPerSecond),
    burst: { writerCount: 1, valueBytes: 1_000_000, through: "leader", ...burst },
  };
}

const BACKLOG = allLinks(5, { writerCount: 4 });

/** All members are equally slow, so neither another leader nor another endpoint can help. */
export const CONTROL_ROWS: Readonly<Record<string, Row>> = {
  "all: healthy": { fault() {} },
  "all: 2 s per fsync": {
    fault: (_, cluster) => cluster.nodes.forEach((node) => slowDisk(node, cluster)),
  },
  "all: 1.8 s per fsync, Deno KV": onDenoKv({
    fault: (_, cluster) => cluster.nodes.forEach((node) => slowDisk(node, cluster, 1_800)),
  }),
  // A member applies only what it has synced. Outside the quorum, it may first finish a sync and
  // then need another, so one read can miss its deadline of 2 s.
  "all: 1 s per fsync": {
    fault: (_, cluster) => cluster.nodes.forEach((node) => slowDisk(node, cluster, 1_000)),
  },
  "all: 0 to 1.5 s per fsync": {
    fault: (_, { nodes }) => nodes.forEach(({ disk }) => disk.slownessMs = 1_500),
  },
  "all: 20 Mbit/s, five, one uplink": {
    ...allLinks(20, { writerCount: 5, through: "all" }),
    memberCount: 5,
    sharing: "one uplink",
  },
  "all: 10 Mbit/s, one uplink": { ...allLinks(10, { writerCount: 4 }), sharing: "one uplink" },
  "all: 5 Mbit/s": allLinks(5),
  "all: 5 Mbit/s, backlog": BACKLOG,
  "all: 5 Mbit/s, forwarded": allLinks(5, { writerCount: 2, through: "follower" }),
  "all: 5 Mbit/s, all write": allLinks(5, { writerCount: 3, through: "all" }),
  "all: 5 Mbit/s, one queue": { ...BACKLOG, sharing: "one queue" },
  "all: 5 Mbit/s, one socket": { ...BACKLOG, sharing: "one socket" },
  "all: 5 Mbit/s, two voters": { ...BACKLOG, memberCount: 2 },
  "all: 5 Mbit/s, dead follower": {
    ...BACKLOG,
    of: "follower",
    fault(node, cluster) {
      node.crash("process");
      throttle(cluster, 5);
    },
  },
  "all: 2 Mbit/s": allLinks(2),
  "all: 2 Mbit/s, forwarded": allLinks(2, { valueBytes: 700_000, through: "follower" }),
  "all: 0.8 Mbit/s": allLinks(0.8, { valueBytes: 400_000 }),
  "all: 0.3 Mbit/s": allLinks(0.3, { valueBytes: 150_000 }),
};

/** The whole table. */
export const ROWS: Readonly<Record<string, Row>> = {
  ...FAULT_ROWS,
  ...VARIANT_ROWS,
  ...ONE_URL_ROWS,
  ...CONTROL_ROWS,
};
