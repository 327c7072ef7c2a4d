import { assert } from "@std/assert";
import { SeededPrng } from "../../src/base/prng.ts";
import type { CuttableDisk } from "../e2e/cuttable_disk.ts";
import { LocalCluster, type ServerProcess } from "../support/local_cluster.ts";
import { sleep } from "../support/sleep.ts";

/** The result of {@linkcode torture}. */
export interface TortureResult {
  readonly rounds: number;
  /** The number of acknowledged writes: at least one per round. */
  readonly acknowledged: number;
  /** Keys whose acknowledged write was missing after a restart. */
  readonly lost: readonly string[];
}

/** Concurrent writers, so that a kill can interrupt a batch of several requests. */
const WRITERS = 16;
/** The kill comes at a random moment up to this long after the first acknowledgement of a round. */
const KILL_WITHIN_MS = 250;

interface RangeResponse {
  readonly kvs?: readonly { key: string; value: string }[];
}

/**
 * Kills a member under write load `rounds` times, and checks after each restart that it has every
 * acknowledged write. Low snapshot thresholds let the kills interrupt snapshots and log compaction
 * too.
 *
 * @param disk If given, the data is on this disk and each kill also cuts its power.
 */
export async function torture(
  storage: string,
  rounds: number,
  seed: number,
  onRound: (round: number, acknowledged: number) => void = () => {},
  disk: CuttableDisk | null = null,
): Promise<TortureResult> {
  const prng = new SeededPrng(seed);
  await using cluster = new LocalCluster(1, [
    `--storage=${storage}`,
    "--snapshot-count=200",
    "--snapshot-catchup-entries=50",
    "--heartbeat-interval=20",
    "--election-timeout=100",
    ...(disk === null ? [] : ["--data-dir", `${disk.path}/data`]),
  ]);
  const [member] = cluster.members;
  const expected = new Map<string, string>();
  const unknown = new Map<string, string>();
  const lost: string[] = [];
  let acknowledged = 0;
  await cluster.start();
  for (let round = 0; round < rounds; round++) {
    acknowledged += await writeUntilKilled(member, prng, round, expected, unknown, disk);
    const seen = member.lines.length;
    member.start();
    await member.line("ready to serve", seen);
    await check(member, expected, unknown, lost);
    onRound(round + 1, acknowledged);
  }
  return { rounds, acknowledged, lost };
}

/** Writes until the member is killed, and returns the number of acknowledged writes. */
async function writeUntilKilled(
  member: ServerProcess,
  prng: SeededPrng,
  round: number,
  expected: Map<string, string>,
  unknown: Map<string, string>,
  disk: CuttableDisk | null,
): Promise<number> {
  let alive = true;
  let acknowledged = 0;
  const firstWrite = Promise.withResolvers<void>();
  const write = async (writer: number) => {
    for (let i = 0; alive; i++) {
      const key = btoa(`${writer}/${i % 50}`);
      const value = btoa(`${round}-${i}-${"x".repeat(prng.between(0, 400))}`);
      unknown.set(key, value);
      while (await member.call("/v3/kv/put", { key, value }) === null) if (!alive) return;
      expected.set(key, value);
      unknown.delete(key);
      acknowledged++;
      firstWrite.resolve();
    }
  };
  const writers = Array.from({ length: WRITERS }, (_, writer) => write(writer));
  await firstWrite.promise;
  await sleep(prng.between(0, KILL_WITHIN_MS));
  // No writer runs between this line and the signal, so all of them have a request in flight.
  alive = false;
  if (disk === null) await member.end("SIGKILL");
  else {
    Deno.kill(member.pid, "SIGSTOP");
    await disk.cutPower(() => member.end("SIGKILL"));
  }
  await Promise.all(writers);
  return acknowledged;
}

/** Adds the acknowledged keys that the member has lost to `lost`. */
async function check(
  member: ServerProcess,
  expected: Map<string, string>,
  unknown: Map<string, string>,
  lost: string[],
): Promise<void> {
  const range = { key: btoa("\0"), range_end: btoa("\0") };
  const response = await member.call<RangeResponse>("/v3/kv/range", range);
  assert(response !== null, `${member.name} does not serve a range request after its restart`);
  const found = new Map(response.kvs?.map(({ key, value }) => [key, value]));
  for (const [key, value] of expected) {
    const actual = found.get(key);
    // The kill may have interrupted the last write to a key, so either value is valid.
    if (actual !== value && actual !== unknown.get(key)) lost.push(atob(key));
  }
  for (const [key, value] of unknown) if (found.get(key) === value) expected.set(key, value);
  unknown.clear();
}
