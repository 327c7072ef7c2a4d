/** Runs the job load on a cluster of its own. Arguments: the number of members, and their flags. */
import type * as kvorum from "../../mod.ts";
import { importInstalled } from "./installed_library.ts";
import { serveScenarios } from "./job_load.ts";
import { MeteredCluster } from "./metered_cluster.ts";

const { PriorityQueue, Queue, work } = await importInstalled<typeof kvorum>("@kvorum/kvorum");
const [members, ...flags] = Deno.args;
await using cluster = await new MeteredCluster(Number(members), flags).start();
const producer = await cluster.connect();
await serveScenarios({
  enqueue: (name, payload, { priority, ...options }) =>
    priority === undefined
      ? new Queue(producer, name).enqueue(payload, options)
      : new PriorityQueue(producer, name).enqueue(payload, priority, options),
  async startWorker(name, concurrency, run) {
    const [client, stop] = [await cluster.connect(), new AbortController()];
    const working = work(client, name, { concurrency, signal: stop.signal }, run);
    return () => (stop.abort(), working.then(() => client.close()));
  },
  clear: (name) =>
    Promise.all([`${name}/`, `__${name}/`].map((prefix) => producer.delete({ prefix }))),
}, cluster.meter);
