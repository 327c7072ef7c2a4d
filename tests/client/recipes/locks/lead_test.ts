import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  KvorumError,
  lead,
  leaderOf,
  Leadership,
  type Leading,
} from "../../../../src/client/mod.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { until, withClient } from "../fixture.ts";

Deno.test("lead() campaigns again when its session is lost, and ends by its signal", () =>
  withClient(async ({ client, pass }) => {
    const stop = new AbortController();
    const terms: Leading[] = [];
    const leading = lead(client, "e", { value: "me", signal: stop.signal }, async (term) => {
      terms.push(term);
      await aborted(term.signal);
      // As `fetch` and other calls that take the signal would.
      throw term.signal.reason;
    });
    await until(() => terms.length === 1);
    assertEquals((await leaderOf(client, "e"))?.text(), "me");
    await terms[0].proclaim("still me");
    assertEquals((await leaderOf(client, "e"))?.text(), "still me");
    const [lease] = await client.leases.list();
    await client.leases.revoke(lease);
    await pass(5_000);
    await until(() => terms.length === 2);
    assert(terms[1].token > terms[0].token);
    assertEquals([terms[0].signal.aborted, terms[1].signal.aborted], [true, false]);
    stop.abort();
    await leading;
    assertEquals(await leaderOf(client, "e"), null);
  }));

Deno.test("lead() waits for a Leadership, and ends with what its function throws", () =>
  withClient(async ({ client, sessions }) => {
    const [session] = await sessions(1);
    const other = await Leadership.campaign(session, "e", "other");
    let hasLed = false;
    const leading = lead(client, "e", () => {
      hasLed = true;
      throw new RangeError("mine");
    });
    await until(async () => (await client.range({ prefix: "e/" })).kvs.length === 2);
    assertEquals(hasLed, false);
    await other.resign();
    await assertRejects(() => leading, RangeError, "mine");
    assertEquals(await leaderOf(client, "e"), null);
  }));

Deno.test("lead() ends when its client is closed", () =>
  withClient(async ({ client }) => {
    let term: Leading | undefined;
    const leading = lead(client, "e", (given) => {
      term = given;
      return aborted(given.signal);
    });
    await until(() => term !== undefined);
    await client.close();
    await leading;
  }));

Deno.test("lead() pauses before it retries a retryable error", () =>
  withClient(async ({ client, pass }) => {
    const stop = new AbortController();
    let runs = 0;
    const done = lead(client, "job", { signal: stop.signal }, () => {
      runs++;
      throw new KvorumError("UNAVAILABLE", "not now", { retryable: true });
    });
    await pass(2_400);
    assertEquals(runs, 5);
    stop.abort();
    await done;
  }));
