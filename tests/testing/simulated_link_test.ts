import { assertEquals } from "@std/assert";
import { SimulatedLink } from "../../src/testing/simulated_link.ts";
import { SimClock } from "../../src/testing/simulator/sim_clock.ts";
import { World } from "../../src/testing/simulator/world.ts";

Deno.test("SimulatedLink keeps the order of messages that arrive at one instant", async () => {
  const sent = Array.from({ length: 100 }, (_, i) => i);
  for (let seed = 1; seed <= 20; seed++) {
    const world = new World(seed);
    const clock = new SimClock(world, 1);
    clock.release();
    const received = [];
    const server = { start() {}, send: ([byte]) => received.push(byte) };
    const link = new SimulatedLink(clock, world.prng, () => server);
    const channel = link.dial();
    channel.start({});
    link.trouble = "drip";
    for (const i of sent) {
      clock.after((i + world.prng.next()) * 100 / 7, () => channel.send(Uint8Array.of(i)));
    }
    await world.runUntil(10_000);
    assertEquals(received, sent);
  }
});

Deno.test("SimulatedLink never delivers a message that a cut has lost", async () => {
  const world = new World(1);
  const clock = new SimClock(world, 1);
  clock.release();
  const received = [];
  const server = { start() {}, close() {}, send: ([byte]) => received.push(byte) };
  const link = new SimulatedLink(clock, world.prng, () => server);
  const channel = link.dial();
  channel.start({ onClose: (code, reason) => channel.close(code, reason) });
  channel.send(Uint8Array.of(1));
  await world.runUntil(100);
  channel.send(Uint8Array.of(2));
  link.cut();
  await world.runUntil(200);
  assertEquals(received, [1]);
});

Deno.test("SimulatedLink delivers nothing after a lost message, as a byte stream", async () => {
  const world = new World(1);
  const clock = new SimClock(world, 1);
  clock.release();
  const received = [];
  const server = { start() {}, send: ([byte]) => received.push(byte) };
  const link = new SimulatedLink(clock, world.prng, () => server);
  const channel = link.dial();
  channel.start({});
  for (const [byte, trouble] of [null, "deafServer", null].entries()) {
    link.trouble = trouble;
    channel.send(Uint8Array.of(byte));
  }
  await world.runUntil(100);
  assertEquals(received, [0]);
});
