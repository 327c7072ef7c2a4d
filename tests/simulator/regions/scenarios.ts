/** What distant members go through. Each scenario returns its figures, in virtual time. */
import { assertGreaterOrEqual } from "@std/assert";
import { MemberError } from "../../../src/backend/errors.ts";
import { Session } from "../../../src/client/recipes/sessions/session.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import type { SimNode } from "../../../src/testing/simulator/sim_node.ts";
import type { GridLink } from "../../support/link_grid.ts";
import { DistantCluster } from "./distant_cluster.ts";
import { LOCAL, type Sharing } from "./grid_network.ts";

/** The TTL of a lock with default options. */
const TTL_SECONDS = 10;

/** The network of a scenario, and the values that it writes. */
export interface Setting {
  readonly seed: number;
  readonly link: GridLink;
  readonly sharing: Sharing;
  readonly valueBytes: number;
  readonly valueCount: number;
}

/** Writes without an identity and without retries, as an etcd client does. */
export function put({ member }: SimNode, valueBytes: number): Promise<{ revision: number }> {
  const request = create(PutRequest, { key: Uint8Array.of(1), value: new Uint8Array(valueBytes) });
  return member!.propose(CommandKind.Put, encodeToBytes(PutRequest, request));
}

function requireTimeout(error: unknown): void {
  if (!(error instanceof MemberError && error.reason === "timed out")) throw error;
}

/** The link from now on. One that collapses does so within half a second. */
function unfolding({ world, prng }: DistantCluster, link: GridLink): () => GridLink {
  const collapseMs = world.nowMs + prng.between(0, 500);
  const bytesPerSecond = link.collapsedBytesPerSecond ?? link.bytesPerSecond;
  return () => world.nowMs < collapseMs ? link : { ...link, bytesPerSecond };
}

/** Concurrent writers, while every member serves reads and two sessions. */
export function burst(
  setting: Setting & { writerCount: number; through: "leader" | "follower" | "all" },
): Promise<Record<"durationMs" | "failedPuts" | "slowestReadMs" | "lostSessions", number>> {
  const cluster = new DistantCluster(setting.seed, setting.sharing);
  return cluster.run(async () => {
    const { leader, followers, prng } = cluster;
    const all = [leader, ...followers];
    const sessions: Session[] = [];
    for (const node of [...all, ...all]) {
      sessions.push(await Session.open(cluster.connect(node), { ttlSeconds: TTL_SECONDS }));
      await cluster.sleep(prng.between(0, 1_000));
    }
    cluster.network.linkOf = unfolding(cluster, setting.link);
    const figures = { durationMs: 0, failedPuts: 0, slowestReadMs: 0 };
    let acknowledged = 0;
    let leftCount = setting.valueCount;
    const write = async (node: SimNode) => {
      while (leftCount-- > 0) {
        const result = await put(node, setting.valueBytes).catch(requireTimeout);
        if (result === undefined) figures.failedPuts++;
        else acknowledged = Math.max(acknowledged, result.revision);
      }
    };
    const read = async ({ member }: SimNode) => {
      while (figures.durationMs === 0) {
        const revision = acknowledged;
        const check = () => assertGreaterOrEqual(member!.machine.store.revision, revision);
        const tookMs = await cluster.time(member!.linearize().then(check, requireTimeout));
        figures.slowestReadMs = Math.max(figures.slowestReadMs, tookMs);
        await cluster.sleep(100);
      }
    };
    const nodes = { leader: [leader], follower: [followers[0]], all }[setting.through];
    const writers = Array.from({ length: setting.writerCount }, (_, i) => nodes[i % nodes.length]);
    await Promise.all([
      cluster.time(Promise.all(writers.map(write))).then((ms) => figures.durationMs = ms),
      ...all.map(read),
    ]);
    await cluster.sleep(1_000 * TTL_SECONDS);
    return { ...figures, lostSessions: sessions.filter(({ lost }) => lost.aborted).length };
  });
}

/** A follower that missed the values returns over the link. Resolves with its time to catch up. */
export function catchUp(setting: Setting & { from: "log" | "snapshot" }): Promise<number> {
  const timing = setting.from === "log" ? {} : { snapshotEntries: 2, snapshotCatchUpEntries: 0 };
  const cluster = new DistantCluster(setting.seed, setting.sharing, { timing });
  return cluster.run(async () => {
    const { leader, followers: [late] } = cluster;
    late.crash("process");
    const values = Array.from({ length: setting.valueCount }, () => setting.valueBytes);
    await Promise.all(values.map((valueBytes) => put(leader, valueBytes)));
    await cluster.sleep(2_000);
    const link = unfolding(cluster, setting.link);
    cluster.network.linkOf = (...ends) => ends.includes(late.id) ? link() : LOCAL;
    late.start();
    return await cluster.time(cluster.until(() => cluster.hasCaughtUp(late)));
  });
}

/** The median round trips of a follower's small calls. */
export function followerTrips(
  seed: number,
  link: GridLink,
  callerCount: number,
): Promise<{ get: number; put: number }> {
  const cluster = new DistantCluster(seed, "in turns");
  const medianOf = async (call: () => Promise<unknown>) => {
    const timesMs: number[] = [];
    await Promise.all(Array.from({ length: callerCount }, async () => {
      for (let i = 0; i < 9; i++) {
        await cluster.sleep(cluster.prng.next() * link.roundTripMs);
        timesMs.push(await cluster.time(call()));
      }
    }));
    return timesMs.sort((a, b) => a - b)[timesMs.length >> 1] / link.roundTripMs;
  };
  return cluster.run(async () => {
    const [follower] = cluster.followers;
    cluster.network.linkOf = () => link;
    return {
      get: await medianOf(() => follower.member!.linearize()),
      put: await medianOf(() => put(follower, 10)),
    };
  });
}
