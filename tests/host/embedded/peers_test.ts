/** The option `peers`, in virtual time. `simulation/peers_simulation.ts` adds faults at random. */
import {
  assert,
  assertEquals,
  assertNotEquals,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import * as kvorum from "../../../src/entries/embedded.ts";
import {
  clusterIds,
  form,
  probe,
  read,
  startAll,
  test,
  untilReady,
  urlsOf,
} from "./peers_scenario.ts";
import { secretOf } from "./simulation/programs.ts";

test("a joined voter that restarts without a quorum runs its checks", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  await d.start({ peers });
  await untilReady(all, d);
  await all.connect(d).put("k", "later");
  await all.sleep(1_000);
  for (const program of [a, b, c]) program.kill();
  await d.start({ peers });
  await all.sleep(1_000);
  const response = await d.member.fetch(new Request(`${d.url}/readyz?verbose`));
  assertStringIncludes(await response.text(), "serializable_read ok");
});

test("a majority waits for the last entry, and names it", async (all, a, b, c) => {
  const peers = urlsOf(a, b, c);
  await startAll([a, b], { peers });
  const early = a.member.connect({ clock: all.clock }).put("k", "v", { deadlineMs: 400_000 });
  await all.sleep(300_000);
  assertEquals([clusterIds(a, b), await probe(a)], [[0n, 0n], [200, 503, 503]]);
  assertStringIncludes(a.reports[0], "https://c.test/kvorum/members is unreachable");
  assert(a.reports[0].startsWith("https://c.test") && !a.reports[0].includes("forceNewCluster"));
  assertEquals(a.reports.length, 5);
  await c.start({ peers: ["wss://c.test/", "https://b.test:443", a.url] });
  await early;
  assertEquals([await read(all, c), await probe(a), c.reports], ["v", [200, 200, 200], []]);
});

test(
  "members form, heal and grow without a report, and emit each change",
  async (all, a, b, c, d) => {
    const changes = [];
    const onEvent = ({ change, name }) => change && changes.push(`${change} ${name}`);
    const peers = await form(all, [a, b, c], { onEvent });
    const { memberId } = a.member.status;
    a.loseDisk();
    for (const program of [a, d]) {
      await program.start({ peers, onEvent });
      await untilReady(all, program);
    }
    assertNotEquals(a.member.status.memberId, memberId);
    assertEquals(changes, ["remove a", "add a", "promote a", "add d", "promote d"]);
    assertEquals([await read(all, a), [a, b, c, d].flatMap(({ reports }) => reports)], ["v", []]);
  },
);

test("a later cluster at the same addresses has another ID", async (all, a, b, c) => {
  await form(all, [a, b, c]);
  const before = clusterIds(a);
  for (const program of [a, b, c]) program.loseDisk();
  await form(all, [a, b, c]);
  assertNotEquals(clusterIds(a), before);
});

test("founders that crash after they have agreed keep their places", async (all, a, b, c) => {
  const peers = urlsOf(a, b, c);
  // The disks of b and c hang once they have stored their keys, so only a stores the cluster.
  await startAll([b, c], { peers });
  await all.sleep(1_000);
  for (const program of [b, c]) program.disk.hangsUntil = new Promise(() => {});
  await a.start({ peers });
  await all.until("a to form the cluster", () => a.member.status.clusterId !== 0n);
  for (const program of [b, c]) program.disk.hangsUntil = null;
  assertEquals(clusterIds(b, c), [0n, 0n]);
  await startAll([b, c], { peers });
  await all.untilVoters(a, b, c);
});

