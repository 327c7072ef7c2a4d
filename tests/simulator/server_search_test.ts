/** When clients leave a delayed member and when they stay, in virtual time. */
import { assertEquals, assertLess, assertRejects } from "@std/assert";
import { LOCK, LockRequest } from "../../src/proto/lock.ts";
import { create } from "../../src/proto/codec.ts";
import { AUTH, AuthenticateRequest } from "../../src/proto/auth.ts";
import { Users } from "../../src/client/admin/users.ts";
import { lock, Session } from "../../src/client/mod.ts";
import { encodeUtf8 } from "../../src/base/utf8.ts";
import { ClientPorts } from "./faulty_member/client_ports.ts";
import { FAULTS } from "./faulty_member/rows.ts";
import { DistantCluster } from "./regions/distant_cluster.ts";
import { put } from "./regions/scenarios.ts";

function play(scenario: (cluster: DistantCluster, ports: ClientPorts) => Promise<void>, seed = 1) {
  const cluster = new DistantCluster(seed, "in turns");
  return cluster.runWithFaults(() => scenario(cluster, new ClientPorts(cluster)));
}

Deno.test("An ordinary election makes no client of a follower dial", async () => {
  for (let seed = 1; seed <= 5; seed++) {
    await play(async (cluster, ports) => {
      const clients = cluster.followers.map((node) => ports.connect(node));
      await Promise.all(clients.map((client) => client.watch("k").opened()));
      FAULTS["frozen"](cluster.leader, cluster);
      await Promise.all([...clients.map((client) => client.put("k", "")), cluster.sleep(6_000)]);
      assertEquals(ports.dialCount, clients.length);
    }, seed);
  }
});

Deno.test("Clients stay, and dial rarely, while no member has a quorum", () =>
  play(async (cluster, ports) => {
    await ports.connect(cluster.followers[0]).get("k");
    cluster.network.isCut = () => true;
    await cluster.sleep(60_000);
    cluster.network.isCut = () => false;
    await cluster.sleep(10_000);
    assertEquals(ports.moveCount, 0);
    assertLess(ports.dialCount, 25);
  }));

Deno.test("A client with one member keeps its connection, late events and serializable reads", () =>
  play(async (cluster, ports) => {
    const { leader, followers: [slow] } = cluster;
    const client = ports.connect(slow, [slow]);
    const watch = client.watch(Uint8Array.of(1));
    await watch.opened();
    FAULTS["1 Mbit/s"](slow, cluster);
    const { revision } = await put(leader, 1_000_000);
    await cluster.sleep(5_000);
    assertEquals(await client.get("k", { serializable: true }), null);
    assertEquals((await watch[Symbol.asyncIterator]().next()).value?.revision, revision);
    assertEquals(ports.dialCount, 1);
  }));

for (const via of ["a WebSocket", "fetch"]) {
  Deno.test(`A quiet watch over ${via} moves although the others have compacted meanwhile`, () =>
    play(async (cluster) => {
      const ports = new ClientPorts(cluster, via === "fetch");
      const { leader, followers: [own] } = cluster;
      const client = ports.connect(own);
      const writer = ports.connect(leader, [leader]);
      const watch = client.watch("quiet");
      await watch.opened();
      for (let i = 0; i < 5; i++) await writer.put("other", "");
      const { revision } = await writer.put("other", "");
      await cluster.sleep(1_000);
      FAULTS["hung disk"](own, cluster);
      await writer.compact(revision);
      const event = await writer.put("quiet", "");
      assertEquals((await watch[Symbol.asyncIterator]().next()).value?.revision, event.revision);
    }));
}

Deno.test("A client does not abandon a call that it cannot retry", () =>
  play(async (cluster, ports) => {
    const { leader, followers: [slow] } = cluster;
    const client = ports.connect(slow);
    const { id: lease } = await client.leases.grant(60);
    FAULTS["1 Mbit/s"](slow, cluster);
    await put(leader, 600_000);
    const request = create(LockRequest, { name: encodeUtf8("name"), lease });
    await client.call(LOCK.Lock, () => request, () => {});
    assertEquals(ports.moveCount, 0);
  }));

