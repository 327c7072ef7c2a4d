/** The boundaries of a rate limit's window, and the races for its key. */
import { assertEquals, assertRejects } from "@std/assert";
import { KvorumError, outcomeUnknown, OutcomeUnknownError } from "../../../src/client/errors.ts";
import { rateLimit } from "../../../src/entries/client.ts";
import { endWindow, markLasting, windowOf } from "../../../src/extras/rate_limits/rate_window.ts";
import { KV } from "../../../src/proto/kv.ts";
import { LEASE } from "../../../src/proto/lease.ts";
import { OWNER } from "../../../src/proto/owner.ts";
import { withClient } from "../../client/recipes/fixture.ts";
import { intercept } from "../../client/recipes/intercept.ts";

const LIMIT = { count: 10, perSeconds: 5 };
const charge = (client, options = {}) => rateLimit(client, "r", { ...LIMIT, ...options });
const brief = ({ isAllowed, remaining }) => [isAllowed, remaining];

Deno.test("rateLimit() gives concurrent costs their own remainders, and fits in a later small one", () =>
  withClient(async ({ client }) => {
    const together = async (costs) =>
      (await Promise.all(costs.map((cost) => charge(client, { cost })))).map(brief);
    assertEquals(await together([2, 3]), [[true, 8], [true, 5]]);
    assertEquals(await together([6, 5, 2]), [[false, 5], [true, 0], [false, 0]]);
  }));

Deno.test("rateLimit() does not merge the concurrent costs of different limits", () =>
  withClient(async ({ client }) => {
    const permits = [charge(client, { cost: 4 }), charge(client, { cost: 4, count: 5 })];
    assertEquals((await Promise.all(permits)).map(brief), [[true, 6], [false, 1]]);
    assertEquals(brief(await charge(client, { count: 2 })), [false, 0]);
  }));

Deno.test("rateLimit() allows a cost of the whole count, and can retry it when the window ends", () =>
  withClient(async ({ client, pass }) => {
    const all = { count: 10.9, cost: 10, perSeconds: 1.5 };
    const permit = (isAllowed, remaining, retryAfterMs, resetAfterMs) => (
      { isAllowed, remaining, retryAfterMs, resetAfterMs }
    );
    assertEquals(await charge(client, { ...all, cost: 11 }), permit(false, 10, Infinity, 0));
    assertEquals(await charge(client, { ...all, peek: true }), permit(true, 10, 0, 0));
    assertEquals(await charge(client, all), permit(true, 0, 0, 1_500));
    await pass(1_400);
    assertEquals(await charge(client, all), permit(false, 0, 100, 100));
    await pass(100);
    assertEquals(await charge(client, { ...all, peek: true }), permit(true, 10, 0, 0));
    assertEquals(await charge(client, all), permit(true, 0, 0, 1_500));
  }));

Deno.test("rateLimit() times a new window by its own lease, not by the one that it remembers", () =>
  withClient(async ({ client, connect, pass }) => {
    await charge(client);
    await charge(client);
    await pass(5_000);
    await charge(connect());
    await pass(1_000);
    const { remaining, resetAfterMs } = await charge(client);
    assertEquals([remaining, resetAfterMs], [8, 4_000]);
  }));

Deno.test("a late caller neither ends nor marks the window that followed its own", () =>
  withClient(async ({ client, pass }) => {
    const commit = (request) => client.call(KV.Txn, () => request, ({ succeeded }) => succeeded);
    await charge(client);
    const old = windowOf(await client.get("r"));
    await pass(5_000);
    await charge(client);
    assertEquals(await commit(endWindow(old)), false);
    await client.put("r", "+2", { keepLease: true });
    const { lease } = await client.get("r");
    assertEquals(await commit(markLasting("r", old.kv.lease, 2)), false);
    assertEquals(await commit(markLasting("r", lease, 1)), false);
    assertEquals(await commit(markLasting("r", lease, 2)), true);
  }));

Deno.test("rateLimit() leaves a key unchanged that has a window's value but no lease", () =>
  withClient(async ({ client }) => {
    for (const value of ["", "lasting"]) {
      const { revision } = await client.put("r", value);
      await assertRejects(() => charge(client), KvorumError, "other data");
      assertEquals((await client.get("r")).modRevision, revision);
    }
  }));

