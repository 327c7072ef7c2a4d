/** The rows of `../regions.ts`. */
import { randomBytes } from "node:crypto";
import { connect, Lock, Session } from "../../mod.ts";
import { type GridLink, LINKS, megabits } from "../../tests/support/link_grid.ts";
import type { ServerProcess } from "../../tests/support/local_cluster.ts";
import type { RegionalCluster } from "../../tests/support/regional_cluster.ts";
import { sleep } from "../../tests/support/sleep.ts";
import { median } from "./median.ts";

/** A running cluster, whose links are not shaped yet. */
export interface Subject {
  readonly cluster: RegionalCluster;
  readonly leader: ServerProcess;
  readonly followers: readonly ServerProcess[];
  readonly isEtcd: boolean;
}

/** Measurements by their titles. */
export type Figures = Record<string, number>;

const MEGABYTE = 1_000_000;
const CALL_MS_MAX = 20_000;
const CATCH_UP_MS_MAX = 180_000;
/** The default TTL of a lock. */
const TTL_SECONDS = 10;
const { roundTripMs } = LINKS.regions;

function linkOf(mbits: number): GridLink {
  return { name: `${mbits} Mbit/s`, roundTripMs, bytesPerSecond: megabits(mbits) };
}

/** Calls the JSON gateway once. Returns whether the call succeeded. */
async function call({ clientUrl }: ServerProcess, path: string, body: string): Promise<boolean> {
  const signal = AbortSignal.timeout(CALL_MS_MAX);
  try {
    const response = await fetch(`${clientUrl}/v3/kv/${path}`, { method: "POST", body, signal });
    await response.bytes();
    return response.ok;
  } catch (error) {
    if (!signal.aborted) throw error;
    return false;
  }
}

function put(member: ServerProcess, valueBytes = 10): Promise<boolean> {
  const [key, value] = [8, valueBytes].map((length) => randomBytes(length).toString("base64"));
  return call(member, "put", `{"key":"${key}","value":"${value}"}`);
}

function get(member: ServerProcess): Promise<boolean> {
  return call(member, "range", `{"key":"${btoa("key")}"}`);
}

/** A member's term and revision, or zeros if it does not serve. */
export async function positionOf(
  member: ServerProcess,
): Promise<{ term: number; revision: number }> {
  type Status = { raftTerm: string; header: { revision: string } };
  const status = await member.call<Status>("/v3/maintenance/status", {}, 1_000);
  return { term: Number(status?.raftTerm ?? 0), revision: Number(status?.header.revision ?? 0) };
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** Runs `work` `count` times, with `callerCount` calls at a time. */
async function repeat<T>(count: number, callerCount: number, work: () => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  let leftCount = count;
  await Promise.all(Array.from({ length: callerCount }, async () => {
    while (leftCount-- > 0) results.push(await work());
  }));
  return results;
}

/** Puts of 1 MB to the leader, beside gets on every member and six locks on the followers. */
async function burst(
  { cluster, leader, followers, isEtcd }: Subject,
  { mbits, count, callerCount }: { mbits: number; count: number; callerCount: number },
): Promise<Figures> {
  await using clients = new AsyncDisposableStack();
  const sessions: Session[] = [];
  for (let i = 0; i < (isEtcd ? 0 : 6); i++) {
    const client = clients.use(connect([followers[i % 2].clientUrl]));
    sessions.push(await Session.open(client, { ttlSeconds: TTL_SECONDS }));
    await Lock.acquire(sessions[i], `lock${i}`);
    // Spreads the renewals over their interval.
    await sleep(500);
  }
  cluster.shape(linkOf(mbits));
  let isOver = false;
  const readsMs: number[] = [];
  const readers = [leader, ...followers].map(async (member) => {
    for (; !isOver; await sleep(100)) readsMs.push(await timeMs(() => get(member)));
  });
  const results = await repeat(count, callerCount, () => put(leader, MEGABYTE));
  isOver = true;
  await Promise.all([...readers, sleep(isEtcd ? 0 : 1_000 * TTL_SECONDS)]);
  return {
    "failed puts": results.filter((isDone) => !isDone).length,
    "slowest get, s": Math.max(...readsMs) / 1_000,
    ...isEtcd ? {} : { "locks lost": sessions.filter(({ lost }) => lost.aborted).length },
  };
}

/** The time from a follower's start until it serves the values of 100 kB that it has missed. */
async function catchUp(subject: Subject, mbits: number, megabytes: number): Promise<Figures> {
  const { cluster, leader, followers: [late] } = subject;
  await late.end("SIGKILL");
  const results = await repeat(10 * megabytes, 8, () => put(leader, MEGABYTE / 10));
  if (results.includes(false)) throw new Error("A put failed before the measurement");
  const { revision } = await positionOf(leader);
  await sleep(1_000);
  cluster.shape(linkOf(mbits), late);
  const startMs = performance.now();
  late.start();
  while ((await positionOf(late)).revision < revision) {
    if (performance.now() - startMs > CATCH_UP_MS_MAX) return { "time, s": Infinity };
    await sleep(50);
  }
  return { "time, s": (performance.now() - startMs) / 1_000 };
}

/** The median round trips of a follower's small calls, for one caller and for 30. */
async function trips({ cluster, followers: [follower] }: Subject): Promise<Figures> {
  await repeat(300, 30, () => put(follower).then(() => get(follower)));
  cluster.shape(LINKS.regions);
  const figures: Figures = {};
  for (const [name, request] of Object.entries({ get, put })) {
    for (const callerCount of [1, 30]) {
      const timesMs = await repeat(9 * callerCount, callerCount, async () => {
        await sleep(Math.random() * roundTripMs);
        return await timeMs(async () => {
          if (!await request(follower)) throw new Error(`A ${name} failed`);
        });
      });
      figures[callerCount === 1 ? name : `busy ${name}`] = median(timesMs) / roundTripMs;
    }
  }
  return figures;
}

/** The rows, by the name that `--rows` takes. */
export const ROWS: Readonly<Record<string, (subject: Subject) => Promise<Figures>>> = {
  "puts": (subject) => burst(subject, { mbits: 5, count: 8, callerCount: 1 }),
  "burst": (subject) => burst(subject, { mbits: 10, count: 15, callerCount: 4 }),
  "backlog": (subject) => burst(subject, { mbits: 10, count: 15, callerCount: 15 }),
  "slow-follower": (subject) => catchUp(subject, 1, 3),
  "catch-up": (subject) => catchUp(subject, 200, 100),
  "snapshot": (subject) => catchUp(subject, 200, 100),
  "trips": trips,
};