Deno.test("A client acts on an error after the deadline, if its member reports no delay", () =>
  play(async (cluster, ports) => {
    for (const { member } of cluster.nodes) Object.defineProperty(member, "delay", {});
    const client = ports.connect(cluster.followers[0]);
    await client.get("k");
    FAULTS["cut from all"](cluster.followers[0], cluster);
    await Promise.allSettled([client.get("k", { deadlineMs: 2_000 })]);
    await cluster.sleep(7_000);
    assertEquals(await client.get("k", { deadlineMs: 100 }), null);
  }));

Deno.test("A client does not move to a member of another cluster", () =>
  play(async (cluster, ports) => {
    const { leader, followers: [own] } = cluster;
    const client = ports.connect(own, [own, leader]);
    await client.get("k");
    Object.assign(leader.member!, { clusterId: 7n });
    FAULTS["cut from all"](own, cluster);
    await cluster.sleep(8_000);
    assertEquals(client.status.connectionCount, 1);
  }));

Deno.test("A client that prefers the leader stays away from one with a hung disk", () =>
  play(async (cluster, ports) => {
    const client = ports.connect(cluster.leader, cluster.nodes, { prefer: "leader" });
    await lock(client, "name", { ttlSeconds: 4 }, async ({ signal }) => {
      FAULTS["hung disk"](cluster.leader, cluster);
      await client.put("k", "");
      await cluster.sleep(3_000);
      assertEquals([ports.moveCount, signal.aborted], [1, false]);
    });
  }));

Deno.test("A client leaves a read replica whose only member is faulty", async () => {
  for (const fault of ["killed", "frozen", "cut from all", "hung disk"]) {
    await play(async (cluster, ports) => {
      const client = await ports.connectToReplicas(cluster.followers);
      await client.get("k");
      FAULTS[fault](cluster.followers[client.status.address === "endpoint 1" ? 0 : 1], cluster);
      assertLess(await cluster.time(client.put("k", "")), 4_000, fault);
    });
  }
});

Deno.test("A quiet watch leaves a read replica although the cluster has compacted meanwhile", () =>
  play(async (cluster, ports) => {
    const { leader, followers: [upstream] } = cluster;
    const client = await ports.connectToReplicaOr(upstream, leader);
    const writer = ports.connect(leader, [leader]);
    // The replica forwards a watch until it knows the client's rights.
    await client.get("quiet");
    const watch = client.watch("quiet");
    await watch.opened();
    for (let i = 0; i < 5; i++) await writer.put("other", "");
    const { revision } = await writer.put("other", "");
    await cluster.sleep(1_000);
    FAULTS["cut from all"](upstream, cluster);
    await writer.compact(revision);
    const event = await writer.put("quiet", "");
    assertEquals((await watch[Symbol.asyncIterator]().next()).value?.revision, event.revision);
  }));

/** Cuts the first follower from its peers, for just longer than its clients bear. */
async function cutBriefly(cluster: DistantCluster) {
  FAULTS["cut from all"](cluster.followers[0], cluster);
  await cluster.sleep(3_500);
  cluster.network.isCut = () => false;
}

function tokenOf(client, name: string) {
  const request = create(AuthenticateRequest, { name, password: "password" });
  return client.call(AUTH.Authenticate, () => request, (it) => it.token);
}

/** Makes the other members refuse a token, as they would once it has expired. */
function refuseToken(ports: ClientPorts, nodes, refused: string) {
  for (const node of nodes) {
    const { logins } = ports.servicesOf(node);
    const callerOf = logins.callerOf.bind(logins);
    logins.callerOf = (it) => callerOf(it.token === refused ? { ...it, token: "expired" } : it);
  }
}

function tokenLogin(token) {
  return { user: "", password: "", token };
}

