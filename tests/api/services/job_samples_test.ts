import { assertEquals } from "@std/assert";
import { op } from "../../../src/client/mod.ts";
import { withClient } from "../../client/recipes/fixture.ts";

function sampled(prefix, limit, positions) {
  const range = op.range({ prefix }, { limit });
  range.wire.requestRange.sample = { positions };
  return range;
}

Deno.test("a range in a transaction returns the keys of its sample, once each and in order", () =>
  withClient(async ({ client }) => {
    for (const key of "abcdef") await client.put(`k/${key}`, key);
    for (const writes of [[], [op.put("other", "")]]) {
      const { results } = await client.txn().do(
        sampled("k/", 5, [4, 0, 0, 7]),
        sampled("none/", 5, [0]),
        op.range({ prefix: "k/" }, { limit: 2 }),
        ...writes,
      ).commit();
      assertEquals(
        results.slice(0, 3).map((
          { kvs, count, more },
        ) => [kvs.map((kv) => kv.text()), count, more]),
        [[["a", "c", "e"], 6, true], [[], 0, false], [["a", "b"], 6, true]],
      );
    }
  }));
