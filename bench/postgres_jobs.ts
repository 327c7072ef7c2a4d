/**
 * Jobs a second on PostgreSQL, beside pg-boss and Graphile Worker on the same server.
 *
 * deno task bench postgres_jobs [--loads PROCESSESxCONCURRENCY,…] [--jobs N] [--rounds N]
 *
 * Each measurement has a new database with a backlog of empty jobs, which worker processes drain.
 * Every queue has its default settings, and syncs each commit. Needs PostgreSQL, and downloads both
 * packages.
 *
 * The time starts when every worker process holds a job. pg-boss's `work` pauses between single
 * jobs, so its workers call `fetch` and `complete` in a loop instead.
 */
import { PostgresServer } from "../tests/backend/serverless/postgres_server.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { compared } from "./support/ratios.ts";

const PROGRAM = new URL("support/postgres_queue.ts", import.meta.url).href;
const QUEUES = ["Kvorum", "pg-boss", "Graphile Worker"];

const loads = flag("loads", "1x1,1x10,10x1,10x10").split(",");
const jobs = Number(flag("jobs", "2000"));
const rounds = Number(flag("rounds", "3"));

function spawn(queue: string, ...args: string[]): Deno.ChildProcess {
  const flags = ["-qA", ...queue === "Kvorum" ? [] : ["--no-config"]];
  const options = { stdin: "piped", stdout: "piped" } as const;
  return new Deno.Command(Deno.execPath(), {
    args: ["run", ...flags, PROGRAM, queue, ...args],
    ...options,
  }).spawn();
}

async function jobsPerSecond(queue: string, url: string, load: string): Promise<number> {
  const [length, concurrency] = load.split("x").map(Number);
  const { success } = await spawn(queue, url, "enqueue", `${jobs}`).output();
  if (!success) throw new Error(`${queue} could not enqueue; see its output above`);
  const workers = Array.from({ length }, () => spawn(queue, url, "work", `${concurrency}`));
  try {
    const outputs = workers.map(({ stdout }) => stdout.values());
    await Promise.all(outputs.map((output) => output.next()));
    const startMs = performance.now();
    for (const { stdin } of workers) await stdin.getWriter().write(Uint8Array.of(0));
    let doneCount = 0;
    await Promise.race(outputs.map(async (output) => {
      for await (const dots of output) if ((doneCount += dots.length) >= jobs) return;
    }));
    if (doneCount < jobs) throw new Error(`A worker of ${queue} has exited; see its output above`);
    return 1_000 * jobs / (performance.now() - startMs);
  } finally {
    for (const worker of workers) worker.kill("SIGKILL");
    await Promise.all(workers.map(({ status }) => status));
  }
}

await using server = await PostgresServer.create("max_connections=300");
const url = server.url.replace(/postgres$/, "jobs");
for (const load of loads) {
  const rates = QUEUES.map((): number[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [at, queue] of QUEUES.entries()) {
      await server.sql("CREATE DATABASE jobs");
      rates[at].push(await jobsPerSecond(queue, url, load));
      await server.sql("DROP DATABASE jobs WITH (FORCE)");
    }
  }
  say(`${load.replace("x", " processes x ")} jobs at a time`);
  for (const at of [1, 2]) {
    say(`  jobs/s, Kvorum / ${QUEUES[at].padEnd(16)} ${compared(rates[0], rates[at])}`);
  }
}
