/**
 * One instance for `bench/serverless.ts`: runs the job in its argument and prints the result as
 * JSON.
 */
import pg from "pg";
import { DenoKvDatabase } from "../../src/backend/serverless/adapters/deno_kv_database.ts";
import type { Append, SharedDatabase, Store } from "../../src/host/serverless/mod.ts";
import type * as serverless from "../../src/entries/serverless.ts";
import type * as postgres from "../../src/backend/serverless/adapters/postgres/mod.ts";
import { say } from "../../tools/say.ts";
import { sleep } from "../../tests/support/sleep.ts";
import { importInstalled } from "./installed_library.ts";

const { openStore } = await importInstalled<typeof serverless>("@kvorum/kvorum/serverless");
const { postgresDatabase } = await importInstalled<typeof postgres>(
  "@kvorum/kvorum/serverless/postgres",
);

/** What an instance does. */
export interface Job {
  readonly kind: keyof typeof JOBS;
  readonly url: string;
  readonly name: string;
  /** Samples, clients or writes, depending on the kind. */
  readonly count?: number;
  readonly keys?: number;
  /** When a load runs, in ms since 1970. */
  readonly fromMs?: number;
  readonly untilMs?: number;
}

const VALUE = "x".repeat(100);
const job: Required<Job> = JSON.parse(Deno.args[0]);
const calls = { read: 0, append: 0, post: 0 };
let entryBytes = 0;

async function open(): Promise<Store> {
  const database: SharedDatabase = job.url.startsWith("postgres:")
    ? postgresDatabase(job.url, { name: job.name })
    : new DenoKvDatabase(await Deno.openKv(job.url), job.name);
  for (const method of ["read", "append", "appendOrdered", "post"] as const) {
    const call = database[method]?.bind(database) as ((argument: unknown) => never) | undefined;
    if (call === undefined) continue;
    const kind = method === "appendOrdered" ? "append" : method;
    (database as Record<keyof SharedDatabase, unknown>)[method] = (argument: unknown) => {
      calls[kind]++;
      if (kind === "append") entryBytes = (argument as Append).bytes.length;
      return call(argument);
    };
  }
  return await openStore({ database });
}

/** A durable write and a read of one small row, without Kvorum. */
async function bare(): Promise<[commit: () => Promise<unknown>, read: () => Promise<unknown>]> {
  if (!job.url.startsWith("postgres:")) {
    const kv = await Deno.openKv(job.url);
    return [() => kv.set(["bare"], VALUE), () => kv.get(["bare"])];
  }
  const pool = new pg.Pool({ connectionString: job.url });
  await pool.query("CREATE TABLE bare (value text); INSERT INTO bare VALUES ('')");
  return [() => pool.query("UPDATE bare SET value = $1", [VALUE]), () => pool.query("TABLE bare")];
}

/** The median time of each call. They take turns, so that noise affects all alike. */
async function mediansMs(...all: (() => Promise<unknown>)[]): Promise<number[]> {
  const times = all.map((): number[] => []);
  for (let i = 0; i < job.count; i++) {
    for (const [at, call] of all.entries()) {
      const startMs = performance.now();
      await call();
      times[at].push(performance.now() - startMs);
    }
  }
  return times.map((each) => each.sort((a, b) => a - b)[each.length >> 1]);
}

const JOBS = {
  async latency() {
    const [{ client }, [commit, read]] = [await open(), await bare()];
    const [putMs, commitMs] = await mediansMs(() => client.put("key", VALUE), commit);
    const commitsPerPut = (calls.append + calls.post) / job.count;
    calls.read = 0;
    const [getMs, readMs] = await mediansMs(() => client.get("key"), read);
    const readsPerGet = calls.read / job.count;
    await client.watch("key").opened();
    calls.read = calls.append = calls.post = 0;
    await sleep(3_000);
    const idle = { idleWrites: calls.append + calls.post, idleReads: calls.read };
    return { putMs, commitMs, commitsPerPut, entryBytes, getMs, readMs, readsPerGet, ...idle };
  },

  async load() {
    const { client } = await open();
    await sleep(job.fromMs - Date.now());
    const result = { puts: 0, worstMs: 0 };
    await Promise.all(Array.from({ length: job.count }, async (_, i) => {
      for (let startMs = Date.now(); startMs < job.untilMs; startMs = Date.now()) {
        await client.put(`load/${Deno.pid}/${i}`, VALUE);
        result.worstMs = Math.max(result.worstMs, Date.now() - startMs);
        if (Date.now() <= job.untilMs) result.puts++;
      }
    }));
    return result;
  },

  async fill() {
    await using store = await open();
    let next = 0;
    await Promise.all(Array.from({ length: 256 }, async () => {
      // The stride visits the keys in a scattered order.
      while (next < job.count) await store.client.put(`key/${next++ * 7_919 % job.keys}`, VALUE);
    }));
    return {};
  },

  async start() {
    const [startMs, before] = [performance.now(), Deno.memoryUsage().rss];
    const { client } = await open();
    if (await client.get("key/1") === null) throw new Error("The store is empty");
    return { ms: performance.now() - startMs, megabytes: (Deno.memoryUsage().rss - before) / 1e6 };
  },
};

say(JSON.stringify(await JOBS[job.kind]()));
Deno.exit();
