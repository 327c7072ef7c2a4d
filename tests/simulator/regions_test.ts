import { assertEquals, assertLess } from "@std/assert";
import { WHOLE_FRAME_BYTES_MAX } from "../../src/net/peer/peer_limits.ts";
import { LINKS, megabits } from "../support/link_grid.ts";
import { SEED } from "../support/seed.ts";
import { sized } from "../support/size.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { RECONFIGURATIONS } from "./reconfigurations.ts";
import { DistantCluster } from "./regions/distant_cluster.ts";
import { LOCAL, SHARINGS } from "./regions/grid_network.ts";
import { burst, catchUp, followerTrips, put } from "./regions/scenarios.ts";
import { REGIONS } from "./regions/simulation.ts";

const MEGABYTES = {
  seed: SEED,
  link: LINKS.branchOffice,
  sharing: "in turns",
  valueBytes: 1_000_000,
} as const;

Deno.test("Large puts on a slow link succeed under one leader", async () => {
  for (const sharing of SHARINGS) {
    const load = { valueCount: 2, writerCount: 1, through: "follower" } as const;
    const { failedPuts, lostSessions } = await burst({ ...MEGABYTES, ...load, sharing });
    assertEquals([failedPuts, lostSessions], [0, 0]);
  }
});

Deno.test("A backlog of 12 s delays no read and ends no session", async () => {
  const load = { valueCount: 8, writerCount: 8, through: "leader" } as const;
  const { slowestReadMs, lostSessions } = await burst({ ...MEGABYTES, ...load });
  assertLess(slowestReadMs, 360);
  assertEquals(lostSessions, 0);
});

Deno.test("A leader stays while large frames fill a tunnel in both directions", async () => {
  // With this seed, both ends check for silence at almost the same time.
  const tunnel = { seed: 783527643, link: LINKS.phone, sharing: "one queue" } as const;
  const load = { valueCount: 6, writerCount: 6, through: "all" } as const;
  // The run fails if the leader is deposed. No put can cross this link before its timeout.
  assertEquals((await burst({ ...MEGABYTES, ...tunnel, ...load })).failedPuts, 6);
});

Deno.test("A leader stays when both followers start an upload between two of its parts", async () => {
  for (const electionTimeoutMs of [1_000, 250]) {
    const timing = { electionTimeoutMs, heartbeatIntervalMs: electionTimeoutMs / 10 };
    const partMs = 0.65 * electionTimeoutMs;
    const link = { ...LOCAL, bytesPerSecond: 1_000 * WHOLE_FRAME_BYTES_MAX / partMs };
    const cluster = new DistantCluster(1, "one socket", { timing });
    await cluster.runWithFaults(async () => {
      const { leader, followers, term } = cluster;
      cluster.network.linkOf = () => link;
      const written = put(leader, 250_000);
      await cluster.sleep(1.95 * partMs);
      await Promise.all([written, ...followers.map((node) => put(node, 70_000))]);
      assertEquals(cluster.term, term);
    });
  }
});

Deno.test("A follower at 1 Mbit/s catches up at the speed of its link", async () => {
  const link = { ...LINKS.branchOffice, bytesPerSecond: megabits(1) };
  for (const from of ["log", "snapshot"] as const) {
    assertLess(await catchUp({ ...MEGABYTES, link, valueCount: 3, from }), 1.2 * 24_000);
  }
});

Deno.test("A follower's get takes one round trip, and its put two even under load", async () => {
  assertLess((await followerTrips(SEED, LINKS.regions, 1)).get, 1.05);
  assertLess((await followerTrips(SEED, LINKS.regions, 30)).put, 2.2);
});

Deno.test("Members keep their leader and catch up on every link of the grid", async () => {
  await assertPasses(REGIONS, suiteSeeds(sized(10, 20)));
});

Deno.test("No read is stale while the members change constantly", async () => {
  // In this seed, a delayed frame holds back a heartbeat after the network has healed.
  for (const seed of [571490207, ...suiteSeeds(sized(2, 20))]) await RECONFIGURATIONS.run(seed);
});
