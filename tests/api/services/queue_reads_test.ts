import { assertEquals } from "@std/assert";
import { defragment } from "../../../src/client/admin/maintenance.ts";
import { rangeRequest } from "../../../src/client/kv/operation.ts";
import { toRangeResult } from "../../../src/client/kv/results.ts";
import { isQueueEntry } from "../../../src/client/recipes/locks/queue_reads.ts";
import { KV } from "../../../src/proto/kv.ts";
import { Deployment } from "../../backend/serverless/deployment.ts";
import { SEED } from "../../support/seed.ts";
import { sized } from "../../support/size.ts";

function readQueue(client, range, options) {
  const request = { ...rangeRequest(range, { sortBy: "create", ...options }), queue: {} };
  return client.call(KV.Range, () => request, toRangeResult);
}

const brief = (
  { kvs, more, count },
) => [kvs.map((kv) => [kv.name, kv.createRevision]), more, count];

Deno.test("the index and the scan of a queue return its entries after any writes and reloads", () =>
  new Deployment(SEED).run(async (it) => {
    const { prng } = it.world;
    const pick = (items) => items[prng.between(0, items.length)];
    let { client } = (await it.open()).store;
    const leases = [];
    while (leases.length < 6) leases.push((await client.leases.grant(600)).id);
    for (let step = 1; step <= sized(150, 400); step++) {
      const id = pick(leases);
      const name = pick([id.toString(16), `${id}`, `${10n ** 19n + id}`, "data"]);
      const key = name.length === 20
        ? pick(["l/read/", "l/write/"]) + name
        : pick(["l/", "l/", "l/m/"]) + name;
      if (prng.chance(0.8)) await client.put(key, "", { lease: pick([id, id, pick(leases), 0n]) });
      else if (prng.chance(0.75)) await client.delete(key);
      else {
        await client.leases.revoke(id);
        leases[leases.indexOf(id)] = (await client.leases.grant(600)).id;
      }
      if (step % 100 === 0) {
        await defragment(client);
        client = (await it.open()).store.client;
      }
      if (prng.chance(0.5)) continue;

      const range = { prefix: "l/" };
      const bound = pick(["minCreateRevision", "maxCreateRevision"]);
      const options = {
        sortBy: "create",
        descending: prng.chance(0.5),
        [bound]: prng.between(0, step),
      };
      const limit = prng.between(1, 8);
      const { kvs, count, revision } = await client.range(range, options);
      const entries = kvs.filter((kv) => isQueueEntry(kv, "l/"));
      const expected = brief({ kvs: entries.slice(0, limit), more: entries.length > limit, count });
      assertEquals(brief(await readQueue(client, range, { ...options, limit })), expected);
      // The index has no history, so a request that names a revision is scanned.
      assertEquals(
        brief(await readQueue(client, range, { ...options, limit, revision })),
        expected,
      );
    }
  }));

Deno.test("a read of a queue returns no key outside its range", () =>
  new Deployment().run(async (it) => {
    const { client } = (await it.open()).store;
    const { id } = await client.leases.grant(60);
    await client.put(`l/${id}`, "", { lease: id });
    for (const range of ["l/", { from: "l/", to: "l/!" }]) {
      assertEquals((await readQueue(client, range, { limit: 5 })).kvs, []);
    }
  }));
