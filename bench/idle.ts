/**
 * What idle members of the installed package cost: the memory of one beside a bare Deno, and the
 * CPU time of three beside etcd, without clients and with 10,000 watchers.
 *
 * deno task bench idle [--rows memory,members,watchers] [--rounds N] [--project DIR] [--etcd PATH]
 *   [--settle-seconds N]
 *
 * `--project` names a project with the package installed; by default the checkout is packed.
 *
 * The package runs from Node.js 26, with only `PATH` and `HOME` set. CPU time and memory include
 * all child processes. A first round, which is discarded, fills the caches.
 *
 * Both clusters run at once, and the measurement starts after a minute. Until then V8 compiles the
 * idle paths, which doubles a member's CPU time. Each watcher has its own connection, and both
 * clients ping every 10 s. The watchers' own process loads Kvorum's client from the source.
 */
import { ROOT } from "../tests/support/built_once.ts";
import { ETCD, LocalCluster, type Program, ServerProcess } from "../tests/support/local_cluster.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag, integerFlag, refuse } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import type { Load } from "./support/coordination_load.ts";
import { fillStore } from "./support/fill_store.ts";
import { buildGenerator } from "./support/go_load.ts";
import { atHome, COMMAND } from "./support/installed_package.ts";
import { clientOf, spawnLoad } from "./support/load_process.ts";
import { familyOf, residentBytes, scheduledMicros } from "./support/process_usage.ts";
import { compared } from "./support/ratios.ts";

const WATCHERS = 10_000;
/** Each client pings once in this time. */
const WINDOW_MS = 10_000;
const MEMORY_SETTLE_MS = 1_500;
const BARE_DENO = `import { stat } from "node:fs/promises";
import { createServer } from "node:net";
createServer().listen(0, "127.0.0.1", () => console.error("listening"));
setInterval(() => stat("."), 100);`;

await using stack = new AsyncDisposableStack();
const home = stack.adopt(await Deno.makeTempDir(), (it) => Deno.remove(it, { recursive: true }));
const rounds = integerFlag("rounds", 3);
const member = (...variables: string[]) => atHome(home, [...COMMAND, "serve"], ...variables);
const etcd: Program = [flag("etcd", "etcd"), ...ETCD.slice(1)];

/** Sums a figure over all processes of the servers. */
function total(servers: readonly ServerProcess[], figure: (pid: number) => number): number {
  return servers.flatMap(({ pid }) => familyOf(pid)).reduce((sum, pid) => sum + figure(pid), 0);
}

async function settledMb(server: ServerProcess): Promise<number> {
  await sleep(MEMORY_SETTLE_MS);
  return total([server], residentBytes) / 2 ** 20;
}

async function memberMb(program: Program): Promise<number> {
  await using cluster = new LocalCluster(1, [], program);
  await cluster.start();
  await fillStore(cluster.members[0].clientUrl, 1, 1);
  return await settledMb(cluster.members[0]);
}

async function bareDenoMb(): Promise<number> {
  await Deno.writeTextFile(`${home}/bare.mjs`, BARE_DENO);
  const program = atHome(home, [Deno.execPath(), "run", "-A", "--no-config", `${home}/bare.mjs`]);
  const server = new ServerProcess("bare", "", [], program);
  server.start();
  try {
    await server.line("listening");
    return await settledMb(server);
  } finally {
    await server.end("SIGKILL");
  }
}

async function memory(): Promise<void> {
  // These fill the cache.
  await Promise.all([memberMb(member()), bareDenoMb()]);
  const [filled, empty, bare, peer]: number[][] = [[], [], [], []];
  for (let round = 0; round < rounds; round++) {
    filled.push(await memberMb(member()));
    empty.push(await memberMb(member(`DENO_DIR=${home}/empty-${round}`)));
    bare.push(await bareDenoMb());
    peer.push(await memberMb(etcd));
  }
  say("Resident memory of all processes (MiB)");
  say(`  a member / bare Deno         ${compared(filled, bare)}`);
  say(`  a member / etcd              ${compared(filled, peer)}`);
  say(`  empty / filled Deno cache    ${compared(empty, filled)}`);
}

/** Starts three members, and connects the watchers of `client` if there is one. */
async function idleCluster(
  running: AsyncDisposableStack,
  server: Program,
  client?: Program,
): Promise<readonly ServerProcess[]> {
  const cluster = running.use(new LocalCluster(3, [], server));
  await cluster.start();
  const members = [...new Set([await cluster.leader(), ...cluster.members])];
  if (client === undefined) return members;
  const load: Partial<Load> = { kind: "tabs", key: "k", connections: WATCHERS, addsPings: true };
  await running.use(spawnLoad(client, members.map(({ clientUrl }) => clientUrl)))
    .exchange(JSON.stringify(load));
  return members;
}

/** Both clusters run at once, so that they meet the same load on the machine. */
async function compareCpu(title: string, ...clients: Program[]): Promise<void> {
  await using running = new AsyncDisposableStack();
  const clusters = [
    await idleCluster(running, member(), clients[0]),
    await idleCluster(running, etcd, clients[1]),
  ];
  // V8 compiles the idle paths during the first minute.
  await sleep(1_000 * integerFlag("settle-seconds", 60));
  const percents: number[][] = [[], []];
  for (let round = 0; round < rounds; round++) {
    await Promise.all(clusters.map(async (members, i) => {
      const before = total(members, scheduledMicros);
      await sleep(WINDOW_MS);
      percents[i].push(100 * (total(members, scheduledMicros) - before) / (1_000 * WINDOW_MS));
    }));
  }
  say(`${title}, Kvorum / etcd (% of a core)  ${compared(percents[0], percents[1], 1)}`);
}

async function watchers(): Promise<void> {
  await buildGenerator(`${home}/generator`, "./coordination");
  await compareCpu(`Three members with ${WATCHERS} watchers`, clientOf(ROOT), [
    `${home}/generator`,
  ]);
}

const ROWS = new Map([
  ["memory", memory],
  ["members", () => compareCpu("Three members")],
  ["watchers", watchers],
]);
const rows = flag("rows", [...ROWS.keys()].join()).split(",")
  .map((name) => ROWS.get(name) ?? refuse(`Unknown row "${name}": see --help`));
for (const row of rows) await row();
