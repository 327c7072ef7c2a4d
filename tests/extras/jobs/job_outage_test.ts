// deno-lint-ignore-file no-console -- the test captures a warning
/** A worker with `untilEmpty` tells an unreachable store from an empty queue. */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { connect, FetchTransport, KvorumError, Queue, work } from "../../../src/entries/client.ts";
import { TurningClock } from "../../support/manual_clock.ts";
import { turn, withClient } from "../../client/recipes/fixture.ts";

const TIMEOUT = new DOMException("timed out", "TimeoutError");

for (const reason of [TIMEOUT, undefined]) {
  Deno.test(`untilEmpty warns of a wrong endpoint, and rejects on ${reason ? "a timeout" : "a stop"}`, async () => {
    const clock = new TurningClock();
    const url = `http://wrong-${reason?.code}`;
    const fetch = () => Promise.reject(new TypeError("refused"));
    await using client = connect([], {
      clock,
      transport: new FetchTransport([url], { clock, fetch }),
    });
    const [{ warn }, warnings] = [console, []];
    console.warn = (_format, problem) => warnings.push(problem);
    try {
      const stop = new AbortController();
      const working = work(client, "q", { untilEmpty: true, signal: stop.signal }, () => {});
      for (let second = 0; second < 20; second++) await (clock.advance(1_000), turn());
      assertEquals(warnings.length, 1);
      assertMatch(warnings[0], /waiting for the store: http:..wrong.*refused/);
      stop.abort(reason);
      const { code } = await assertRejects(() => working, KvorumError, "refused");
      assertEquals(code, reason ? "DEADLINE_EXCEEDED" : "UNAVAILABLE");
    } finally {
      console.warn = warn;
    }
  });
}

Deno.test("untilEmpty rejects on a timeout that precedes the store's first response", async () => {
  const clock = new TurningClock();
  const fetch = ({ signal }) =>
    new Promise((_resolve, reject) => {
      signal.addEventListener("abort", () => reject(signal.reason));
    });
  await using client = connect([], {
    clock,
    transport: new FetchTransport(["http://silent"], { clock, fetch }),
  });
  const stop = new AbortController();
  const working = work(client, "q", { untilEmpty: true, signal: stop.signal }, () => {});
  await turn();
  assertEquals(client.status.state, "connecting");
  stop.abort(TIMEOUT);
  assertEquals((await assertRejects(() => working, KvorumError)).code, "DEADLINE_EXCEEDED");
});

Deno.test("untilEmpty resolves when a timeout ends its work on a reachable store", () =>
  withClient(async ({ client }) => {
    const [queue, stop] = [new Queue(client, "q"), new AbortController()];
    for (const text of "ab") await queue.enqueue(text);
    await work(queue, { untilEmpty: true, signal: stop.signal }, () => stop.abort(TIMEOUT));
    assertEquals((await queue.counts()).waiting, 1);
  }));
