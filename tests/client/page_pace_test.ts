import { assert, assertEquals } from "@std/assert";
import { deleteAll, Live, op } from "../../src/client/mod.ts";
import { RangePages } from "../../src/client/kv/range_pages.ts";
import { rangeRequest } from "../../src/client/kv/operation.ts";
import { ReadReplica } from "../../src/host/read_replica/mod.ts";
import { KV } from "../../src/proto/kv.ts";
import { fill, TRICKLE } from "../simulator/endurance/client_links.ts";
import { Rig } from "../simulator/endurance/rig.ts";
import { LINKS } from "../support/link_grid.ts";

const DATA = { prefix: "data/" };

async function setUp(count, valueBytes) {
  const rig = new Rig(1);
  await rig.start();
  const run = (promise) => rig.finish("a step", 60_000, promise);
  await run(fill(rig.connect(), count, valueBytes));
  return { rig, run, [Symbol.asyncDispose]: () => rig.close() };
}

/** Returns an array that gets the number of keys in each of a client's later pages. */
function recordPages({ transport }) {
  const call = transport.call.bind(transport);
  const counts = [];
  transport.call = async (method, ...rest) => {
    const result = await call(method, ...rest);
    if (method === KV.Range) counts.push(result.kvs.length);
    return result;
  };
  return counts;
}

/** Reads all entries, and returns the number of keys in each page. */
async function pagesOf(client) {
  const counts = recordPages(client);
  const names = await Array.fromAsync(client.entries(DATA), ({ name }) => name);
  assertEquals(names, [...new Set(names)].sort());
  return counts;
}

Deno.test("A view of 2 MB loads on a phone, and other calls pass between its pages", async () => {
  await using it = await setUp(200, 10_000);
  const client = it.rig.connect(LINKS.phone);
  let size = 0;
  const loading = Live.follow(client, DATA, (keys) => size = keys.size);
  while (size === 0) await it.rig.finish("a get", 2_500, client.get("title"));
  assertEquals((await it.run(loading)).value, 200);
});

Deno.test("Pages start small and grow on a fast link, also from a replica", async () => {
  await using it = await setUp(200, 10_000);
  const pages = await it.run(pagesOf(it.rig.connect(LINKS.regions)));
  assert(pages[0] === 6 && pages.length === 3, `${pages}`);
  const { client } = await it.run(ReadReplica.open(it.rig.routeOver(LINKS.regions)));
  assertEquals((await it.run(pagesOf(client)))[0], 6);
});

Deno.test("The pages of a lease's holder fit half of its TTL on a collapsed link", async () => {
  await using it = await setUp(200, 10_000);
  const client = it.rig.connect(LINKS.collapse);
  await it.run(client.leases.grant(10));
  // The first page is too small to request an echo, so it counts against the second.
  assertEquals(await it.run(pagesOf(client)), [6, 43, 49, 49, 49, 4]);
});

Deno.test("A view's deadlineMs covers a value that outlasts the client's deadline", async () => {
  await using it = await setUp(1, 560_000);
  const client = it.rig.connect(TRICKLE);
  const view = await it.run(Live.follow(client, DATA, ({ size }) => size, { deadlineMs: 30_000 }));
  assertEquals(view.value, 1);
});

Deno.test("deleteAll() removes keys whose names outlast a deadline on a slow link", async () => {
  await using it = await setUp(0, 1);
  const puts = Array.from({ length: 100 }, (_, i) => op.put(`data/${i}`.padEnd(3_000), ""));
  await it.run(it.rig.connect().txn().do(...puts).commit());
  assertEquals(await it.run(deleteAll(it.rig.connect(TRICKLE), DATA)), 100);
});

for (const limit of [0, 450]) {
  Deno.test(`entries() yields its first page at once, and reads a pageSize ahead; limit ${limit}`, async () => {
    await using it = await setUp(500, 1_000);
    const client = it.rig.connect(LINKS.ocean);
    const entries = client.entries(DATA, { limit });
    await it.rig.finish("the first entry", 600, entries.next());
    await it.rig.pass(7_000);
    await it.run(client.compact((await it.run(client.put("other", ""))).revision));
    assertEquals(1 + (await it.run(Array.fromAsync(entries))).length, limit || 500);
  });
}

for (const recovers of [true, false]) {
  Deno.test(`entries() counts a page's deadline from when its loop needs it; recovers: ${recovers}`, async () => {
    await using it = await setUp(200, 1_000);
    const entries = it.rig.connect(LINKS.ocean).entries(DATA);
    await it.run(entries.next());
    for (const { clock } of it.rig.cluster.nodes) clock.pause(recovers ? 11_000 : 19_000);
    await it.rig.pass(7_000);
    const rest = Array.fromAsync(entries).then(({ length }) => length, ({ code }) => code);
    assertEquals(await it.run(rest), recovers ? 199 : "DEADLINE_EXCEEDED");
  });
}

Deno.test("entries() yields no page that it has read ahead once its signal has aborted", async () => {
  await using it = await setUp(200, 1_000);
  const controller = new AbortController();
  const entries = it.rig.connect().entries(DATA, { signal: controller.signal });
  await it.run(entries.next());
  await it.rig.pass(1_000);
  controller.abort("stop");
  assertEquals(await it.run(Array.fromAsync(entries).catch((reason) => reason)), "stop");
});

Deno.test("entries() reads at most 32 MiB ahead", async () => {
  const reader = { clock: { nowMs: () => 0 }, status: { connectedMs: 0 } };
  const pages = new RangePages(rangeRequest(DATA), 1_000, 0, reader);
  const kvs = [{ key: Uint8Array.of(1), value: new Uint8Array(2 ** 20) }];
  let count = 1;
  const send = () => Promise.resolve({ kvs, more: true, revision: 1 });
  while ((await pages.read(send)).next === "at once") count++;
  assertEquals(count, 32);
});

Deno.test("entries() requests no further page once its loop has ended", async () => {
  await using it = await setUp(500, 10_000);
  const client = it.rig.connect(LINKS.ocean);
  const counts = recordPages(client);
  const entries = client.entries(DATA);
  await it.run(entries.next());
  await entries.return(null);
  await it.rig.pass(2_000);
  assertEquals(counts.length, 2);
});

for (const [link, waitMsMax] of [[LINKS.phone, 150], [LINKS.branchOffice, 900]]) {
  Deno.test(`entries() leaves a slow link to the calls of its loop: ${link.name}`, async () => {
    await using it = await setUp(100, 20_000);
    const client = it.rig.connect(link);
    const entries = client.entries(DATA);
    for (let i = 0; i < 30; i++) {
      await it.run(entries.next());
      await it.rig.finish("a put", i === 0 ? waitMsMax : 150, client.put("done", ""));
    }
  });
}
