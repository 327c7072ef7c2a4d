/**
 * What clients suffer while one of three members is faulty, on real processes.
 *
 * deno task bench faults [--rows NAME,…] [--only SYSTEM,…] [--seconds N] [--rounds N] [--jobs N]
 *   [--round-trip-ms N] [--member-flags=TEXT] [--logs DIRECTORY] [--etcd PATH]
 *
 * A row is `leader:FAULT` or `follower:FAULT`, and either half selects all rows that have it. The
 * faults are killed, dead-machine, frozen, hung-disk, slow-disk, cut-off, cut-from-one,
 * cut-inbound, cut-outbound, slow-link, packet-loss, black-hole, reset-accepted, reset-dialled,
 * silent-accepted and silent-dialled. The controls are all:healthy, all:slow-links and
 * all:slow-disks.
 *
 * A system is `etcd`, `serve` or `embedded`; the default is the last two. `serve@X.Y.Z` runs that
 * release. In `serve@X.Y.Z+current`, the faulty member runs the first version, and the other
 * members and the clients run the second.
 *
 * A fault lasts 22 s by default. `--jobs` runs that many trials at once (default 1); each needs
 * about half a core, and a starved one reports delays that its fault did not cause.
 * `--round-trip-ms` delays all links between members, `--member-flags` adds flags to `serve` or
 * etcd, and `--logs` keeps the members' logs, of which n1 is the faulty one.
 *
 * Times are in seconds. In A/B, A is for the clients that started on a healthy member, and B for
 * those on the faulty one.
 *
 *     response     the longest put; its deadline is 10 s
 *     recovery     the end of the last small put that failed or took over 1 s
 *     read gap     the longest time without a successful get; its deadline is 2 s
 *     event        the longest time from a put's response to its event, with all URLs
 *     one URL      the same for a watcher with one URL
 *     lost locks   of six with a TTL of 4 s + of six with 10 s
 *     elections    the increase of the term
 *     CPU wait     the share of time in which the proxies waited for a CPU: it shows a busy machine
 *
 * Needs Linux with user namespaces, and unshare, ip, nft and strace. The system `etcd` also needs
 * Go and etcd (default: the one on PATH).
 *
 * Each trial starts three members in a network namespace of its own. They reach each other through
 * the proxy of `regions`, with socket buffers of at most 256 KiB and TCP Reno. Clients reach every
 * member directly. The data directories are in `/dev/shm`, so that only the chosen member has a
 * slow disk.
 *
 * These clients start on each member before the fault, each on its own connection. All but one
 * watcher have all three URLs. Calls start at fixed intervals, also while earlier ones wait.
 *
 * - One writer puts 10 bytes four times a second, and another 200 kB once a second. That makes 4.8
 *   Mbit/s in the cluster.
 * - A reader makes four gets a second, with a deadline of 2 s.
 * - Four clients hold a lock each, two with a TTL of 4 s and two with 10 s.
 * - Two clients only watch the small puts. An event that has not arrived when the last call ends
 *   counts as late until then.
 *
 * - `killed`, `frozen`: `SIGKILL`, after which connections are refused; `SIGSTOP`.
 * - `dead-machine`: nftables drops all packets of the member, those of its clients too.
 * - `hung-disk`, `slow-disk`: strace delays each fsync for the whole trial, or by 2 s.
 * - `cut-off`, `cut-inbound`, `cut-outbound`: nftables drops the packets between the member and
 *   both peers, or one direction of them.
 * - `cut-from-one`: The same between the leader and one follower.
 * - `slow-link`: The member's links carry 1 Mbit/s. In `all:slow-links`, all carry 5 Mbit/s.
 * - `packet-loss`: The member's links lose 10% of their packets, and the large values have 500 kB.
 * - `black-hole`: The member's links drop packets of over 1,400 bytes.
 * - `reset-accepted`, `reset-dialled`: The peer connections that the member accepted, or dialled,
 *   lose their bytes for 300 ms and then close.
 * - `silent-accepted`, `silent-dialled`: Those connections lose all packets, but new ones work.
 *
 * Embedded members use the file log and Deno's WebSockets, and their clients connect by URL too.
 *
 * etcd's Go client has the same deadlines and TTLs, `WithRequireLeader`, and a ping every 10 s. Its
 * watches and renewals start on one member, but it sends its calls to all members in turn, and does
 * not retry a put whose outcome is unknown. A watch that ends is opened again. A lock counts as
 * lost when its holder is told: by the session in etcd, and by the lock's signal in Kvorum.
 */
