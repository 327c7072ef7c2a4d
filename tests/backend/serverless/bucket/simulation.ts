/** Four instances count in a model bucket that loses, delays and repeats their requests. */
import { assert, assertEquals } from "@std/assert";
import { compare, op } from "../../../../src/client/mod.ts";
import type { Store } from "../../../../src/host/serverless/mod.ts";
import { Findings } from "../../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../../sweep/simulator.ts";
import { ModelBucket } from "./model_bucket.ts";

/** Options of a store whose log soon wraps around. */
export const SMALL_RING = { slotCount: 64 };

/** Opens `count` instances, which close together. */
export async function openAll(
  model: ModelBucket,
  count: number,
  options?: object,
): Promise<AsyncDisposable & { stores: Store[] }> {
  const resources = new AsyncDisposableStack();
  const stores = [];
  while (stores.length < count) stores.push(resources.use(await model.openInstance(options)));
  return Object.assign(resources, { stores });
}

async function countUnderFaults(model: ModelBucket) {
  await using all = await openAll(model, 4, SMALL_RING);
  model.faultRate = 0.05;
  let acknowledged = 0;
  const wait = { deadlineMs: 120_000 };
  await Promise.all(all.stores.map(async ({ client }) => {
    for (let i = 0; i < 40; i++) {
      const least = acknowledged;
      const count = await client.get("count", wait);
      assert((count?.version ?? 0) >= least, "A read was stale");
      const { succeeded } = await client.txn()
        .when(compare.version("count", "==", count?.version ?? 0))
        .do(op.put("count", ""), op.put("writes", "")).otherwise(op.put("writes", "")).commit(
          wait,
        );
      if (succeeded) acknowledged++;
    }
  }));
  model.faultRate = 0;
  await using fresh = await model.openInstance();
  const versionOf = async (key) => (await fresh.client.get(key)).version;
  assertEquals([await versionOf("count"), await versionOf("writes")], [acknowledged, 160]);
}

/** The simulation of a store in a bucket. */
export const BUCKET: Simulator = {
  requiredEvents: ["snapshotSaved"],
  async run(seed) {
    const model = new ModelBucket(seed);
    model.limitsWrites = seed % 3 === 0;
    await model.run(countUnderFaults);
    const findings = new Findings();
    for (const { type } of model.events) findings.count(type);
    findings.counts.set("simulated events", model.world.eventCount);
    return outcomeOf(findings);
  },
};
