import { assertEquals } from "@std/assert";
import { Lock, Session } from "../../../../src/client/mod.ts";
import { Deployment } from "../../../backend/serverless/deployment.ts";
import { intercept } from "../intercept.ts";

/** Holds locks for ten idle seconds, and then for one renewal after two were deleted. */
function holdLocks(length: number, options = {}) {
  return new Deployment().run(async (it) => {
    const { store: { client } } = await it.open(options);
    const session = await Session.open(client, { ttlSeconds: 10 });
    const locks = await Promise.all(
      Array.from({ length }, (_, at) => Lock.acquire(session, `${at}`)),
    );
    let requests = 0;
    const stopCounting = intercept(client, (_method, _request, send) => (requests++, send()));
    await it.sleep(10_500);
    stopCounting();
    for (const { key } of [locks[1], locks.at(-1)]) await client.delete(key);
    await it.sleep(3_400);
    return { requests, lost: locks.flatMap(({ lost }, at) => lost.aborted ? [at] : []) };
  });
}

Deno.test("a session checks its entries in batches, and finds each deleted one", async () => {
  assertEquals(await holdLocks(130), { requests: 3 * (1 + 2), lost: [1, 129] });
});

Deno.test("a session finds deleted entries under a low limit on transactions", async () => {
  assertEquals((await holdLocks(9, { maxTxnOps: 2 })).lost, [1, 8]);
});
