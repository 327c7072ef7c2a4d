/** How a client that was given one URL searches for a better member, in virtual time. */
import { assertEquals, assertGreater, assertLess, assertLessOrEqual } from "@std/assert";
import { lock, Session, syncEndpoints } from "../../src/client/mod.ts";
import { ClientPorts } from "./faulty_member/client_ports.ts";
import { FAULTS } from "./faulty_member/rows.ts";
import { DistantCluster } from "./regions/distant_cluster.ts";

/**
 * Runs a scenario whose client starts on a follower, through the URL "given". `routes` maps each
 * host to its member, and `dials` counts the later dials of each host.
 */
function play(scenario, seed = 1) {
  const cluster = new DistantCluster(seed, "in turns");
  return cluster.runWithFaults(async () => {
    const [own, other] = cluster.followers;
    const routes = { given: own };
    const dials = { given: 0, learned: 0 };
    const client = new ClientPorts(cluster).connectThrough("http://given", (host) => {
      dials[host]++;
      return routes[host];
    });
    await client.get("k");
    dials.given = 0;
    async function learn(node) {
      routes.learned = node;
      const { members } = own.member.machine;
      const list = members.list();
      members.list = () => list.map((member) => ({ ...member, clientUrls: ["http://learned"] }));
      const stop = new AbortController();
      syncEndpoints(client, { signal: stop.signal });
      await cluster.sleep(1_000);
      stop.abort();
      delete members.list;
      assertGreater(dials.learned, 0);
    }
    await scenario({ cluster, client, own, other, routes, dials, learn });
  });
}

Deno.test("A client redials its load balancer although it has learned its member's URL", () =>
  play(async ({ cluster, client, own, other, routes, learn }) => {
    await learn(own);
    await lock(client, "name", async ({ signal }) => {
      FAULTS["cut from all"](own, cluster);
      routes.given = other;
      assertLess(await cluster.time(client.put("k", "")), 4_000);
      await cluster.sleep(12_000);
      assertEquals(signal.aborted, false);
    });
  }));

Deno.test("A redial of a frozen member does not delay the move to a learned URL", () =>
  play(async ({ cluster, client, own, other, learn }) => {
    await learn(other);
    await lock(client, "name", { ttlSeconds: 4 }, async () => {
      FAULTS["frozen"](own, cluster);
      assertLess(await cluster.time(client.put("k", "")), 2_500);
    });
  }));

Deno.test("A learned URL causes no redials by an idle client, and no more by a lease's holder", async () => {
  for (const hasLease of [false, true]) {
    await play(async ({ cluster, client, own, dials, learn }) => {
      await learn(own);
      if (hasLease) await Session.open(client, { ttlSeconds: 600 });
      FAULTS["cut from all"](own, cluster);
      await cluster.sleep(60_000);
      assertLessOrEqual(dials.given, hasLease ? 9 : 0);
    });
  }
});

Deno.test("A waiting call ends the long pause between the redials of a sole URL", async () => {
  for (const startsInPause of [false, true]) {
    await play(async ({ cluster, client, own, other, routes }) => {
      await Session.open(client, { ttlSeconds: 600 });
      FAULTS["cut from all"](own, cluster);
      const put = () => client.put("k", "", { deadlineMs: 200_000 });
      const early = startsInPause ? null : put();
      await cluster.sleep(70_000);
      routes.given = other;
      assertLess(await cluster.time(early ?? put()), 5_000);
    });
  }
});

Deno.test("A waiting call adds one redial in 4 s, and does not lengthen later pauses", () =>
  play(async ({ cluster, client, own, other, routes, dials }) => {
    await Session.open(client, { ttlSeconds: 600 });
    FAULTS["cut from all"](own, cluster);
    await Promise.allSettled([client.put("k", "", { deadlineMs: 40_000 })]);
    assertLessOrEqual(dials.given, 8 + 40 / 4);
    routes.given = other;
    await cluster.sleep(66_000);
    assertEquals(client.status.connectionCount, 2);
  }));

Deno.test("A client whose sole URL has led to another member keeps its pauses short", () =>
  play(async ({ cluster, client, other, routes, dials }) => {
    await Session.open(client, { ttlSeconds: 600 });
    routes.given = other;
    cluster.network.isCut = () => true;
    await cluster.sleep(70_000);
    dials.given = 0;
    await cluster.sleep(40_000);
    // Each attempt takes 1.5 s, and each pause at most 8 s.
    assertGreater(dials.given, 3);
  }));

Deno.test("A client that was given several URLs does not redial the one in use", () =>
  play(async ({ cluster, own }) => {
    const dialled: string[] = [];
    const client = new ClientPorts(cluster).connectThrough(["http://a", "http://b"], (host) => {
      dialled.push(host);
      return own;
    });
    await Session.open(client, { ttlSeconds: 600 });
    const inUse = dialled.pop();
    FAULTS["cut from all"](own, cluster);
    await cluster.sleep(20_000);
    assertEquals([...new Set(dialled)], [inUse === "a" ? "b" : "a"]);
  }));