test("a function never forms a cluster, and createCluster() does", async (all, a, b, c) => {
  let discover = () => Promise.reject(new Error("NXDOMAIN"));
  const peers = () => discover();
  await startAll([a, b, c], { peers });
  await b.reported("The function peers failed: NXDOMAIN");
  discover = () => new Promise(() => {});
  await b.reported("must return an array");
  discover = () => Promise.resolve(urlsOf(a, b, c));
  await all.sleep(60_000);
  assertEquals(clusterIds(a, b, c), [0n, 0n, 0n]);
  await b.reported("call createCluster once");
  a.kill();
  const first = { storage: a.storage, name: a.name };
  await assertRejects(
    () => kvorum.createCluster({ ...first, token: "x" }),
    TypeError,
    "Unknown option token",
  );
  await kvorum.createCluster(first);
  await assertRejects(
    () => kvorum.createCluster({ storage: a.storage, name: a.name }),
    kvorum.StorageError,
    "already belongs",
  );
  await a.start({ peers });
  await all.untilVoters(a, b, c);
  await all.untilUrls(a, b, c);
});

test("a learner is not ready", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  all.isLost = (bytes) => new TextDecoder().decode(bytes).includes("members/change");
  await d.start({ peers });
  await d.reported("not a voter yet");
  assertEquals([d.isReady, await probe(d)], [false, [200, 503, 503]]);
  all.isLost = () => false;
  await untilReady(all, d);
});

test(
  "a learner that restarts with an uncommitted promotion is not ready",
  async (all, a, b, c, d) => {
    const peers = await form(all, [a, b, c]);
    const isPromotion = (bytes) => new TextDecoder().decode(bytes).includes("members/change");
    all.isLost = isPromotion;
    await d.start({ peers });
    await d.reported("not a voter yet");
    // Only the leader and the learner get the promotion, and the other two then overwrite it.
    const leader = [a, b, c].find(({ member }) => member.status.role === "leader");
    const others = [a, b, c].filter((it) => it !== leader);
    const { lastIndex } = d.member.status;
    let hasRequested = false;
    all.isLost = (bytes) => {
      if (isPromotion(bytes) && !hasRequested) leader.side = d.side = 1;
      hasRequested ||= isPromotion(bytes);
      return false;
    };
    await all.until("the promotion", () => d.member.status.lastIndex > lastIndex);
    await all.sleep(100);
    leader.kill();
    all.isLost = isPromotion;
    await d.start({ peers });
    d.side = 0;
    await all.connect(...others).put("k", "later");
    await all.sleep(10_000);
    assertEquals([d.isReady, await probe(d)], [false, [200, 503, 503]]);
  },
);

test("a new voter is not ready until its peers count its vote", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  const follower = [a, b, c].find(({ member }) => member.status.role !== "leader");
  const counts = ({ member }) => member.status.configuration.voters.length === 4;
  follower.disk.slownessMs = 400;
  await d.start({ peers });
  await d.member.ready;
  assertEquals([a, b, c].map(counts), [true, true, true]);
});

test("a twin replaces its namesake only once that has stopped", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  await d.start({ peers, name: "c" });
  await d.reported("a running member has the same name");
  assertEquals([await read(all, c), d.isReady], ["v", false]);
  c.kill();
  await untilReady(all, d);
  await c.start({ peers });
  assertStringIncludes(await c.stopped(), "removed");
  assertEquals(c.reports.at(-1), c.failure);
});

test("a copied disk refuses another name", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  d.copyDisk(c.disk.memory);
  await d.start({ peers });
  assertStringIncludes(d.failure ?? "", 'the storage belongs to member "c"');
});

test("a disk image from before the cluster never takes its old ID", async (all, a, b, c) => {
  await c.start({ peers: urlsOf(a, b, c) });
  await all.sleep(1_000);
  const image = c.disk.memory.clone();
  const peers = await form(all, [a, b, c]);
  const ids = new Set([c.member.status.memberId]);
  for (let i = 0; i < 2; i++) {
    c.copyDisk(image);
    await c.start({ peers });
    await untilReady(all, c);
    ids.add(c.member.status.memberId);
  }
  assertEquals(ids.size, 3);
});

test("the cluster heals when all addresses change", async (all, a, b, c) => {
  await form(all, [a, b, c]);
  for (const program of [a, b, c]) program.url = `https://new.${program.name}.test/kv`;
  await startAll([a, b, c], { peers: urlsOf(a, b, c), basePath: "/kv" });
  await all.untilUrls(a, b, c);
  assertEquals(await read(all, a), "v");
});