Deno.test("rateLimit() counts again if its lease ended before it was renewed", () =>
  withClient(async ({ client }) => {
    const restore = intercept(client, async (method, _request, send) => {
      const response = await send();
      if (method !== KV.Txn || !response.succeeded) return response;
      restore();
      await client.leases.revoke((await client.get("r")).lease);
      return response;
    });
    assertEquals([await charge(client), await charge(client)].map(brief), [[true, 9], [true, 8]]);
  }));

Deno.test("rateLimit() revokes the lease of a window that another caller began first", () =>
  withClient(async ({ client, connect }) => {
    const other = connect();
    const restore = intercept(client, async (method, _request, send) => {
      const response = await send();
      restore();
      assertEquals(method, KV.Txn);
      await charge(other);
      return response;
    });
    assertEquals(brief(await charge(client)), [true, 8]);
    assertEquals(await client.leases.list(), [(await client.get("r")).lease]);
  }));

Deno.test("rateLimit() never counts for itself after a Durable Object has failed", () =>
  withClient(async ({ client }) => {
    Object.defineProperty(client.host, "reachesOwner", { value: true });
    const unimplemented = new KvorumError("UNIMPLEMENTED", "unknown method");
    let [error, grants] = [outcomeUnknown(unimplemented), 0];
    intercept(client, (method, _request, send) => {
      if (method === LEASE.LeaseGrant) grants++;
      return method === OWNER.Charge ? Promise.reject(error) : send();
    });
    await assertRejects(() => charge(client), OutcomeUnknownError);
    error = new KvorumError("PERMISSION_DENIED", "denied");
    await assertRejects(() => charge(client), KvorumError, "denied");
    assertEquals(grants, 0);
  }));

/** How many of eight calls a limit allows. */
async function allowedOf(client, name, limit) {
  let count = 0;
  for (let i = 0; i < 8; i++) if ((await rateLimit(client, name, limit)).isAllowed) count++;
  return count;
}

Deno.test("rateLimit() keeps two limits of one name, whichever begins", () =>
  withClient(async ({ client, pass }) => {
    const [page, login] = [{ count: 3, perSeconds: 1 }, { count: 5, perSeconds: 900 }];
    for (const name of ["login first", "page first"]) {
      if (name === "page first") await rateLimit(client, name, page);
      const allowed = [];
      for (let round = 0; round < 3; round++) {
        allowed.push(await allowedOf(client, name, login));
        await pass(1_200);
        allowed.push(await allowedOf(client, name, page));
      }
      assertEquals(allowed, [5, 3, 0, 3, 0, 3], name);
    }
  }));

Deno.test("rateLimit() applies a shortened limit, and leaves the longer one's count to it", () =>
  withClient(async ({ client, pass }) => {
    const long = { count: 100, perSeconds: 900 };
    await rateLimit(client, "r", long);
    await pass(3_000);
    assertEquals(await allowedOf(client, "r", { count: 6, perSeconds: 3 }), 6);
    // The first of those calls found the longer window by counting in it.
    assertEquals((await rateLimit(client, "r", long)).remaining, 97);
  }));

Deno.test("rateLimit() does not take the store's minimum TTL for a longer limit", () =>
  withClient(async ({ client, member, pass }) => {
    Object.assign(member, { leaseSecondsMin: 8 });
    await charge(client, { perSeconds: 1 });
    await pass(1_000);
    assertEquals(brief(await charge(client, { perSeconds: 1 })), [true, 9]);
    assertEquals((await client.range({ prefix: "r" })).count, 1);
  }));

Deno.test("rateLimit() does not count a call on the lease of a shorter limit's new window", () =>
  withClient(async ({ client }) => {
    // The shorter limit has counted its first call, and has yet to mark the window as lasting.
    await client.put("r", "", { lease: (await client.leases.grant(2)).id });
    assertEquals((await charge(client, { perSeconds: 60 })).isAllowed, true);
    assertEquals((await client.leases.state((await client.get("r")).lease)).ttlSeconds, 60);
  }));
