/**
 * One process of `bench/postgres_jobs.ts`. Arguments: the queue's name, the database's URL, and
 * either `enqueue COUNT` or `work CONCURRENCY`. A worker prints `r` once it holds a job, waits for
 * a byte on its input, and then prints a dot for each job.
 */
import { inParallel } from "./cost.ts";

/** A queue under test. */
interface Queue {
  enqueue(payload: string): Promise<unknown>;
  work(concurrency: number, run: () => Promise<void>): Promise<unknown>;
}

// Not in the import map: only this benchmark needs them.
const [PG_BOSS, GRAPHILE] = ["npm:pg-boss@12.45.0", "npm:graphile-worker@0.18.1"];
const PAYLOAD = "x".repeat(256);
const PRODUCERS = 50;
/** How long a worker of pg-boss waits after it has found no job. */
const EMPTY_MS = 500;

const QUEUES: Record<string, (url: string) => Promise<Queue>> = {
  async Kvorum(url) {
    const { openStore, Queue, work } = await import("../../src/entries/serverless.ts");
    const adapter = await import("../../src/backend/serverless/adapters/postgres/mod.ts");
    const { client } = await openStore({ database: adapter.postgresDatabase(url) });
    return {
      enqueue: (payload) => new Queue(client, "jobs").enqueue(payload),
      work: (concurrency, run) => work(client, "jobs", { concurrency }, run),
    };
  },

  async "pg-boss"(url) {
    const boss = await new (await import(PG_BOSS)).PgBoss(url).start();
    await boss.createQueue("jobs");
    // Its own `work` pauses for at least 0.5 s between single jobs.
    const loop = async (run: () => Promise<void>) => {
      for (;;) {
        const [job] = await boss.fetch("jobs");
        if (job === undefined) await new Promise((resolve) => setTimeout(resolve, EMPTY_MS));
        else await run().then(() => boss.complete("jobs", job.id));
      }
    };
    return {
      enqueue: (payload) => boss.send("jobs", { payload }),
      work: (length, run) => Promise.all(Array.from({ length }, () => loop(run))),
    };
  },

  async "Graphile Worker"(connectionString) {
    const graphile = await import(GRAPHILE);
    const options = { connectionString, logger: new graphile.Logger(() => () => {}) };
    const utils = await graphile.makeWorkerUtils(options);
    await utils.migrate();
    return {
      enqueue: (payload) => utils.addJob("job", { payload }),
      work: async (concurrency, job) =>
        await (await graphile.run({ ...options, concurrency, taskList: { job } })).promise,
    };
  },
};

const [name, url, action, count] = Deno.args;
const queue = await QUEUES[name](url);
const print = (text: string) => Deno.stdout.writeSync(new TextEncoder().encode(text));
if (action === "enqueue") await inParallel(Number(count), PRODUCERS, () => queue.enqueue(PAYLOAD));
else {
  let started: Promise<unknown> | null = null;
  await queue.work(Number(count), async () => {
    if (started === null) print("r");
    await (started ??= Deno.stdin.read(new Uint8Array(1)));
    print(".");
  });
}
Deno.exit(0);
