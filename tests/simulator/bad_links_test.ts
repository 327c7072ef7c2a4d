/**
 * Members with a bad link, in virtual time. `faulty_member_test.ts` has what their clients suffer.
 */
import { assertEquals, assertGreater, assertLess } from "@std/assert";
import { LINKS } from "../support/link_grid.ts";
import { endsOf, FAULTS, throttle } from "./faulty_member/rows.ts";
import { type ClusterSettings, DistantCluster } from "./regions/distant_cluster.ts";
import { put } from "./regions/scenarios.ts";

/** A cluster, and the times at which its followers have left a leader for its links. */
function observed(settings: ClusterSettings = {}, seed = 1) {
  const left: { atMs: number; peer: bigint; bytesPerSecond: number }[] = [];
  const cluster: DistantCluster = new DistantCluster(seed, "in turns", {
    ...settings,
    onEvent: (event) =>
      event.type === "slowLeader" && left.push({ ...event, atMs: cluster.world.nowMs }),
  });
  return { cluster, left };
}

/** Starts a write whose outcome does not matter. */
const start = (node, valueBytes: number) => Promise.allSettled([put(node, valueBytes)]);

Deno.test("Idle followers replace a leader whose writes do not arrive, and it stays replaced", async () => {
  for (const fault of ["1 Mbit/s", "drops large packets"]) {
    const { cluster, left } = observed();
    await cluster.runWithFaults(async () => {
      const { leader, followers, term } = cluster;
      FAULTS[fault](leader, cluster);
      start(leader, 1_000_000);
      assertLess(await cluster.time(cluster.until(() => cluster.term > term)), 2_000);
      for (let i = 0; i < 15; i++, await cluster.sleep(2_000)) await put(followers[0], 100_000);
      assertEquals(
        [cluster.term, left.map(({ peer }) => peer)],
        [term + 1, [
          leader.id,
          leader.id,
        ]],
      );
      assertLess(left[0].bytesPerSecond, 250_000);
      assertEquals(followers[0].member!.slowLeaderWithin(60_000)?.name, leader.name);
      assertEquals(followers[0].member!.slowLeaderWithin(10_000), undefined);
    });
  }
});

Deno.test("With lease reads, no follower votes before a slow leader's lease has ended", async () => {
  const { cluster, left } = observed({ readMode: "lease" });
  await cluster.runWithFaults(async () => {
    const { leader, term } = cluster;
    FAULTS["1 Mbit/s"](leader, cluster);
    start(leader, 1_000_000);
    assertLess(await cluster.time(cluster.until(() => cluster.term > term)), 4_000);
    assertGreater(cluster.world.nowMs - left[0].atMs, 900);
  });
});

Deno.test("Followers without lease reads also wait for a slow leader that still has them", async () => {
  let readMode = "lease";
  const { cluster, left } = observed({ readModeOf: () => readMode });
  await cluster.runWithFaults(async () => {
    const { leader, followers, term } = cluster;
    readMode = "readIndex";
    for (const follower of followers) {
      follower.crash("process");
      await cluster.sleep(100);
      follower.start();
      await cluster.sleep(5_000);
    }
    assertEquals(cluster.term, term);
    FAULTS["1 Mbit/s"](leader, cluster);
    start(leader, 1_000_000);
    assertLess(await cluster.time(cluster.until(() => cluster.term > term)), 4_000);
    assertGreater(cluster.world.nowMs - left[0].atMs, 900);
  });
});

Deno.test("Followers wait for the lease of a new leader, although the last one had none", async () => {
  let readMode = "readIndex";
  const { cluster, left } = observed({ readModeOf: () => readMode });
  await cluster.runWithFaults(async () => {
    const { leader: first, followers: [second, third], network } = cluster;
    const handOver = (from, to) => from.clock.run(() => from.member.transferLeadership(to.id));
    readMode = "lease";
    third.crash("process");
    await cluster.sleep(100);
    third.start();
    await cluster.sleep(5_000);
    await Promise.all([put(second, 10), cluster.sleep(1_000)]);
    await handOver(first, second);
    await Promise.all([put(first, 10), cluster.sleep(1_000)]);
    // No round trip to the new leader ends, so the followers do not learn its read mode.
    const mesh = cluster.meshes.get(third.id)!;
    const send = mesh.send.bind(mesh);
    mesh.send = (to, messages) => send(to, messages.filter(({ type }) => type !== "callAnswer"));
    network.drops = (from, _, byteLength) => from === third.id && byteLength > 1_400;
    const moved = Promise.allSettled([handOver(second, third)]);
    await cluster.until(() => third.member!.status().role === "leader");
    start(third, 1_000_000);
    const { term } = third.member!.status();
    await Promise.all([moved, cluster.until(() => cluster.term > term)]);
    assertGreater(cluster.world.nowMs - left[0].atMs, 900);
  });
});

