/**
 * A client reads much data over each link of the grid, in virtual time. It must use the link well,
 * meet the deadlines of its other calls, and keep its lock.
 *
 * Left out:
 * - Faults of members and lost messages, which the other simulators have.
 * - A collapse under the pages of a client without a lease. Those pages have no limit, so that a
 *   fast link stays fast, and the one in flight can miss its deadline.
 * - A known issue: the loss of a new lock, if its grant and its first renewal each wait behind a
 *   single value that takes half the TTL.
 */
import { sleep } from "../../../src/base/sleep.ts";
import {
  type KvorumClient,
  lock,
  op,
  OutcomeUnknownError,
  SessionLostError,
} from "../../../src/client/mod.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { type GridLink, LINK_GRID, LINKS } from "../../support/link_grid.ts";
import { outcomeOf, type Simulator } from "../../sweep/simulator.ts";
import { Rig } from "./rig.ts";

/** A link below the grid, on which a value of 100 kB takes longer than a ping's timeout. */
export const TRICKLE: GridLink = { name: "trickle", roundTripMs: 100, bytesPerSecond: 20_000 };

/** When the reader takes a lock. Halfway is the moment at which a link collapses. */
const LOCKINGS = ["no lock", "lock first", "lock, then reconnect", "lock halfway"] as const;
const READERS = ["one watch", "ten watches", "replica", "pages"] as const;
const VALUE_SIZES = [4_000, 32_000, 100_000, 500_000];

/** What a reader must receive per round trip, on a link that has the bandwidth. */
const TRIP_BYTES_MIN = { free: 700_000, holder: 340_000 };
/** The share of a slower link that a reader must use. */
const SHARE_MIN = 0.85;
/** The round trips in which a reader starts and its window grows. */
const START_TRIPS = 4;
/** The data lasts this long on a slow link, which is two of a lock's TTLs. */
const SLOW_SECONDS = 20;
const DATA_BYTES_MAX = 8_000_000;
const LOCK_DELAY_MS_MAX = 4_000;
const LOCK_TTL_SECONDS = 10;
/** A lock that is requested this early in a page waits for almost all of it. */
const EARLY_LOCK_MS = 400;
const TXN_BYTES = 400_000;

/** One run. */
export interface LinkCase {
  readonly link: GridLink;
  readonly locking: typeof LOCKINGS[number];
  readonly reader: typeof READERS[number];
  readonly valueBytes: number;
  /** The time from the lock to the start of the reading, or from halfway to the lock. */
  readonly lockDelayMs: number;
}

/** Consecutive seeds cover every combination of a link, a lock and a reader. */
export const CLIENT_LINKS: Simulator = {
  requiredEvents: [...LINK_GRID.map(({ name }) => name), ...LOCKINGS, ...READERS],
  async run(seed) {
    const rig = new Rig(seed);
    const link = LINK_GRID[seed % LINK_GRID.length];
    const locking = LOCKINGS[seed % LOCKINGS.length];
    const reader = READERS[(seed + Math.floor(seed / 20)) % READERS.length];
    const valueBytes = VALUE_SIZES[rig.prng.between(0, VALUE_SIZES.length)];
    const lockDelayMs = rig.prng.next() ** 2 * LOCK_DELAY_MS_MAX;
    await readOverLink(rig, { link, locking, reader, valueBytes, lockDelayMs });
    for (const event of [link.name, locking, reader]) rig.verdict.count(event);
    rig.verdict.count("events of the world", rig.world.eventCount);
    return outcomeOf({ violations: [], counts: rig.verdict.counts });
  },
};

/** Writes `count` values below `data/`, spread over ten prefixes. */
export async function fill(client: KvorumClient, count: number, valueBytes: number): Promise<void> {
  const value = new Uint8Array(valueBytes);
  const puts = Array.from({ length: count }, (_, i) => op.put(`data/${i % 10}/${i}`, value));
  const txnPuts = Math.min(100, Math.ceil(TXN_BYTES / valueBytes));
  const commits = [];
  while (puts.length > 0) commits.push(client.txn().do(...puts.splice(0, txnPuts)).commit());
  await Promise.all(commits);
}

