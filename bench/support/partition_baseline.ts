/**
 * Partitions as a program would build them from the manual's other recipes: a registration for each
 * worker, rendezvous hashing, a lock for each partition, and a key that names its owner to routers.
 */
import { createHash } from "node:crypto";
import type * as kvorum from "../../mod.ts";
import { importInstalled } from "./installed_library.ts";

const { Lock, observeEndpoints, op, Registration, Session } = await importInstalled<typeof kvorum>(
  "@kvorum/kvorum",
);

/** The part of `ownPartitions` that the benchmark uses. */
export type OwnPartitions = (
  client: kvorum.KvorumClient,
  name: string,
  options: { count: number; value: string; ttlSeconds: number; signal: AbortSignal },
  run: (owned: { partition: number; signal: AbortSignal }) => Promise<void>,
) => Promise<void>;

/** A worker's random score for each partition. The highest score wins. */
function scoresOf(worker: string, count: number): Uint32Array {
  const bytes = createHash("shake128", { outputLength: 4 * count }).update(worker).digest();
  return new Uint32Array(Uint8Array.from(bytes).buffer);
}

/** Works in one session, because no worker of the benchmark outlives its own. */
export async function ownWithLocks(
  ...[client, name, options, run]: Parameters<OwnPartitions>
): Promise<void> {
  const { count, value, ttlSeconds, signal } = options;
  await using session = await Session.open(client, { ttlSeconds });
  const scores = new Map<string, Uint32Array>();
  const wanted = new Map<number, AbortController>();
  const holds = new Map<number, Promise<void>>();

  async function hold(partition: number, signal: AbortSignal): Promise<void> {
    await holds.get(partition);
    try {
      await using lock = await Lock.acquire(session, `${name}/locks/${partition}`, { signal });
      const key = `${name}/owners/${partition}`;
      await client.txn().when(lock.fence).do(op.put(key, value, { lease: session.lease })).commit();
      await run({ partition, signal });
      await client.txn().when(lock.fence).do(op.delete(key)).commit();
    } catch (error) {
      if (!signal.aborted && session.isLive) throw error;
    }
  }

  function assign(workers: readonly string[]): void {
    const all = workers.map((it) => scores.getOrInsertComputed(it, () => scoresOf(it, count)));
    const own = scores.get(value);
    for (let partition = 0; partition < count; partition++) {
      const isOwn = workers.includes(value) && all.every((it) => it[partition] <= own![partition]);
      if (!isOwn) {
        wanted.get(partition)?.abort();
        wanted.delete(partition);
      } else if (!wanted.has(partition)) {
        const { signal } = wanted.getOrInsert(partition, new AbortController());
        holds.set(partition, hold(partition, signal));
      }
    }
  }

  try {
    await using _listed = await Registration.register(session, `${name}/workers`, value);
    for await (const workers of observeEndpoints(client, `${name}/workers`, { signal })) {
      assign(workers.map(({ address }) => address));
    }
  } catch (error) {
    if (!signal.aborted && session.isLive) throw error;
  } finally {
    assign([]);
    await Promise.all(holds.values());
  }
}
