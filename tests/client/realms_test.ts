/**
 * The client under a second realm, as with jsdom, and beside a second copy of itself, as with
 * Next.js.
 */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { runInNewContext } from "node:vm";
import * as first from "../../src/entries/client.ts";
import { secondCopy } from "../support/second_copy.ts";
import { until, watched, withClient } from "./recipes/fixture.ts";

const second = await secondCopy();

Deno.test("bytes and strings are accepted when Uint8Array belongs to another realm", () =>
  withClient(async ({ client }) => {
    const [own, Foreign] = [Uint8Array, runInNewContext("Uint8Array")];
    await client.put(Foreign.of(1), Foreign.of(2));
    assertEquals((await client.range(Foreign.of(1))).kvs[0].value, Uint8Array.of(2));
    globalThis.Uint8Array = Foreign;
    const put = client.put("é", "x".repeat(65));
    globalThis.Uint8Array = own;
    await put;
    await assertRejects(() => client.put("k", new Uint16Array(1)), TypeError);
  }));

Deno.test("instanceof accepts the errors of another copy, and still distinguishes subclasses", () => {
  class Mine extends first.KvorumError {}
  const error = new second.SessionLostError();
  const classes = [first.KvorumError, first.SessionLostError, first.OutcomeUnknownError, Mine];
  assertEquals(classes.map((type) => error instanceof type), [true, true, false, false]);
  assert(new Mine("UNKNOWN", "") instanceof Mine);
  assert(new second.NonRetryableError() instanceof first.NonRetryableError);
});

Deno.test("the recipes of another copy outlast an outage", () =>
  withClient(async ({ client, member, pass }) => {
    const stop = new AbortController();
    const options = { ttlSeconds: 2, signal: stop.signal };
    const jobs = [];
    const calls = [
      second.work(client, "q", options, ({ item }) => void jobs.push(item.text())),
      second.lead(
        client,
        "l",
        options,
        ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve)),
      ),
      second.schedule(client, "s", { ...options, everySeconds: 1 }, () => {}),
    ];
    const states = calls.map(watched);
    await pass(1_000);
    const { propose } = member;
    member.propose = () => new Promise(() => {});
    await pass(25_000);
    member.propose = propose;
    await new first.Queue(client, "q").enqueue("after");
    await until(
      async () => (await pass(1_000), jobs.length > 0 || states.some(({ isSettled }) => isSettled)),
    );
    assertEquals(
      [jobs, states.map(({ isSettled }) => isSettled)],
      [["after"], [false, false, false]],
    );
    stop.abort();
    await Promise.all([...calls, pass(12_000)]);
  }));

Deno.test("wrappers and sessions of two copies combine", () =>
  withClient(async ({ client }) => {
    const inner = second.namespaced(first.namespaced(client, "a/"), "b/");
    await inner.put("k", "v");
    assertEquals((await client.get("a/b/k"))?.text(), "v");
    await using session = await first.Session.open(inner);
    const lock = await second.Lock.acquire(session, "l");
    await inner.close();
    assertEquals(lock.lost.aborted, false);
  }));