Deno.test("A follower's delay includes the committed entries that it has yet to receive", async () => {
  const { cluster } = observed();
  await cluster.runWithFaults(async () => {
    const { leader, followers: [slow] } = cluster;
    slow.crash("process");
    for (let i = 0; i < 120; i++) await put(leader, 100_000);
    throttle(cluster, 30, (...ends) => ends.includes(slow.id));
    slow.start();
    await cluster.sleep(3_000);
    assertEquals([cluster.hasCaughtUp(slow), slow.member!.delay.currentMs], [false, 2_000]);
  });
});

Deno.test("A follower ignores a request to leave its leader long after its report", async () => {
  const { cluster, left } = observed();
  await cluster.runWithFaults(async () => {
    const { leader, followers, network, network: { linkOf } } = cluster;
    FAULTS["1 Mbit/s"](leader, cluster);
    start(leader, 1_000_000);
    await cluster.until(() => left.length === 2);
    network.linkOf = linkOf;
    await cluster.sleep(10_000);
    const { term } = cluster;
    const call = { type: "call", id: 0, method: "leader/leave", body: Uint8Array.of(term) };
    for (const { id } of followers) cluster.meshes.get(leader.id)!.send(id, [call]);
    await cluster.sleep(5_000);
    assertEquals([cluster.term, left.length], [term, 2]);
  });
});

Deno.test("A pause of the leader is not taken for a bad link", async () => {
  for (let seed = 1; seed <= 6; seed++) {
    const { cluster, left } = observed({}, seed);
    await cluster.runWithFaults(async () => {
      cluster.leader.clock.pause(1_250);
      await Promise.all(cluster.followers.map((node) => put(node, 10)));
      assertEquals(left, []);
    });
  }
});

Deno.test("Idle members send as little after writes as before them", async () => {
  const { cluster } = observed();
  const idleBytes = async () => {
    await cluster.sleep(2_000);
    const before = cluster.network.sentBytes;
    await cluster.sleep(10_000);
    return cluster.network.sentBytes - before;
  };
  await cluster.run(async () => {
    const before = await idleBytes();
    await put(cluster.followers[0], 10_000);
    assertLess(await idleBytes(), 1.05 * before);
    assertLess(before, 12_500, "Heartbeats and keep-alives take 11,914 bytes");
  });
});

Deno.test("A follower resends its writes as soon as their connection is reset", async () => {
  const { cluster } = observed();
  await cluster.run(async () => {
    const [follower] = cluster.followers;
    await cluster.connect(follower).leases.grant(600);
    throttle(cluster, 200);
    const large = [put(follower, 900_000), put(follower, 900_000)];
    await cluster.sleep(10);
    endsOf(follower, cluster, false).forEach((end) => end.reset());
    assertLess(await cluster.time(Promise.all([...large, put(follower, 10)])), 500);
    assertEquals(follower.member!.counts().forwardsResent, 2);
  });
});

Deno.test("A large forward crosses a slow link once", async () => {
  const { cluster } = observed();
  await cluster.run(async () => {
    const [follower] = cluster.followers;
    cluster.network.linkOf = () => LINKS.regions;
    FAULTS["1 Mbit/s"](follower, cluster);
    for (let i = 0; i < 4; i++) await put(follower, 300_000);
    assertEquals(follower.member!.counts().forwardsResent, 0);
  });
});

Deno.test("A member stops sending on a dead connection while a backlog fills its other one", async () => {
  const { cluster } = observed();
  await cluster.runWithFaults(async () => {
    const { leader, followers: [follower] } = cluster;
    throttle(cluster, 0.8, (...ends) => ends.includes(follower.id));
    await Promise.all([1, 2, 3].map(() => put(leader, 1_000_000)));
    const { store } = leader.member!.machine;
    const { revision } = store;
    // Each new connection from the leader dies too.
    cluster.network.drops = () => (FAULTS["accepted dead"](follower, cluster), false);
    FAULTS["accepted dead"](follower, cluster);
    start(follower, 10);
    await cluster.sleep(7_000);
    assertEquals(store.revision, revision + 1);
  });
});

