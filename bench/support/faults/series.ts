/** Runs `bench/recurring_faults.ts` in its own network. Takes a `Series` as its argument. */
import { connect } from "@kvorum/kvorum";
import { status } from "@kvorum/kvorum/admin";
import { LINKS } from "../../../tests/support/link_grid.ts";
import type { Program, ServerProcess } from "../../../tests/support/local_cluster.ts";
import { RegionalCluster } from "../../../tests/support/regional_cluster.ts";
import { sleep } from "../../../tests/support/sleep.ts";
import { say } from "../../../tools/say.ts";
import { residentBytes } from "../process_usage.ts";
import { CheckedLoad, ROOT } from "./checked_load.ts";
import { saveLogs } from "./logs.ts";
import { setUpNetwork, useSmallPackets } from "./own_network.ts";
import { endFault, FAULTS } from "./rows.ts";

/** The settings of a run. */
export interface Series {
  readonly minutes: number;
  readonly member: Program;
  /** The start of the paths of the members' logs, or null to discard them. */
  readonly logPrefix: string | null;
}

const MINUTE_MS = 60_000;
/** Longer than a default lock's TTL, and than a call's deadline. */
const FAULT_MS = 25_000;
const COLUMN_WIDTHS = [8, 32, 9, 7, 6, 7, 8, 12, 0];

function printLine(cells: readonly (string | number)[]): void {
  say(cells.map((cell, i) => `${cell}`.padEnd(COLUMN_WIDTHS[i])).join(""));
}

async function leaderOf(members: readonly ServerProcess[]): Promise<ServerProcess> {
  for (const member of members) {
    await using client = connect(member.clientUrl, ROOT);
    if ((await status(client)).isLeader) return member;
  }
  throw new Error("The cluster has no leader although its last fault has ended");
}

/** Gives one member the fault of this minute, and prints the results. Returns true if all held. */
async function runMinute(
  minute: number,
  cluster: RegionalCluster,
  load: CheckedLoad,
): Promise<boolean> {
  const ended = sleep(MINUTE_MS);
  const { members } = cluster.local;
  const faults = Object.entries(FAULTS);
  const [name, fault] = faults[Math.floor(minute / 2) % faults.length];
  const role = minute % 2 === 0 ? "leader" : "follower";
  const clientsOn = ({ clientUrl }: ServerProcess) => load.connectionsTo(clientUrl);
  const leader = await leaderOf(members);
  const [follower] = members.filter((it) => it !== leader)
    .sort((a, b) => clientsOn(b) - clientsOn(a));
  const [faulty, peer] = role === "leader" ? [leader, follower] : [follower, leader];
  const row = `${role}:${name} ${faulty.name}`;
  const clients = clientsOn(faulty);
  for (const { lines } of members) lines.push(`${new Date().toISOString()} ${row} begins`);

  const scene = { cluster, faulty, peer, link: LINKS.regions, stack: new AsyncDisposableStack() };
  await fault.begin(scene);
  await sleep(FAULT_MS);
  await endFault(scene);
  await ended;

  const { callCount, longestCallMs, latestEventMs, lostLocks, failures } = load.take();
  const waits = [longestCallMs, latestEventMs].map((ms) => (ms / 1_000).toFixed(1));
  const memory = members.map(({ pid }) => Math.round(residentBytes(pid) / 2 ** 20)).join(" ");
  printLine([minute + 1, row, clients, callCount, ...waits, failures.length, lostLocks, memory]);
  for (const failure of new Set(failures)) say(`        ${failure}`);
  return failures.length === 0 && lostLocks === 0;
}

async function run({ minutes, member, logPrefix }: Series): Promise<boolean> {
  await setUpNetwork();
  await using cluster = new RegionalCluster(member, ["--root-password", ROOT.password]);
  const { local, proxies } = cluster;
  await useSmallPackets(proxies.map(({ target }) => target.port));
  cluster.shape(LINKS.regions);
  await local.start();
  const load = await CheckedLoad.start(local.members.map(({ clientUrl }) => clientUrl));
  printLine("minute,fault,clients,calls,call,event,failed,lost locks,memory".split(","));
  let hasHeld = true;
  for (let minute = 0; minute < minutes; minute++) {
    try {
      hasHeld = await runMinute(minute, cluster, load) && hasHeld;
    } finally {
      if (logPrefix !== null) saveLogs(local, logPrefix);
    }
  }
  say(`The fenced count reached ${load.count}`);
  return hasHeld;
}

Deno.exit(await run(JSON.parse(Deno.args[0])) ? 0 : 1);
