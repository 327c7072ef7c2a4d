/**
 * The load of `bench/jobs.ts`, the same for every queue. Each queue runs it in a process of its
 * own.
 */
import { type Cost, inParallel, type Meter, stopwatch } from "./cost.ts";

/** What sets a job apart from a plain one. */
export interface JobOptions {
  readonly delayMs?: number;
  readonly jobId?: string;
  readonly priority?: number;
}

/** The queues of one product. */
export interface JobQueues {
  enqueue(queue: string, payload: string, options: JobOptions): Promise<unknown>;
  /** Starts a worker on a connection of its own. Resolves with a function that stops it. */
  startWorker(
    queue: string,
    concurrency: number,
    run: () => Promise<void>,
  ): Promise<() => Promise<void>>;
  /** Deletes the jobs that are left. */
  clear(queue: string): Promise<unknown>;
}

/** One measurement. */
export interface JobScenario {
  /**
   * `drain`: workers run a backlog. `trickle`: idle workers get one job at a time. `rest`: none.
   */
  readonly load: "enqueue" | "drain" | "trickle" | "rest";
  readonly kind: keyof typeof KINDS;
  /** How many jobs are measured, and how many more wait behind them. */
  readonly jobs: number;
  readonly backlog: number;
  readonly workers: number;
  readonly concurrency: number;
}

/** The jobs to enqueue for each one that may run. */
const KINDS = {
  plain: () => [{}],
  delayed: () => [{ delayMs: 1 }],
  jobId: (serial: number) => [{ jobId: `job${serial}` }],
  withFuture: () => [{}, { delayMs: 86_400_000 }],
  priorities: (serial: number) => [{ delayMs: 1, priority: 1 + serial % 3 }],
} satisfies Record<string, (serial: number) => JobOptions[]>;

const PAYLOAD = "x".repeat(256);
const PRODUCERS = 100;
/** New workers have become idle after this long. Kvorum's end their sessions after 2 s. */
const SETTLE_MS = 3_000;
const TRICKLE_PAUSE_MS = 10;

/** Reads one scenario per line of the standard input, and prints its cost. Both are JSON. */
export async function serveScenarios(queues: JobQueues, meter: Meter): Promise<void> {
  let count = 0;
  // The caller awaits each result, so a chunk is one whole line.
  for await (const line of Deno.stdin.readable.pipeThrough(new TextDecoderStream())) {
    const [scenario, name]: [JobScenario, string] = [JSON.parse(line), `jobs${count++}`];
    const cost = await LOADS[scenario.load](queues, name, scenario, meter);
    await queues.clear(name);
    await Deno.stdout.write(new TextEncoder().encode(`${JSON.stringify(cost)}\n`));
  }
}

type Load = (queues: JobQueues, name: string, scenario: JobScenario, meter: Meter) => Promise<Cost>;

const enqueue: Load = async (queues, name, { kind, jobs }, meter) => {
  let serial = 0;
  const end = stopwatch(meter);
  await inParallel(jobs, PRODUCERS, async () => {
    for (const options of KINDS[kind](serial++)) await queues.enqueue(name, PAYLOAD, options);
  });
  return end(jobs);
};

/** The clock starts once every slot of every worker holds a job. */
const drain: Load = async (queues, name, scenario, meter) => {
  const { jobs, backlog, workers, concurrency } = scenario;
  await enqueue(queues, name, { ...scenario, jobs: jobs + backlog }, meter);
  const [ready, started, finished] = [0, 0, 0].map(() => Promise.withResolvers<void>());
  let [held, done] = [0, 0];
  const stop = await startWorkers(queues, name, scenario, async () => {
    if (++held === workers * concurrency) ready.resolve();
    await started.promise;
    if (++done === jobs) finished.resolve();
  });
  await ready.promise;
  const end = stopwatch(meter);
  started.resolve();
  await finished.promise;
  const cost = end(jobs);
  await stop();
  return cost;
};

/** The cost includes that of enqueuing, and the pings of the idle connections. */
const trickle: Load = async (queues, name, scenario, meter) => {
  let ran = Promise.withResolvers<void>();
  const stop = await startWorkers(queues, name, scenario, () => Promise.resolve(ran.resolve()));
  await queues.enqueue(name, PAYLOAD, {});
  await Promise.all([ran.promise, sleep(SETTLE_MS)]);
  const end = stopwatch(meter);
  for (let serial = 0; serial < scenario.jobs; serial++) {
    ran = Promise.withResolvers();
    await queues.enqueue(name, PAYLOAD, KINDS[scenario.kind](serial)[0]);
    await ran.promise;
    await sleep(TRICKLE_PAUSE_MS);
  }
  const cost = end(scenario.jobs);
  await stop();
  return cost;
};

/** The cost of one second without a job. */
const rest: Load = async (queues, name, scenario, meter) => {
  const stop = await startWorkers(queues, name, scenario, () => Promise.resolve());
  await sleep(SETTLE_MS);
  const end = stopwatch(meter);
  await sleep(SETTLE_MS);
  const cost = end(SETTLE_MS / 1_000);
  await stop();
  return cost;
};

const LOADS = { enqueue, drain, trickle, rest };

async function startWorkers(
  queues: JobQueues,
  name: string,
  { workers, concurrency }: JobScenario,
  run: () => Promise<void>,
): Promise<() => Promise<unknown>> {
  const stops: (() => Promise<void>)[] = [];
  await inParallel(workers, 10, async () => {
    stops.push(await queues.startWorker(name, concurrency, run));
  });
  return () => Promise.all(stops.map((stop) => stop()));
}

function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}
