import { assert, assertEquals, assertThrows } from "@std/assert";
import { SeededPrng } from "../../src/base/prng.ts";
import { channelPair } from "../../src/net/channel/channel.ts";
import { connect } from "../../src/client/connect.ts";
import { ConnectionStatus } from "../../src/client/transport/connection_status.ts";
import { Endpoints } from "../../src/client/transport/endpoints.ts";
import { ManualClock } from "../support/manual_clock.ts";

/** Two endpoints, and the order in which they were dialled. */
function two(seed: number, clock = new ManualClock()) {
  const dialled: number[] = [];
  const ways = [0, 1].map((i) => () => {
    dialled.push(i);
    return channelPair()[0];
  });
  const status = new ConnectionStatus(clock);
  return { endpoints: new Endpoints(ways, new SeededPrng(seed), status), dialled };
}

Deno.test("Endpoints are tried in turn, at once in the first round and then with backoff", () => {
  const clock = new ManualClock();
  const { endpoints, dialled } = two(1, clock);
  const pausesMs = [0, 40, 40, 80, 80, 160, 160, 320, 320, 640, 640, 1_280, 1_280, 2_000, 2_000];
  for (const mostMs of pausesMs) {
    endpoints.choice.server.dial();
    const pauseMs = endpoints.failed("gone");
    assert(pauseMs >= mostMs / 2 && pauseMs <= mostMs, `${pauseMs} ms instead of ${mostMs}`);
  }
  assert(dialled.every((which, i) => i === 0 || which !== dialled[i - 1]));
  // A connection that drops right after it opens does not reset the backoff.
  endpoints.succeeded();
  clock.advance(499);
  assert(endpoints.failed("gone") >= 1_000);
  endpoints.succeeded();
  clock.advance(500);
  assertEquals(endpoints.failed("gone"), 0);
});

Deno.test("Endpoints randomize the first server and the backoff", () => {
  const clients = Array.from({ length: 20 }, (_, seed) => two(seed));
  const pausesMs = clients.map(({ endpoints }) => {
    endpoints.choice.server.dial();
    endpoints.failed("gone");
    return endpoints.failed("gone");
  });
  assertEquals(new Set(clients.map(({ dialled }) => dialled[0])).size, 2);
  assertEquals(new Set(pausesMs).size, 20);
});

Deno.test("Endpoints never adopt a cluster that has served beside their own", () => {
  const dial = () => channelPair()[0];
  const status = new ConnectionStatus(new ManualClock());
  const endpoints = new Endpoints([dial, dial, dial], new SeededPrng(1), status);
  const visit = (clusterId) => {
    const verdict = clusterId === null
      ? "down"
      : endpoints.choice.onClusterId(endpoints.choice.server, clusterId);
    endpoints.failed("closed");
    return verdict;
  };
  // Two endpoints pass to another cluster while ours still runs at the first, which then goes down.
  const verdicts = [1n, 1n, 1n, 1n, 2n, 2n, 1n, 2n, 2n, null, 2n, 2n].map(visit);
  assertEquals(verdicts.slice(-5), ["foreign", "foreign", "down", "foreign", "foreign"]);
});

Deno.test("Endpoints never adopt a cluster because most of them lead there", () => {
  const dial = () => channelPair()[0];
  const status = new ConnectionStatus(new ManualClock());
  const endpoints = new Endpoints([dial, dial, dial], new SeededPrng(1), status);
  for (const clusterId of [1n, 2n, 2n, null, 2n, 2n, null, 2n, 2n]) {
    if (clusterId !== null) endpoints.choice.onClusterId(endpoints.choice.server, clusterId);
    endpoints.failed("closed");
  }
  assertEquals(endpoints.choice.clusterId, 1n);
});

Deno.test("Endpoints try all others again before they adopt a cluster after an outage", () => {
  const dial = () => channelPair()[0];
  for (const [atOthers, expected] of [[1n, 1n], [null, 2n]]) {
    const status = new ConnectionStatus(new ManualClock());
    const endpoints = new Endpoints([dial, dial], new SeededPrng(1), status);
    const pausesMs = [1n, null, null, null, 2n, atOthers, 2n].map((clusterId) => {
      if (clusterId !== null) endpoints.choice.onClusterId(endpoints.choice.server, clusterId);
      return endpoints.failed("closed");
    });
    assertEquals(
      { cluster: endpoints.choice.clusterId, pauseMs: pausesMs[4] },
      { cluster: expected, pauseMs: 0 },
    );
  }
});

Deno.test("Endpoints reject an empty list", () => {
  const status = new ConnectionStatus(new ManualClock());
  assertThrows(() => new Endpoints([], new SeededPrng(1), status), TypeError, "endpoints is empty");
});

Deno.test("connect() names the supported runtimes where WebSocket is missing", () => {
  const descriptor = Object.getOwnPropertyDescriptor(globalThis, "WebSocket")!;
  Reflect.deleteProperty(globalThis, "WebSocket");
  try {
    assertThrows(() => connect("http://127.0.0.1:1"), TypeError, "requires Node.js 26 or later");
  } finally {
    Object.defineProperty(globalThis, "WebSocket", descriptor);
  }
});