test("an unlisted survivor keeps emptied members from forming", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  await d.start({ peers });
  await untilReady(all, d);
  for (const program of [a, b, c]) program.loseDisk();
  await a.start({ peers });
  await d.reported("https://a.test:443 is empty");
  d.kill();
  await startAll([b, c], { peers });
  await all.sleep(60_000);
  assertEquals(clusterIds(a, b, c), [0n, 0n, 0n]);
});

test("a list of one grows only when it is extended", async (all, a, b, c) => {
  const peers = await form(all, [a]);
  await b.start({ peers });
  await b.reported("must list a majority");
  await startAll([a, b, c], { peers: urlsOf(a, b, c) });
  await all.untilVoters(a, b, c);
  assertEquals(await read(all, c), "v");
});

for (
  const [mistake, options, report] of [
    [
      "secret",
      { peerSecret: secretOf("c") },
      "https://a.test/kvorum/members has another peerSecret",
    ],
    ["list", { peers: ["https://a.test", "https://c.test"] }, "list at https://a.test:443 differs"],
    ["name", { name: "a" }, "https://a.test:443 and https://c.test:443 have the same name"],
    ["path", { peers: ["https://a.test/x"] }, "a.test/x/kvorum/members responds with status"],
  ]
) {
  test(`a founder's wrong ${mistake} is reported, and can be corrected`, async (all, a, b, c) => {
    const peers = urlsOf(a, b, c);
    await startAll([a, b], { peers });
    await c.start({ peers, ...options });
    await c.reported(report);
    await all.sleep(10_000);
    assertEquals(clusterIds(a, b, c), [0n, 0n, 0n]);
    await c.start({ peers });
    await all.untilVoters(a, b, c);
  });
}

test("wrong peerUrls are reported, and never stored", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  const before = await kvorum.memberList(all.connect(a));
  for (const isEmpty of [false, true]) {
    for (const url of ["https://wrong.test", b.url]) {
      if (isEmpty) c.loseDisk();
      await c.start({ peers, peerUrls: [url] });
      assertStringIncludes(await c.reported("Correct th"), url);
      assertEquals(await kvorum.memberList(all.connect(a)), before);
    }
  }
  await c.start({ peers });
  await untilReady(all, c);
});

test("a response counts only for the request that it was signed for", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  // A caching proxy repeats the first response of d, which it has also failed to deliver.
  let cached = null;
  all.relay = (url, _request, response) => {
    if (!url.startsWith(d.url)) return response;
    const delivered = cached ?? "";
    cached ??= response;
    return delivered;
  };
  await d.start({ peers });
  await all.sleep(20_000);
  assert(cached !== null);
  assertEquals(clusterIds(d), [0n]);
});

test("the header alone authenticates no request", async (all, a, b, c) => {
  let logged;
  all.relay = (_url, request, response) => (logged = request) && response;
  await form(all, [a, b, c]);
  const statusOf = async (body) => {
    const request = new Request(`${a.url}/kvorum/members`, { ...logged, body });
    return (await a.member.fetch(request)).status;
  };
  const bodies = [logged.body, logged.body.replace(/\w+$/, ""), "", "x".repeat(300_000)];
  assertEquals(await Promise.all(bodies.map(statusOf)), [200, 403, 400, 400]);
});

test("storage that a member list has only prepared starts nothing", async (_all, a, b, c) => {
  await a.start({ members: [a, b, c].map(({ name }) => ({ name })) });
  await a.start({ peers: urlsOf(a, b, c) });
  assertStringIncludes(a.failure ?? "", "holds no data: delete it");
});

test("a restored member starts only when the others are empty", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  const chunks = await Array.fromAsync(kvorum.snapshot(all.connect(a)));
  const backup = Uint8Array.from(chunks.flatMap((chunk) => [...chunk]));
  for (const program of [a, b]) {
    program.loseDisk();
    await kvorum.restoreMember(backup, {
      storage: program.storage,
      name: program.name,
      clock: all.clock,
    });
    await program.start({ peers });
    assertEquals(await read(all, program), "unavailable");
    await program.reported("https://c.test:443 holds another cluster");
  }
  for (const program of [c, b]) {
    program.loseDisk();
    assertEquals(await read(all, a), "unavailable");
    await program.start({ peers });
  }
  await all.untilVoters(a, b, c);
  assertEquals(await read(all, c), "v");
});

