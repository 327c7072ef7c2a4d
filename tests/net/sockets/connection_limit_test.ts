import { assertEquals } from "@std/assert";
import { ConnectionLimit } from "../../../src/net/sockets/connection_limit.ts";
import { NETWORK } from "../../../src/net/sockets/network.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A limit in a process that has no free descriptor until the test sets `isExhausted` to false. */
function exhausted() {
  const { reserveDescriptor } = NETWORK;
  const clock = new ManualClock();
  const reports = [];
  const state = {
    isExhausted: true,
    clock,
    reports,
    limit: new ConnectionLimit({ clock, onFull: (...report) => reports.push(report) }),
    [Symbol.dispose]: () => Object.assign(NETWORK, { reserveDescriptor }),
  };
  NETWORK.reserveDescriptor = () => {
    if (state.isExhausted) throw new Error("Too many open files");
    return { [Symbol.dispose]() {} };
  };
  return state;
}

Deno.test("ConnectionLimit keeps a port's reserved connections, and renews them as they close", () => {
  using host = exhausted();
  const [peers, clients] = [2, 0].map((reserved) => host.limit.port(reserved, () => false));
  assertEquals(clients.enter(), false);
  for (let round = 0; round < 2; round++) {
    assertEquals([peers.enter(), peers.enter(), peers.enter()], [true, true, false]);
    assertEquals(host.limit.count, 2);
    peers.leave();
    peers.leave();
  }
  assertEquals(host.limit.count, 0);
});

Deno.test("ConnectionLimit probes again after a second, and reports each change once", () => {
  using host = exhausted();
  const port = host.limit.port(0, () => false);
  const enterAfter = (delayMs: number) => (host.clock.advance(delayMs), port.enter());
  assertEquals([enterAfter(0), enterAfter(1_000)], [false, false]);
  host.isExhausted = false;
  assertEquals([enterAfter(999), enterAfter(1), enterAfter(0)], [false, true, true]);
  assertEquals(host.reports, [[true, 0], [false, 0]]);
});

Deno.test("ConnectionLimit leaves the spare descriptors free beside thousands of connections", () => {
  using host = exhausted();
  let reserved = 0;
  NETWORK.reserveDescriptor = () => {
    if (host.limit.count + reserved >= 4_096) throw new Error("Too many open files");
    reserved++;
    return { [Symbol.dispose]: () => reserved-- };
  };
  const port = host.limit.port(0, () => false);
  while (port.enter());
  assertEquals(4_096 - host.limit.count, 160);
});
