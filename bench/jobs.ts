/**
 * Throughput and cost of job queues on durable members, beside BullMQ on Redis with
 * `appendfsync always` if `redis-server` is installed. Both sides stay running, are warmed up, and
 * take turns. Needs Linux.
 *
 * deno task bench jobs [--only workers|idle|cluster|backlog] [--jobs N] [--rounds N]
 *
 * A busy worker sends at most one request per job, even for a job with a delay or a `jobId`. A job
 * for an idle worker takes four requests: the worker's `Wait`, the enqueue, the claim and the
 * completion.
 */
import { freePorts } from "../tests/support/free_ports.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { type Cost, formatCost, medianCost } from "./support/cost.ts";
import type { JobScenario } from "./support/job_load.ts";
import { compared } from "./support/ratios.ts";

const only = flag("only", "");
const jobs = Number(flag("jobs", "2000"));
const rounds = Number(flag("rounds", "3"));

type Rows = Record<string, Partial<JobScenario>>;

const USUAL: JobScenario = {
  load: "drain",
  kind: "plain",
  jobs,
  backlog: 1_000,
  workers: 10,
  concurrency: 1,
};
/** Batches are fast, so their rows have more jobs. */
const WORKERS: Rows = {
  "1 x 1": { workers: 1 },
  "1 x 10": { workers: 1, concurrency: 10, jobs: 2 * jobs },
  "1 x 100": { workers: 1, concurrency: 100, jobs: 4 * jobs },
  "10 x 1": {},
  "50 x 1": { workers: 50 },
  "10 x 1, delayed": { kind: "delayed" },
  "10 x 1, with a jobId": { kind: "jobId" },
  "enqueue, 100 at once": { load: "enqueue", jobs: 4 * jobs },
};
const IDLE: Rows = {
  "50 idle workers": { load: "trickle", workers: 50, jobs: jobs / 10 },
  "500 idle workers": { load: "trickle", workers: 500, jobs: jobs / 10 },
  "500, per second, no job": { load: "rest", workers: 500 },
};
const CLUSTER: Rows = { "1 x 1": { workers: 1, jobs: jobs / 2 }, "50 x 1": { workers: 50 } };
const BACKLOG: Rows = Object.fromEntries(
  (["plain", "withFuture", "delayed", "priorities"] as const).flatMap((kind) =>
    [1_000, 100_000].map((backlog) => [`${kind}, ${backlog}`, { kind, backlog }])
  ),
);
/** Runs before the rounds, so that both runtimes have compiled the paths of every row. */
const WARM_UP: readonly Partial<JobScenario>[] = [
  { workers: 50, jobs: 3 * jobs },
  { workers: 1, concurrency: 100, jobs: 3 * jobs },
  { kind: "delayed" },
  { kind: "jobId" },
];

/** A process that runs the load on one product. */
class Subject implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #output: ReadableStreamDefaultReader<string>;

  constructor(options: readonly string[], file: string, args: readonly string[]) {
    this.#child = new Deno.Command(Deno.execPath(), {
      args: ["run", "-qA", ...options, import.meta.resolve(`./support/${file}`), ...args],
      stdin: "piped",
      stdout: "piped",
    }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#output = this.#child.stdout.pipeThrough(new TextDecoderStream()).getReader();
  }

  async measure(changes: Partial<JobScenario>): Promise<Cost> {
    const line = `${JSON.stringify({ ...USUAL, ...changes })}\n`;
    await this.#input.write(new TextEncoder().encode(line));
    const { value } = await this.#output.read();
    if (value === undefined) throw new Error("The load has failed; see its output above");
    return JSON.parse(value);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#input.close();
    await this.#child.status;
  }
}

async function printTable(
  title: string,
  rows: Rows,
  members: number,
  hasPeer: boolean,
): Promise<void> {
  await using kvorum = new Subject([], "kvorum_job_load.ts", [`${members}`]);
  await using bullmq = hasPeer
    ? new Subject(["--no-config"], "bullmq_load.ts", [`${freePorts(1)[0]}`])
    : null;
  for (const scenario of WARM_UP) {
    await kvorum.measure(scenario);
    await bullmq?.measure(scenario);
  }
  if (rows === IDLE) {
    const scenario = { load: "trickle", jobs: jobs / 2 } as const;
    await Promise.all([kvorum.measure(scenario), bullmq?.measure(scenario)]);
  }
  say(`${title}, medians of ${rounds} rounds. CPU is the servers' + the clients'.`);
  for (const [name, scenario] of Object.entries(rows)) {
    const [ours, theirs]: Cost[][] = [[], []];
    for (let round = 0; round < rounds; round++) {
      ours.push(await kvorum.measure(scenario));
      if (bullmq !== null) theirs.push(await bullmq.measure(scenario));
    }
    say(`  ${name.padEnd(25)}Kvorum ${formatCost(medianCost(ours))}`);
    if (bullmq === null) continue;
    const ratio = rows === IDLE
      ? `ms CPU ${compared(ours.map(cpuMsOf), theirs.map(cpuMsOf), 2)}`
      : `jobs/s ${compared(ours.map(rateOf), theirs.map(rateOf))}`;
    say(`  ${"".padEnd(25)}BullMQ ${formatCost(medianCost(theirs))}   ${ratio}`);
  }
}

function rateOf({ perSecond }: Cost): number {
  return perSecond;
}

function cpuMsOf({ serverMs, clientMs }: Cost): number {
  return serverMs + clientMs;
}

async function hasRedis(): Promise<boolean> {
  try {
    return (await new Deno.Command("redis-server", { args: ["--version"] }).output()).success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

const hasPeer = await hasRedis();
const wants = (part: string) => only === "" || only === part;
if (wants("workers")) await printTable("Workers x concurrency, one member", WORKERS, 1, hasPeer);
if (wants("idle")) await printTable("One job at a time, one member", IDLE, 1, hasPeer);
if (wants("cluster")) await printTable("Workers x concurrency, three members", CLUSTER, 3, hasPeer);
if (wants("backlog")) await printTable("Kind and backlog, 10 workers", BACKLOG, 1, false);
