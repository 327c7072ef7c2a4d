import { atLeast, checkNames } from "../calls/arguments.ts";
import type { KvorumClient } from "../client.ts";
import { CompactedError } from "../errors.ts";
import { type Held, type HoldOptions, runWhileHeld } from "./hold.ts";
import { queueEntries, type QueueEntry } from "./key_queue.ts";
import { type Session, SessionLostError } from "./session.ts";
import { busyIfTimedOut, outlastOverload } from "./wait.ts";

/** Options of {@linkcode semaphore}. */
export interface SemaphoreOptions extends HoldOptions {
  /** How many functions may run at a time across the cluster. Required; all callers must pass the same. */
  readonly permits?: number;
  /** @deprecated Use `permits`. */
  readonly places?: number;
}

/**
 * Runs a function while holding one of a fixed number of permits, and returns its result. Permits are
 * granted in arrival order. That of a crashed process is released within `ttlSeconds`.
 *
 * @throws {SessionLostError} if the permit was lost before the function finished
 * @throws {LockBusyError} if all permits are still taken after `deadlineMs`
 * @throws whatever the function throws
 *
 * @example At most two downloads across all processes
 * ```ts
 * import { semaphore } from "@kvorum/kvorum/client";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await semaphore(cluster.client, "downloads", { permits: 2 }, () => console.log("downloading"));
 * ```
 */
export async function semaphore<T>(
  client: KvorumClient,
  name: string,
  options: SemaphoreOptions,
  run: (held: Held) => T | Promise<T>,
): Promise<T> {
  checkNames(options, ["permits", "places", "ttlSeconds"]);
  const { places, permits = places, ...rest } = options;
  if (places !== undefined && !Object.is(places, permits)) {
    throw new TypeError("Cannot use both permits and places: use permits");
  }
  const count = atLeast(1, permits as number, places === undefined ? "permits" : "places");
  return await runWhileHeld(client, name, rest, {
    waits: true,
    async acquire(session, entry, signal) {
      const isFront = entry.ahead !== null && entry.ahead.blocker === undefined;
      if (!isFront) await untilPermitted(count, session, entry, signal);
    },
  }, run);
}

/**
 * Waits until fewer than `permits` entries are ahead.
 * @throws {SessionLostError} if the entry has been deleted
 */
async function untilPermitted(
  permits: number,
  { client }: Session,
  { key, prefix, token }: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  const range = { prefix };
  const read = () => queueEntries(client, prefix, prefix, { maxCreateRevision: token, signal });
  for (;;) {
    const seen = await outlastOverload(client, signal, read);
    const ahead = new Set(seen.kvs.map(({ name }) => name));
    // Safety: the queue may be short because this session's key has expired too.
    if (!ahead.delete(key)) throw new SessionLostError();
    if (ahead.size < permits) return;
    const options = { startRevision: seen.revision + 1, without: "puts", signal } as const;
    try {
      for await (const { events } of client.watch(range, options)) {
        for (const { kv } of events) ahead.delete(kv.name);
        // The next read confirms that this session's key still exists.
        if (ahead.size < permits || events.some(({ kv }) => kv.name === key)) break;
      }
    } catch (error) {
      if (!(error instanceof CompactedError)) throw busyIfTimedOut(client, error);
    }
  }
}
