import { atLeast, checkNames } from "../../calls/arguments.ts";
import type { KvorumClient } from "../../client.ts";
import { CompactedError, isTooMuchData } from "../../errors.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { untilAnyLeaves } from "./departures.ts";
import { type Held, type HoldOptions, runWhileHeld } from "../sessions/hold.ts";
import { isQueueEntry, queueEntries, type QueueEntry } from "./key_queue.ts";
import { type Session, SessionLostError } from "../sessions/session.ts";
import { busyIfTimedOut, outlastOverload } from "../wait.ts";

/** With at most this many waiters ahead, one watch of the whole line costs less than one per permit. */
const SHORT_LINE_WAITERS = 8;
/** With more permits, a waiter watches the whole line, whatever its length. */
const WATCHED_ENTRIES_MAX = 128;

/** A waiter's entry and those ahead of it, at one revision. */
interface Line {
  /** Newest first. */
  readonly entries: readonly KeyValue[];
  /** If false, older entries are left out, and the waiter cannot have a permit yet. */
  readonly isWhole: boolean;
  readonly revision: number;
}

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
      if (!isFront) await untilPermitted(Math.ceil(count), session, entry, signal);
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
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  const read = () => readLine(client, permits, entry, signal);
  let line = await outlastOverload(client, signal, read);
  for (;;) {
    const { entries, isWhole, revision } = line;
    const own = entries.find(({ name }) => name === entry.key);
    // Safety: the queue may be short because this session's key has expired too.
    if (own === undefined) throw new SessionLostError();
    const ahead = entries.filter((kv) => kv !== own);
    if (ahead.length < permits) return;
    try {
      if (isWhole) await watchWholeLine(client, permits, entry, ahead, revision, signal);
      // No permit is free for this waiter while all of these remain, and they usually leave last.
      else await untilAnyLeaves(client, [own, ...ahead.slice(0, permits)], revision, signal);
    } catch (error) {
      if (!(error instanceof CompactedError)) throw busyIfTimedOut(client, error);
    }
    line = await outlastOverload(client, signal, read).catch((error) => {
      throw busyIfTimedOut(client, error);
    });
  }
}

/** Reads only the nearest entries of a long line, if the client can watch them one by one. */
async function readLine(
  client: KvorumClient,
  permits: number,
  { prefix, token }: QueueEntry,
  signal: AbortSignal,
): Promise<Line> {
  const options = { maxCreateRevision: token, signal };
  if (permits <= WATCHED_ENTRIES_MAX && !client.status.hasFewStreams) {
    const limit = 1 + SHORT_LINE_WAITERS + permits;
    const nearest = { ...options, sortBy: "create", descending: true, limit } as const;
    // Data below the semaphore's name may crowd out the entries, or exceed the size of a response.
    try {
      const { kvs, more, revision } = await client.range({ prefix }, nearest);
      const entries = kvs.filter((kv) => isQueueEntry(kv, prefix));
      if (!more || entries.length > permits) return { entries, isWhole: !more, revision };
    } catch (error) {
      if (!isTooMuchData(error)) throw error;
    }
  }
  const { kvs, revision } = await queueEntries(client, prefix, prefix, options);
  return { entries: kvs.reverse(), isWhole: true, revision };
}

/** Resolves when fewer than `permits` of the entries ahead remain, or the waiter's own is deleted. */
async function watchWholeLine(
  client: KvorumClient,
  permits: number,
  { key, prefix }: QueueEntry,
  ahead: readonly KeyValue[],
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const remaining = new Set(ahead.map(({ name }) => name));
  const options = { startRevision: revision + 1, without: "puts", signal } as const;
  for await (const { events } of client.watch({ prefix }, options)) {
    for (const { kv } of events) remaining.delete(kv.name);
    if (remaining.size < permits || events.some(({ kv }) => kv.name === key)) return;
  }
}
