/** A sweep deletes the tracing context of no item that is still waiting. */
import { assertEquals } from "@std/assert";
import { JobKeys } from "../../../src/extras/jobs/layout/keys.ts";
import { sweepOldTracesOp, sweepTraces, traceOf } from "../../../src/extras/jobs/layout/traces.ts";
import { withClient } from "../../client/recipes/fixture.ts";
import { intercept } from "../../client/recipes/intercept.ts";

const keys = new JobKeys("q");
const NOW_MS = 1_700_000_000_000;
const itemAt = (ms) => `q/${ms}${"0".repeat(10)}`;

async function putTraces(client, items) {
  for (const item of items) await client.put(keys.traceOf(item), item);
}

async function tracedItems(client) {
  return (await client.range({ prefix: "__q/.trace/" })).kvs.map((kv) => kv.text());
}

Deno.test("a sweep stops at the first item, also one that arrives ahead of it meanwhile", () =>
  withClient(async ({ client }) => {
    const items = [0, 1, 2, 3].map((at) => itemAt(NOW_MS + at));
    await putTraces(client, items);
    await client.put(items[2], "");
    const restore = intercept(client, async (_method, _request, send) => {
      restore();
      const response = await send();
      await client.put(items[0], "");
      return response;
    });
    await sweepTraces(client, keys, "q", {});
    assertEquals(await tracedItems(client), items);
    await client.delete(items[0]);
    await sweepTraces(client, keys, "q", {});
    assertEquals(await tracedItems(client), items.slice(2));
  }));

Deno.test("a transaction sweeps contexts older than ten minutes, unless such an item waits", () =>
  withClient(async ({ client }) => {
    const items = [itemAt(NOW_MS - 600_001), itemAt(NOW_MS - 600_000)];
    const sweep = () => client.txn().do(sweepOldTracesOp(keys, NOW_MS)).commit();
    await putTraces(client, items);
    await client.put(items[0], "");
    await sweep();
    assertEquals(await tracedItems(client), items);
    await client.delete(items[0]);
    await sweep();
    assertEquals(await tracedItems(client), items.slice(1));
  }));

Deno.test("an item does not continue the trace of an earlier item with the same key", () => {
  const stored = { modRevision: 5, json: () => ({ traceparent: "parent" }) };
  assertEquals(traceOf({ modRevision: 5 }, stored), { traceparent: "parent" });
  assertEquals(traceOf({ modRevision: 6 }, stored), undefined);
});