Deno.test("A client moves with its accepted token, and does not call its token function", () =>
  play(async (cluster, ports) => {
    await ports.requireLogins();
    const valid = await tokenOf(ports.connect(cluster.leader), "root");
    let callCount = 0;
    const token = () => callCount++ === 0 ? valid : new Promise<string>(() => {});
    const client = ports.connect(cluster.followers[0], cluster.nodes, tokenLogin(token));
    await lock(client, "name", async ({ signal }) => {
      FAULTS["cut from all"](cluster.followers[0], cluster);
      assertLess(await cluster.time(client.put("k", "")), 3_000);
      await cluster.sleep(12_000);
      assertEquals([ports.moveCount, callCount, signal.aborted], [1, 1, false]);
    });
  }));

Deno.test("A client whose token is refused moves only with a new one that is accepted", async () => {
  for (const later of ["works", "hangs", "fails", "is wrong"]) {
    await play(async (cluster, ports) => {
      await ports.requireLogins();
      const { leader, followers: [own, other] } = cluster;
      const first = await tokenOf(ports.connect(leader), "root");
      await cluster.sleep(1_000);
      const second = await tokenOf(ports.connect(leader), "root");
      let callCount = 0;
      const token = () => {
        if (callCount++ === 0) return first;
        if (later === "works") return second;
        if (later === "fails") throw new Error("no token");
        return later === "hangs" ? new Promise<string>(() => {}) : "wrong";
      };
      const client = ports.connect(own, cluster.nodes, tokenLogin(token));
      await client.get("k");
      refuseToken(ports, [leader, other], first);
      ports.dialCount = 0;
      await cutBriefly(cluster);
      await client.put("k", "", { deadlineMs: 1_000 });
      assertEquals(ports.moveCount, later === "works" ? 1 : 0, later);
      if (later === "works") assertEquals([callCount, ports.dialCount], [2, 1]);
    });
  }
});

Deno.test("A move does not bring back the user that a renewed login has replaced", () =>
  play(async (cluster, ports) => {
    await ports.requireLogins();
    const admin = ports.connect(cluster.leader);
    await new Users(admin).add("guest", "password");
    const [root, guest] = [await tokenOf(admin, "root"), await tokenOf(admin, "guest")];
    const client = ports.connect(cluster.followers[0], cluster.nodes, tokenLogin(() => root));
    await client.get("k");
    FAULTS["cut from all"](cluster.followers[0], cluster);
    ports.dialCount = 0;
    await cluster.until(() => ports.dialCount === 1);
    // The search has logged in as root by now, and waits for its proof.
    await cluster.sleep(300);
    await client.transport.renewLogin(guest);
    await cluster.until(() => ports.moveCount === 1);
    await assertRejects(() => client.get("k"), Error, "permission denied");
  }));

Deno.test("A token login that hangs at a delayed server goes on at another", () =>
  play(async (cluster, ports) => {
    await ports.requireLogins();
    const [own] = cluster.followers;
    const valid = await tokenOf(ports.connect(cluster.leader), "root");
    FAULTS["cut from all"](own, cluster);
    // As at a read replica, which forwards every login.
    ports.servicesOf(own).logins.callerOf = () => new Promise(() => {});
    let callCount = 0;
    const client = ports.connect(own, cluster.nodes, tokenLogin(() => (callCount++, valid)));
    assertLess(await cluster.time(client.put("k", "")), 4_000);
    assertEquals(callCount, 1);
  }));

Deno.test("A client does not restart a slow upload for a short delay of its member", () =>
  play(async (cluster, ports) => {
    ports.bytesPerSecond = 100_000;
    const written = ports.connect(cluster.followers[0]).put("k", new Uint8Array(650_000));
    await cluster.sleep(1_500);
    await Promise.all([written, cutBriefly(cluster)]);
    assertEquals(ports.moveCount, 0);
  }));

Deno.test("A client with a short lease finishes a download that makes every member seem silent", async () => {
  for (const ttlSeconds of [4, 7]) {
    await play(async (cluster, ports) => {
      const client = ports.connect(cluster.leader);
      await ports.connect(cluster.leader).put("k", new Uint8Array(70_000));
      ports.bytesPerSecond = 12_500;
      await Session.open(client, { ttlSeconds });
      assertEquals((await client.get("k"))?.value.length, 70_000);
      assertLess(ports.moveCount, ttlSeconds === 4 ? 2 : 1);
    });
  }
});

