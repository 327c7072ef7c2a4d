import { assert, assertEquals, assertGreater, assertLess, assertMatch } from "@std/assert";
import { equalBytes } from "../../../src/base/bytes.ts";
import {
  PEER_FRAME_BYTES_MAX,
  PEER_MESSAGE_BYTES_MAX,
  PEER_QUEUE_BYTES_MAX,
} from "../../../src/base/limits.ts";
import { CloseCode } from "../../../src/net/peer/close_code.ts";
import { forward } from "./messages.ts";
import type { NodeSettings, TestNode } from "./test_node.ts";

/** What the suite needs from a transport implementation. */
export interface TransportHarness {
  /** Creates and starts a node. */
  make(id: bigint, settings?: NodeSettings): TestNode;
  /** Lets the first node connect to the second, but not the reverse. */
  link(from: TestNode, to: TestNode): void;
  /** Closes all nodes and other resources. */
  close(): Promise<void>;
}

/** The contract of every `PeerTransport`. */
export function peerTransportSuite(name: string, newHarness: () => TransportHarness): void {
  function test(promise: string, run: (harness: TransportHarness) => Promise<void>): void {
    Deno.test(`${name} ${promise}`, async () => {
      const harness = newHarness();
      try {
        await run(harness);
      } finally {
        await harness.close();
      }
    });
  }

  async function pair(harness: TransportHarness): Promise<[TestNode, TestNode]> {
    const [a, b] = [harness.make(1n), harness.make(2n)];
    harness.link(a, b);
    await a.until("a connects", () => a.connected.length > 0);
    await b.until("b connects", () => b.connected.length > 0);
    return [a, b];
  }

  test("delivers in order in both directions over one connection", async (harness) => {
    const [a, b] = await pair(harness);
    for (let i = 0; i < 100; i++) {
      a.transport.send(2n, [forward(3, i)]);
      b.transport.send(1n, [forward(300, i)]);
      if (i % 10 === 0) await Promise.resolve();
    }
    await b.until("b has all", () => b.messages.length === 100);
    await a.until("a has all", () => a.messages.length === 100);
    assertEquals(b.messages, Array.from({ length: 100 }, (_, i) => forward(3, i)));
    assertEquals(a.messages, Array.from({ length: 100 }, (_, i) => forward(300, i)));
    assertEquals([a.batches[0].from, b.batches[0].from], [2n, 1n]);
    assertEquals([...a.eventsOf("dropping"), ...b.eventsOf("dropping")], []);
  });

  test("puts all sends of one turn in one frame", async (harness) => {
    const [a, b] = await pair(harness);
    for (let i = 0; i < 50; i++) a.transport.send(2n, [forward(10, i)]);
    await b.until("b has all", () => b.messages.length === 50);
    assertEquals(b.batches.length, 1);
  });

  test("sends queued messages synchronously on flush()", async (harness) => {
    const [a, b] = await pair(harness);
    const { sentBytes } = a.traffic;
    a.transport.send(2n, [forward(10, 1)]);
    a.transport.flush!();
    assert(a.traffic.sentBytes > sentBytes);
    a.transport.send(2n, [forward(10, 2)]);
    await b.until("b has both", () => b.messages.length === 2);
    assertEquals(b.messages, [forward(10, 1), forward(10, 2)]);
  });

  test("splits a message larger than a frame, and drops one over the limit", async (harness) => {
    const [a, b] = await pair(harness);
    const large = new Uint8Array(2 * PEER_FRAME_BYTES_MAX + 100);
    for (let i = 0; i < large.length; i++) large[i] = i ^ i >> 12;
    a.transport.send(2n, [{ type: "forward", batch: large }, forward(PEER_MESSAGE_BYTES_MAX)]);
    await b.until("b has it", () => b.messages.length === 1);
    a.transport.send(2n, [forward(5)]);
    await b.until("b has both", () => b.messages.length === 2);
    const [first, second] = b.messages;
    assert(first.type === "forward" && equalBytes(first.batch, large));
    assertEquals(second, forward(5));
    assertEquals(a.eventsOf("dropping").length, 1);
    assertEquals(a.disconnected, []);
  });

  test("drops the newest messages when the queue is full, and reports it once", async (harness) => {
    const [a, b] = await pair(harness);
    const chunk = 1_000_000;
    for (let i = 0; i < 100; i++) a.transport.send(2n, [forward(chunk, i)]);
    a.transport.send(2n, [forward(1, 255)]);
    const kept = Math.floor(PEER_QUEUE_BYTES_MAX / chunk);
    await b.until("b has what was kept", () => b.messages.length === kept + 1);
    const firsts = b.messages.map((message) => message.type === "forward" && message.batch[0]);
    assertEquals(firsts, [...Array(kept).keys(), 255]);
    assertGreater(b.batches.length, 1);
    const dropping = a.eventsOf("dropping");
    assertEquals(dropping.length, 1);
    assertLess(dropping[0].queuedBytes, PEER_QUEUE_BYTES_MAX);
  });

  test("ignores a send to an unknown peer", async (harness) => {
    const [a, b] = await pair(harness);
    a.transport.send(77n, [forward(1)]);
    a.transport.send(2n, []);
    a.transport.send(2n, [forward(1)]);
    await b.until("b has it", () => b.messages.length === 1);
  });

  test("rejects another cluster, with the reason at both ends", async (harness) => {
    const a = harness.make(1n);
    const b = harness.make(2n, { clusterId: 0xbadn });
    harness.link(a, b);
    const [refusedBy, refused] = [await a.event("refusedBy"), await b.event("refused")];
    assertEquals([refused.code, refusedBy.code], [CloseCode.WrongCluster, CloseCode.WrongCluster]);
    assertEquals(refused.reason, refusedBy.reason);
    assertMatch(refused.reason, /^cluster ID mismatch: c0ffee, not bad; check --initial/);
    assertEquals([refused.peer, refusedBy.peer], [1n, 2n]);
    assertEquals([a.connected, b.connected], [[], []]);
  });

  test("lets either end reject a member", async (harness) => {
    const reason = "member 2 was removed";
    const refuseTwo = () => ({ code: CloseCode.RemovedMember, reason });
    const [one, two] = [harness.make(1n, { admit: refuseTwo }), harness.make(2n)];
    harness.link(one, two);
    harness.link(two, one);
    assertEquals((await one.event("refused")).reason, reason);
    assertEquals((await two.event("refusedBy")).reason, reason);
    assertEquals([one.connected, two.connected], [[], []]);
    await two.until("the removal notice", () => two.expelled.length > 0);
    assertEquals([one.expelled, two.expelled[0]], [[], reason]);
  });

  test("flushes and then closes the connections to a removed member", async (harness) => {
    const [a, b] = await pair(harness);
    a.transport.send(2n, [forward(9)]);
    a.transport.setPeers([]);
    const { code } = await b.event("refusedBy");
    assertEquals(code, CloseCode.UnknownMember);
    assertEquals(b.messages, [forward(9)]);
    assertEquals([a.disconnected, b.disconnected], [[2n], [1n]]);
  });

  test("survives a listener that throws, and reports it", async (harness) => {
    const [a, b] = await pair(harness);
    b.failure = new Error("listener");
    a.transport.send(2n, [forward(1)]);
    const { error } = await b.event("listenerFailed");
    assert(error === b.failure);
    b.failure = null;
    a.transport.send(2n, [forward(2)]);
    await b.until("b has the second", () => b.messages.length === 2);
    assertEquals(a.disconnected, []);
  });

  test("notifies the peer when it closes, and its own listener no more", async (harness) => {
    const [a, b] = await pair(harness);
    a.transport.send(2n, [forward(1)]);
    const [closed, closedAgain] = [a.transport.close(), a.transport.close()];
    await Promise.all([closed, closedAgain]);
    const { code, reason } = await b.event("disconnected");
    assertEquals([code, reason], [CloseCode.Closing, "the member is closing"]);
    assertEquals(b.messages, [forward(1)]);
    assertEquals(a.disconnected, []);
    a.transport.send(2n, [forward(1)]);
    a.transport.setPeers([]);
  });

  test("accepts a reconnect under the same identity, and the newest connection wins", async (harness) => {
    const [a, b] = await pair(harness);
    await a.transport.close();
    await b.until("b loses a", () => b.disconnected.length === 1);
    const again = harness.make(1n);
    harness.link(again, b);
    await b.until("b has a again", () => b.connected.length === 2);
    const twin = harness.make(1n);
    harness.link(twin, b);
    const { code } = await again.event("disconnected");
    assertEquals(code, CloseCode.Replaced);
    assertEquals([b.connected.length, b.disconnected.length], [3, 2]);
  });
}
