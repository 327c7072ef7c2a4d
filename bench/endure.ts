/**
 * Memory, the slowest get and lost locks over a long time, on three members and on two instances of
 * a PostgreSQL store. The servers restart in turn during the first third of the run, and then stay
 * up, so that their memory shows a trend.
 *
 * deno task bench endure [--minutes N]
 *
 * Each store receives 4 kB puts to 500 keys, and is compacted every 30 s. Clients hold 500 quiet
 * watches, three busy ones and one that is never read. One client holds a lock for the whole run,
 * and three contend for another. Tokens expire after 60 s. Memory is resident memory.
 */
import { PostgresServer } from "../tests/backend/serverless/postgres_server.ts";
import { serveBackend } from "../tests/backend/serverless/serve_backend.ts";
import { LocalCluster, type ServerProcess } from "../tests/support/local_cluster.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { EnduranceLoad } from "./support/endurance_load.ts";
import { residentBytes } from "./support/process_usage.ts";

const REPORTS = 12;
/** The time that a restarted server runs before the next one stops. */
const RESTART_PAUSE_MS = 5_000;
const reportMs = Number(flag("minutes", "60")) * 60_000 / REPORTS;

interface Subject {
  readonly name: string;
  readonly servers: readonly ServerProcess[];
  readonly load: EnduranceLoad;
}

async function subjectOf(name: string, servers: readonly ServerProcess[]): Promise<Subject> {
  const load = await EnduranceLoad.start(servers.map(({ clientUrl }) => clientUrl));
  return { name, servers, load: resources.use(load) };
}

async function restartInTurn({ servers }: Subject): Promise<void> {
  for (const server of servers) {
    await server.end("SIGTERM");
    const seen = server.lines.length;
    server.start();
    await server.line("serving client traffic", seen);
    await sleep(RESTART_PAUSE_MS);
  }
}

function mebibytes(pid: number): string {
  return `${Math.round(residentBytes(pid) / 1_048_576)}`;
}

function row(cells: readonly string[]): void {
  const widths = [7, 11, 9, 16, 12, 7, 17, 11, 8];
  say(cells.map((cell, i) => cell.padEnd(widths[i])).join(" ").trimEnd());
}

await using resources = new AsyncDisposableStack();
const cluster = resources.use(new LocalCluster(3));
await cluster.start();
const postgres = resources.use(await PostgresServer.create());
const instances = [
  resources.use(await serveBackend(["--backend", postgres.url])),
  resources.use(await serveBackend(["--backend", postgres.url])),
];
const subjects = [
  await subjectOf("members", cluster.members),
  await subjectOf("PostgreSQL", instances),
];

row([
  "minute",
  "store",
  "restarts",
  "servers (MiB)",
  "load (MiB)",
  "puts",
  "slowest get (ms)",
  "lost locks",
  "failures",
]);
const startMs = performance.now();
let failureCount = 0;
for (let report = 1; report <= REPORTS; report++) {
  const endMs = performance.now() + reportMs;
  const hasRestarts = report <= REPORTS / 3;
  if (hasRestarts) {
    await sleep(reportMs / 2);
    for (const subject of subjects) await restartInTurn(subject);
  }
  await sleep(Math.max(0, endMs - performance.now()));
  for (const { name, servers, load } of subjects) {
    const { puts, slowestGetMs, lostLocks, failures } = load.take();
    row([
      ((performance.now() - startMs) / 60_000).toFixed(0),
      name,
      `${hasRestarts ? servers.length : 0}`,
      servers.map(({ pid }) => mebibytes(pid)).join(" "),
      mebibytes(Deno.pid),
      `${puts}`,
      slowestGetMs.toFixed(0),
      `${lostLocks}`,
      `${failures.length}`,
    ]);
    for (const [text, { length }] of Map.groupBy(failures, (text) => text)) {
      say(`        ${length} × ${text.slice(0, 200)}`);
    }
    failureCount += lostLocks + failures.length;
  }
}
if (failureCount > 0) Deno.exitCode = 1;