Deno.test("A new client leaves a member that cannot complete its login", () =>
  play(async (cluster, ports) => {
    await ports.requireLogins();
    FAULTS["cut from all"](cluster.followers[0], cluster);
    const client = ports.connect(cluster.followers[0]);
    assertLess(await cluster.time(client.put("k", "")), 4_000);
    await cluster.sleep(20_000);
    assertEquals(client.status.connectionCount, 1);
  }));

Deno.test("A client waits for a slow handshake of its only other member", () =>
  play(async (cluster, ports) => {
    const [own, other] = cluster.followers;
    const client = ports.connect(own, [own, other]);
    await client.get("k");
    FAULTS["cut from all"](own, cluster);
    Object.defineProperties(other.member, {
      isReady: { value: false },
      ready: { get: () => cluster.sleep(2_000).then(() => true) },
    });
    await cluster.sleep(6_000);
    assertEquals([ports.dialCount, ports.moveCount], [2, 1]);
  }));

Deno.test("A client keeps a slow handshake while it dials the next member", () =>
  play(async (cluster, ports) => {
    const { leader, followers: [own, other] } = cluster;
    const client = ports.connect(own);
    await client.get("k");
    FAULTS["cut from all"](own, cluster);
    for (const { member } of [leader, other]) {
      Object.defineProperties(member, {
        isReady: { value: false },
        ready: { get: () => cluster.sleep(3_500).then(() => true) },
      });
    }
    await cluster.sleep(7_000);
    assertEquals([ports.dialCount, ports.moveCount], [3, 1]);
  }));

Deno.test("A client with one URL leaves a cut-off read replica behind it", () =>
  play(async (cluster, ports) => {
    const client = await ports.connectToReplicasAtOneUrl(cluster.followers);
    await client.get("k");
    FAULTS["cut from all"](cluster.followers[0], cluster);
    assertLess(await cluster.time(client.put("k", "")), 4_000);
  }));

Deno.test("Idle clients never redial a sole server, and watching ones ever more rarely", async () => {
  for (const isWatching of [false, true]) {
    await play(async (cluster, ports) => {
      const [upstream] = cluster.followers;
      const client = await ports.connectToReplicasAtOneUrl([upstream]);
      await client.get("k");
      const watch = isWatching ? client.watch("k") : null;
      await watch?.opened();
      // Only a watch that is being read opens its stream again after a refusal.
      const reading = watch?.[Symbol.asyncIterator]().next();
      FAULTS["cut from all"](upstream, cluster);
      const dialCounts = [];
      for (const durationMs of [30_000, 200_000]) {
        ports.dialCount = 0;
        await cluster.sleep(durationMs);
        dialCounts.push(ports.dialCount);
      }
      const limits = isWatching ? [8, 4] : [0, 0];
      assertEquals(dialCounts.map((count, i) => Math.max(count, limits[i])), limits);
      assertEquals(dialCounts.map((count) => count > 0), [isWatching, isWatching]);
      assertEquals(client.status.connectionCount, 1);
      await watch?.close();
      await reading;
    });
  }
});

Deno.test("A client does not redial a sole server that reports no delay", () =>
  play(async (cluster, ports) => {
    const [own] = cluster.followers;
    Object.defineProperty(own.member, "delay", {});
    ports.balancesTo = () => true;
    const client = ports.connect(own, [own]);
    await Session.open(client, { ttlSeconds: 4 });
    FAULTS["cut from all"](own, cluster);
    await Promise.allSettled([client.get("k", { deadlineMs: 2_000 }), cluster.sleep(20_000)]);
    assertEquals(ports.dialCount, 1);
  }));

Deno.test("A client with a short lease does not repeat a slow download at its sole server", () =>
  play(async (cluster, ports) => {
    ports.balancesTo = () => true;
    const client = ports.connect(cluster.leader, [cluster.leader]);
    await client.put("k", new Uint8Array(70_000));
    ports.bytesPerSecond = 12_500;
    await Session.open(client, { ttlSeconds: 4 });
    assertEquals((await client.get("k"))?.value.length, 70_000);
    assertEquals(client.status.connectionCount, 1);
  }));