/** Runs one case on a new rig, and closes that. */
export async function readOverLink(rig: Rig, linkCase: LinkCase): Promise<void> {
  const { link, locking, reader, valueBytes, lockDelayMs } = linkCase;
  const title = `${reader} of ${valueBytes} bytes on ${link.name} with ${locking}`;
  const dataBytes = Math.min(DATA_BYTES_MAX, SLOW_SECONDS * link.bytesPerSecond);
  const count = 2 * Math.floor(dataBytes / valueBytes / 2);
  await rig.start();
  const writer = rig.connect();
  const client = reader === "replica"
    ? (await rig.finish("a replica", 10_000, ReadReplica.open(rig.routeOver(link)))).client
    : rig.connect(link);
  // A replica receives the data as it is written, and the others read it afterwards.
  if (reader !== "replica") await rig.finish("the data", 60_000, fill(writer, count, valueBytes));

  let receivedCount = 0;
  const isOver = () => receivedCount === count;
  let held: Promise<void> = Promise.resolve();
  const takeLock = () =>
    new Promise<void>((onHeld) => {
      held = lock(client, "editor", async ({ signal }) => {
        for (onHeld(); !isOver(); signal.throwIfAborted()) await sleep(client.clock, 100);
      }).catch((error) => {
        // A write waits for a replica's copy, which a collapse delays beyond the deadline.
        const isBehind = reader === "replica" && link === LINKS.collapse && !holdsFirst;
        if (isBehind && error instanceof OutcomeUnknownError) return;
        const waitsForTwoValues = reader === "pages" && locking === "lock halfway" &&
          lockDelayMs < EARLY_LOCK_MS && 2 * valueBytes / link.bytesPerSecond >= LOCK_TTL_SECONDS;
        if (waitsForTwoValues && error instanceof SessionLostError) return;
        rig.verdict.report("liveness", `${title}: ${error}`);
      });
    });
  const holdsFirst = locking === "lock first" || locking === "lock, then reconnect";
  if (holdsFirst) await rig.finish("the lock", 10_000, takeLock());
  await rig.pass(lockDelayMs);
  if (locking === "lock, then reconnect") rig.dropConnections();
  await rig.finish("a connection", 10_000, client.get("title"));

  const startMs = rig.world.nowMs;
  let endMs = Infinity;
  const reading = read(client, reader, count, () => {
    endMs = rig.world.nowMs;
    if (++receivedCount !== count / 2) return;
    rig.isCollapsed = reader !== "pages" || holdsFirst;
    if (locking === "lock halfway") client.clock.after(lockDelayMs, takeLock);
  });
  const calling = (async () => {
    for (; !isOver(); await sleep(client.clock, 50)) await client.get("title");
  })();
  const writing = reader === "replica" && fill(writer, count, valueBytes);
  await rig.finish(title, 120_000, Promise.all([reading, calling, writing]));
  await rig.pass(lockDelayMs);
  await rig.finish("the lock's release", 20_000, held);
  const allowedMs = allowedMsOf(linkCase, dataBytes);
  if (endMs - startMs > allowedMs) {
    throw new Error(`${title} took ${endMs - startMs} ms; the limit is ${allowedMs}`);
  }
  await rig.finish("the reader to close", 10_000, client.close());
  await rig.close();
}

async function read(
  client: KvorumClient,
  reader: LinkCase["reader"],
  count: number,
  onValue: () => void,
): Promise<void> {
  if (reader === "pages") {
    for await (const _ of client.entries({ prefix: "data/" })) onValue();
    return;
  }
  const prefixes = reader === "ten watches" ? [..."0123456789"] : [""];
  const watches = prefixes.map((digit) =>
    client.watch({ prefix: `data/${digit}` }, { startRevision: 2 })
  );
  await Promise.all(watches.map(async (watch) => {
    for await (const { events } of watch) {
      events.forEach(onValue);
      if ((count -= events.length) === 0) watches.forEach((each) => each.close());
    }
  }));
}

function allowedMsOf({ link, locking }: LinkCase, dataBytes: number): number {
  const { roundTripMs, bytesPerSecond, collapsedBytesPerSecond = bytesPerSecond } = link;
  const tripBytes = locking === "no lock" ? TRIP_BYTES_MIN.free : TRIP_BYTES_MIN.holder;
  const halfMs = (rate: number) =>
    dataBytes / 2 / Math.min(SHARE_MIN * rate / 1_000, tripBytes / roundTripMs);
  return START_TRIPS * roundTripMs + halfMs(bytesPerSecond) + halfMs(collapsedBytesPerSecond);
}