test("close() ends the wait, and releases the storage and all timers", async (all, a, b, c) => {
  await a.start({ peers: urlsOf(a, b, c) });
  await all.sleep(1_000);
  await a.member.close();
  assertEquals([await a.member.ready, await a.member.closed, a.reports], [false, undefined, []]);
  assertEquals(
    [await kvorum.readLastEntry({ storage: a.storage }), a.clock.timerCount],
    [{
      term: 0,
      index: 0,
    }, 0],
  );
});

test("invalid options are rejected", async (_all, a, b) => {
  for (
    const [options, message] of [
      [{ peers: [] }, "the list is empty"],
      [{ peers: a.url }, "option peers: must be an array"],
      [{ peers: ["a.test:80"] }, "option peers: must be an array"],
      [{ peerSecret: undefined }, "requires a peerSecret"],
      [{ peerUrls: [] }, "requires peerUrls"],
      [{ name: undefined }, "requires a name"],
      [{ members: [{ name: a.name }, { name: b.name }] }, "not both"],
      ...["", "0", "12345678901234567890", 0n, -1n, 7, null].map((clusterId) => {
        return [{ clusterId }, "Invalid option clusterId"];
      }),
      [{ clusterId: 7n, peers: undefined }, "clusterId requires the option peers"],
      [{ rootPassword: "" }, "Invalid option rootPassword"],
    ]
  ) {
    await a.start({ peers: [a.url], ...options });
    assertStringIncludes(a.failure ?? "", message);
  }
});

test("a twin does not replace a member that is still starting", async (all, a, b, c, d) => {
  // The disk of c hangs once it has stored its key, so c is admitted but never connects.
  await c.start({ peers: urlsOf(a, b) });
  await all.sleep(1_000);
  c.disk.hangsUntil = new Promise(() => {});
  const peers = await form(all, [a, b]);
  await all.sleep(10_000);
  await d.start({ peers, name: "c" });
  await d.reported("a running member has the same name");
  c.kill();
  await untilReady(all, d);
});

test("a voter with a hung disk is named, and a majority is enough", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  const follower = [a, b, c].find(({ member }) => member.status.role !== "leader");
  follower.disk.hangsUntil = new Promise(() => {});
  await d.start({ peers });
  await untilReady(all, d);
  await d.reported(`Member "${follower.name}" has not applied this member's promotion`);
});

test("a refused newcomer leaves its URL with the previous owner", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  const before = await kvorum.memberList(all.connect(a));
  c.kill();
  d.url = c.url;
  await all.sleep(5_000);
  await d.start({ peers });
  await d.reported("Start every member");
  assertEquals(await kvorum.memberList(all.connect(a)), before);
});

test("an admitted newcomer takes the URL of an absent member", async (all, a, b, c, d, e) => {
  const peers = await form(all, [a, b, c, d]);
  d.kill();
  e.url = d.url;
  await e.start({ peers });
  await untilReady(all, e);
  const members = await kvorum.memberList(all.connect(a));
  const urlsFor = (name) => members.find((it) => it.name === name).peerUrls;
  assertEquals([urlsFor("d"), urlsFor("e")], [[], ["https://d.test:443"]]);
});

test("a list with spaces is reported", async (_all, a, b) => {
  await a.start({ peers: [`${a.url}/ ${b.url}/`] });
  assertStringIncludes(a.reports[0], "contains a space, and counts as one URL");
});

test("a token may be a number, or end with a carriage return", async (all, a, b, c) => {
  const peers = [a.url, b.url, c.url];
  for (const [machine, clusterToken] of [[a, 7], [b, "7"], [c, "7\r"]]) {
    await machine.start({ peers, clusterToken });
  }
  for (const machine of [a, b, c]) await untilReady(all, machine);
  assertEquals((await kvorum.memberList(all.connect(a))).length, 3);
});
