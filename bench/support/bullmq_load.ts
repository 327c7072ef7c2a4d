/**
 * Runs the job load on BullMQ and a Redis of its own that fsyncs every write. Argument: a free
 * port.
 */
import { cpuMs } from "./cost.ts";
import { serveScenarios } from "./job_load.ts";

// Not in the import map: only this benchmark needs them.
const [BULLMQ, IOREDIS] = ["npm:bullmq@6.9.14", "npm:ioredis@6.2.0"];

const [port] = Deno.args;
const { Redis } = await import(IOREDIS);
const { Queue, Worker } = await import(BULLMQ);
const dir = Deno.makeTempDirSync({ prefix: "redis-bench-" });
const redis = new Deno.Command("redis-server", {
  args: [
    "--bind",
    "127.0.0.1",
    "--port",
    port,
    "--dir",
    dir,
    "--save",
    "",
    "--appendonly",
    "yes",
    "--appendfsync",
    "always",
  ],
  stdout: "piped",
}).spawn();
try {
  const log = redis.stdout.pipeThrough(new TextDecoderStream()).values({ preventCancel: true });
  for await (const text of log) if (text.includes("Ready to accept")) break;
  const connect = () => new Redis(Number(port), "127.0.0.1", { maxRetriesPerRequest: null });
  const producer = connect();
  const queues = new Map<string, typeof Queue>();
  const queueOf = (name: string) =>
    queues.get(name) ?? queues.set(name, new Queue(name, { connection: producer })).get(name);
  await serveScenarios({
    enqueue: (name, payload, { delayMs: delay, ...options }) =>
      queueOf(name).add("job", payload, { ...options, delay, removeOnComplete: true }),
    async startWorker(name, concurrency, run) {
      const connection = connect();
      const worker = new Worker(name, run, { connection, concurrency });
      await worker.waitUntilReady();
      return () => worker.close().then(() => connection.disconnect());
    },
    clear: (name) => queueOf(name).obliterate({ force: true }),
  }, () => ({ serverMs: cpuMs(redis.pid), requests: 0, bytes: 0 }));
} finally {
  redis.kill("SIGKILL");
  await redis.status;
  Deno.removeSync(dir, { recursive: true });
}
Deno.exit(0);