import { fileURLToPath } from "node:url";
import { memoryDir } from "../tests/support/temp_directory.ts";
import { flag, integerFlag, refuse } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { COLUMNS, type Outcome } from "./support/faults/cells.ts";
import { IN_OWN_NAMESPACES } from "./support/faults/own_network.ts";
import { ROWS } from "./support/faults/rows.ts";
import { etcdSystem, kvorumSystem, type System } from "./support/faults/systems.ts";
import type { Trial } from "./support/faults/trial.ts";

const TRIAL = fileURLToPath(new URL("support/faults/trial.ts", import.meta.url));
/** A trial that outlasts its fault by this long is stuck. */
const OVERTIME_MS_MAX = 180_000;
const CELL_WIDTH = 12;

function rowsOf(name: string): string[] {
  const rows = Object.keys(ROWS).filter((row) => [row, ...row.split(":")].includes(name));
  return rows.length > 0 ? rows : refuse(`--rows has the unknown name "${name}": see --help`);
}

async function systemOf(name: string): Promise<System> {
  if (name === "etcd") return await etcdSystem(flag("etcd", "etcd"), programDir);
  return await kvorumSystem(name) ?? refuse(`--only has the unknown system "${name}": see --help`);
}

async function cellsOf(trial: Trial): Promise<string[]> {
  const [command, ...args] = [...IN_OWN_NAMESPACES, Deno.execPath(), "run", "-qA", TRIAL];
  const child = new Deno.Command(command, {
    args: [...args, JSON.stringify(trial)],
    env: { TMPDIR: dataDir },
    stdout: "piped",
  }).spawn();
  running.add(child);
  const timer = setTimeout(() => child.kill("SIGKILL"), trial.durationMs + OVERTIME_MS_MAX);
  const { success, signal, stdout } = await child.output();
  clearTimeout(timer);
  running.delete(child);
  if (!success) {
    Deno.exitCode = 1;
    return [signal === null ? "the trial failed" : "the trial did not finish"];
  }
  const outcome: Outcome = JSON.parse(new TextDecoder().decode(stdout));
  return Object.values(COLUMNS).map((cellOf) => cellOf(outcome));
}

function directoryUntilExit(options: Deno.MakeTempOptions): string {
  const directory = Deno.makeTempDirSync({ prefix: "kvorum-faults-", ...options });
  globalThis.addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  return directory;
}

function printLine(row: string, system: string, cells: readonly string[]): void {
  const widthOf = (all: string[]) => Math.max(CELL_WIDTH, ...all.map(({ length }) => length + 2));
  const rest = cells.map((cell) => cell.padEnd(CELL_WIDTH)).join("").trimEnd();
  say(row.padEnd(widthOf(rows)) + system.padEnd(widthOf(names)) + rest);
}

const rows = [...new Set(flag("rows", Object.keys(ROWS).join()).split(",").flatMap(rowsOf))];
const names = flag("only", "serve,embedded").split(",");
const rounds = integerFlag("rounds", 1);
const jobs = integerFlag("jobs", 1);
const logs = flag("logs", "");
const settings = {
  durationMs: 1_000 * integerFlag("seconds", 22),
  roundTripMs: integerFlag("round-trip-ms", 0, 0),
  memberFlags: flag("member-flags", "").split(" ").filter(Boolean),
};
if (settings.memberFlags.length > 0 && names.some((name) => name.startsWith("embedded"))) {
  refuse("Embedded members take no --member-flags: select other systems with --only");
}
if (logs !== "") Deno.mkdirSync(logs, { recursive: true });
const programDir = directoryUntilExit({});
// On a shared disk, one slow fsync would be a fault of all three members.
const dataDir = directoryUntilExit(memoryDir());
const running = new Set<Deno.ChildProcess>();
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, () => {
    for (const child of running) child.kill("SIGKILL");
    Deno.exit(1);
  });
}

const systems: Record<string, System> = {};
for (const name of names) systems[name] = await systemOf(name);
const waiting = rows.flatMap((row) =>
  Array.from({ length: rounds }, (_, i) => names.map((name) => ({ row, name, round: i + 1 })))
).flat().values();

printLine("row", "system", Object.keys(COLUMNS));
await Promise.all(Array.from({ length: jobs }, async () => {
  for (const { row, name, round } of waiting) {
    const logPrefix = logs === "" ? null : `${logs}/${row}.${name}.${round}`;
    printLine(row, name, await cellsOf({ ...settings, row, system: systems[name], logPrefix }));
  }
}));
