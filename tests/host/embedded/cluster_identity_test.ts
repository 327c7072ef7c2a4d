/** Which cluster a member with the option `peers` belongs to, in virtual time. */
import { assert, assertEquals, assertNotEquals, assertStringIncludes } from "@std/assert";
import * as kvorum from "../../../src/entries/embedded.ts";
import { clusterIds, form, read, startAll, test, untilReady, urlsOf } from "./peers_scenario.ts";

const hexOf = ({ member }) => member.status.clusterId.toString(16);

test(
  "a process that has seen a cluster forms another only after a restart",
  async (all, a, b, c, d) => {
    const peers = await form(all, [a, b, c]);
    const id = hexOf(a);
    // A new copy of c finds the cluster. All addresses then lead to empty processes.
    await d.start({ peers, name: "c", peerUrls: [c.url] });
    const refusal = await d.reported("a running member has the same name");
    assert(refusal.startsWith(`The cluster ${id}`) && !refusal.includes("peerUrls"), refusal);
    for (const program of [a, b, c]) program.loseDisk();
    d.url = c.url;
    await startAll([a, b], { peers });
    await d.reported(`has seen the cluster ${id}`);
    await all.sleep(60_000);
    assertEquals(clusterIds(a, b, d), [0n, 0n, 0n]);
    await d.start({ peers, name: "c" });
    await untilReady(all, a, b, d);
  },
);

test("a request from a cluster counts as seeing it", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  await d.start({ peers });
  await untilReady(all, d);
  for (const program of [a, b, c]) program.loseDisk();
  // Only the requests of d arrive: its responses are lost.
  all.relay = (url, _request, response) => url.startsWith(d.url) ? "" : response;
  await a.start({ peers });
  await a.reported(`has seen the cluster ${hexOf(d)}`);
});

test("a process finds its cluster again at an unlisted address", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  await d.start({ peers });
  await untilReady(all, d);
  for (const program of [a, b, c]) program.loseDisk();
  await a.start({ peers });
  await d.reported("https://a.test:443 is empty");
  d.kill();
  await all.sleep(60_000);
  assertStringIncludes(a.reports.at(-1), "https://d.test/kvorum/members is unreachable");
});

test(
  "each founder emits the new cluster, and a member that joins does not",
  async (all, a, b, c, d) => {
    const formed = [];
    const onEvent = ({ type, ...fields }) => type === "clusterFormed" && formed.push(fields);
    const peers = await form(all, [a, b, c], { onEvent });
    await d.start({ peers, onEvent });
    await untilReady(all, d);
    await a.start({ peers, onEvent });
    const expected = [a, b, c].map(({ member: { status: { clusterId, memberId } } }) => {
      return { clusterId, memberId, names: ["a", "b", "c"] };
    });
    assertEquals(new Set(formed), new Set(expected));
  },
);

test("a member with another token at a listed address stays out", async (all, a, b, c, d, e) => {
  await form(all, [a, b, c], { clusterToken: "production" });
  const before = await kvorum.memberList(all.connect(a));
  c.loseDisk();
  const staging = { peers: urlsOf(c, d, e), clusterToken: "staging" };
  await c.start(staging);
  await all.sleep(10_000);
  await startAll([d, e], staging);
  await all.untilVoters(c, d, e);
  assertEquals([await read(all, a), await read(all, c)], ["v", "missing"]);
  assertEquals(await kvorum.memberList(all.connect(a)), before);
});

test(
  "a cluster runs with differing tokens, and reports a wrong one to a newcomer",
  async (all, a, b, c, d) => {
    const peers = await form(all, [a, b, c]);
    for (const program of [a, b, c]) program.url = `https://new.${program.name}.test`;
    for (const it of [a, b, c]) await it.start({ peers: urlsOf(a, b, c), clusterToken: it.name });
    await all.untilUrls(a, b, c);
    await d.start({ peers: [...peers, a.url] });
    await d.reported("https://new.a.test:443 has another clusterToken");
    await d.start({ peers: urlsOf(a, b, c), clusterToken: "b" });
    await untilReady(all, d);
  },
);

test("the default tokens of a server and an embedded member are equal", async (all, a, b, c) => {
  const peers = urlsOf(a, b, c);
  await a.start({ peers });
  await b.start({ peers, clusterToken: "kvorum" });
  await c.start({ peers, clusterToken: "etcd-cluster" });
  await all.untilVoters(a, b, c);
});

test(
  "pinned members heal, and wait for a restore after the loss of all disks",
  async (all, a, b, c) => {
    const peers = await form(all, [a, b, c]);
    const id = hexOf(a);
    c.loseDisk();
    await c.start({ peers, clusterId: a.member.status.clusterId });
    await untilReady(all, c);
    const chunks = await Array.fromAsync(kvorum.snapshot(all.connect(a)));
    for (const program of [a, b, c]) program.loseDisk();
    await startAll([a, b, c], { peers, clusterId: id.toUpperCase() });
    await a.reported(`No peer belongs to the cluster ${id}`);
    await all.sleep(60_000);
    assertEquals(clusterIds(a, b, c), [0n, 0n, 0n]);

    a.loseDisk();
    const backup = Uint8Array.from(chunks.flatMap((chunk) => [...chunk]));
    await kvorum.restoreMember(backup, { storage: a.storage, name: "a", clock: all.clock });
    await a.start({ peers, clusterId: id });
    const [, clusterId] = /set the option clusterId to (\w+)/.exec(a.failure);
    assertNotEquals(clusterId, id);
    await a.start({ peers, clusterId });
    await b.reported(`set the option clusterId to ${clusterId}`);
    assertEquals(clusterIds(b, c), [0n, 0n]);
    await startAll([b, c], { peers, clusterId });
    await all.untilVoters(a, b, c);
    assertEquals(await read(all, c), "v");
  },
);

test("a pinned member refuses the storage of another cluster", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  await a.start({ peers, clusterId: "0xabc" });
  assertStringIncludes(a.failure ?? "", `The storage belongs to the cluster ${hexOf(b)}`);
});