Deno.test("A follower with a bad disk does not help to depose a leader", async () => {
  for (const fault of ["hung disk", "2 s per fsync"]) {
    const { cluster, left } = observed();
    await cluster.runWithFaults(async () => {
      const { leader, followers, term } = cluster;
      FAULTS[fault](followers[0], cluster);
      await put(leader, 10);
      await cluster.sleep(5_000);
      FAULTS["1 Mbit/s"](leader, cluster);
      await put(leader, 400_000);
      assertEquals([left, cluster.term], [[], term]);
    });
  }
});

Deno.test("A follower with a hung disk does not hinder an election", async () => {
  const { cluster } = observed({ memberCount: 5 });
  await cluster.runWithFaults(async () => {
    const { leader, followers: [hung, healthy], term } = cluster;
    FAULTS["hung disk"](hung, cluster);
    await put(leader, 10);
    await cluster.sleep(2_500);
    leader.crash("process");
    assertLess(await cluster.time(put(healthy, 10)), 500);
    assertEquals(cluster.term, term + 1);
  });
});

Deno.test("A follower with a hung disk forgets a leader that has gone silent", async () => {
  const { cluster } = observed();
  await cluster.runWithFaults(async () => {
    const { leader, followers: [hung] } = cluster;
    FAULTS["hung disk"](hung, cluster);
    await put(leader, 10);
    await cluster.sleep(2_500);
    FAULTS["cut from all"](hung, cluster);
    await cluster.sleep(2_100);
    assertEquals(hung.member!.leader, 0n);
  });
});

const leads = ({ id, member }) => member.leader === id;

Deno.test("Followers stop replacing leaders if every leader's links are slow", async () => {
  const { cluster } = observed();
  await cluster.runWithFaults(async () => {
    const { term, nodes } = cluster;
    throttle(
      cluster,
      2,
      (from) => nodes.some((it) => it.id === from && leads(it)),
    );
    for (let i = 0; i < 10; i++) await put(nodes.find(leads)!, 500_000);
    assertEquals(cluster.term, term + 1);
  });
});

Deno.test("A replaced leader that has recovered takes part in the next election", async () => {
  const { cluster } = observed();
  await cluster.runWithFaults(async () => {
    const { leader, followers, network, network: { linkOf } } = cluster;
    FAULTS["1 Mbit/s"](leader, cluster);
    start(leader, 1_000_000);
    await cluster.sleep(100);
    await put(followers[0], 10);
    network.linkOf = linkOf;
    await cluster.sleep(300);
    followers.find(leads)!.crash("process");
    assertLess(await cluster.time(put(leader, 10)), 500);
  });
});

Deno.test("A replaced leader's writes do not wait behind the entries of its term", async () => {
  const { cluster, left } = observed();
  await cluster.runWithFaults(async () => {
    const { leader } = cluster;
    throttle(cluster, 5, (...ends) => ends.includes(leader.id));
    const puts = [1, 2, 3, 4].map(() => put(leader, 1_000_000));
    assertLess(await cluster.time(Promise.all(puts)), 9_500);
    assertEquals(left.length, 2);
  });
});

Deno.test("Followers accept their old leader again if they cannot elect another", async () => {
  const { cluster, left } = observed();
  await cluster.runWithFaults(async () => {
    const { leader, followers, network, network: { linkOf } } = cluster;
    FAULTS["1 Mbit/s"](leader, cluster);
    start(leader, 1_000_000);
    while (left.length < 2) await cluster.sleep(1);
    followers[1].crash("process");
    network.linkOf = linkOf;
    assertLess(await cluster.time(put(followers[0], 10)), 7_000);
  });
});

Deno.test("A large forward that a reset has lost crosses a slow link only once more", async () => {
  const { cluster } = observed();
  await cluster.run(async () => {
    const [follower] = cluster.followers;
    await cluster.sleep(10_000);
    throttle(cluster, 4, (from) => from === follower.id);
    const writing = put(follower, 1_000_000);
    await cluster.sleep(100);
    endsOf(follower, cluster, false).forEach((end) => end.reset());
    await writing;
    assertEquals(follower.member!.counts().forwardsResent, 1);
  });
});
