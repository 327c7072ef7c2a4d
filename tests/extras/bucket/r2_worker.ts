/** Runs the adapter suite, and a store, on the R2 binding `BUCKET`. */
import { sharedDatabaseSuite } from "../../../src/backend/serverless/adapters/conformance/mod.ts";
import { bucketDatabase } from "../../../src/extras/bucket/mod.ts";
import { R2Bucket } from "../../../src/extras/bucket/r2_bucket.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { SLOT_COUNT, withSmallRing } from "./small_ring.ts";

async function runSuite(binding) {
  const [tests, failures] = [[], []];
  const erase = async (name) => {
    const { objects } = await binding.list({ prefix: `${name}/` });
    await binding.delete(objects.map(({ key }) => key));
  };
  const connect = (name) => withSmallRing(new R2Bucket(binding, `${name}/`));
  const options = { notifies: false, entriesMax: SLOT_COUNT, erase };
  sharedDatabaseSuite("R2", connect, (...test) => tests.push(test), options);
  for (const [title, run] of tests) await run().catch((e) => failures.push(`${title}: ${e}`));
  return { count: tests.length, failures };
}

export default {
  async fetch({ url }, env) {
    if (url.endsWith("/suite")) return Response.json(await runSuite(env.BUCKET));
    if (url.endsWith("/slots")) {
      return Response.json((await new R2Bucket(env.BUCKET, "default/").list("log/")).length);
    }
    await using store = await openStore({ database: bucketDatabase(env.BUCKET) });
    const { revision } = await store.client.put("visits", "", { deadlineMs: 60_000 });
    return Response.json(revision);
  },
};
