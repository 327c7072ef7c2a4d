import { assert, assertEquals, assertLess } from "@std/assert";
import { PEER_MESSAGE_BYTES_MAX } from "../../../src/base/limits.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import { EntryKind } from "../../../src/core/raft/entry.ts";
import { EMPTY_HARD_STATE } from "../../../src/core/raft/hard_state.ts";
import type { Message } from "../../../src/core/raft/message.ts";
import { RaftNode } from "../../../src/core/raft/node.ts";
import { peerMessageBytesMax } from "../../../src/net/peer/peer_codec.ts";
import { FRAME_BYTES_TARGET, FRAME_MESSAGES_MAX } from "../../../src/net/peer/peer_limits.ts";
import type { PeerMessage } from "../../../src/net/peer/peer_message.ts";
import { SendQueue } from "../../../src/net/peer/send_queue.ts";
import { forward } from "./messages.ts";

Deno.test("SendQueue accepts one message at a time that exceeds its limit", () => {
  const queue = new SendQueue(4_000);
  const push = (byteLength: number) => queue.push(forward(byteLength));
  assertEquals([push(1_000), push(FRAME_BYTES_TARGET), push(9_000)], [true, true, false]);
  assertEquals([push(2_000), push(2_000)], [true, false], "the others have their own limit");
  assertEquals([queue.takeFrame().length, push(9_000)], [1, false], "the large one waits still");
  assertEquals([queue.takeFrame().length, push(9_000)], [1, true]);
  queue.clear();
  assertEquals([queue.bytes, push(9_000)], [0, true]);
});

Deno.test("SendQueue returns at most one frame's worth of messages at a time", () => {
  const queue = new SendQueue();
  const requests = Array.from(
    { length: FRAME_MESSAGES_MAX + 1 },
    (_, index): PeerMessage => ({ type: "manifestRequest", index }),
  );
  for (const request of requests) queue.push(request);
  const taken: PeerMessage[] = [];
  while (!queue.isEmpty) {
    const frame = queue.takeFrame();
    assertLess(frame.length, FRAME_MESSAGES_MAX);
    taken.push(...frame);
  }
  assertEquals(taken, requests);
  for (let i = 0; i <= FRAME_MESSAGES_MAX; i++) {
    queue.push({ type: "leaseClock", term: 1, readingMs: i });
  }
  const nextUrgent = () => queue.takeUrgent().length;
  assertEquals([nextUrgent(), nextUrgent(), nextUrgent()], [FRAME_MESSAGES_MAX, 1, 0]);
  for (let i = 0; i < 5; i++) queue.push(forward(FRAME_BYTES_TARGET / 3));
  const nextFrame = () => queue.takeFrame().length;
  assertEquals([nextFrame(), nextFrame(), nextFrame()], [2, 2, 1]);
});

Deno.test("SendQueue releases sent messages even if it never empties", () => {
  const queue = new SendQueue();
  const before = Deno.memoryUsage().external;
  queue.push(forward(1_048_576));
  for (let i = 0; i < 2_000; i++) {
    queue.push(forward(1_048_576));
    queue.takeFrame();
  }
  const kept = Deno.memoryUsage().external - before;
  assert(kept < 1_000 * 1_048_576, `${kept} bytes are kept`);
});

Deno.test("SendQueue rejects a message over the size limit", () => {
  const queue = new SendQueue();
  const push = (byteLength: number) => queue.push(forward(byteLength));
  assertEquals([push(PEER_MESSAGE_BYTES_MAX), push(PEER_MESSAGE_BYTES_MAX - 100)], [false, true]);
});

Deno.test("SendQueue preserves order and byte count under random operations", () => {
  const prng = new SeededPrng(5);
  const bytesMax = 5_000;
  const queue = new SendQueue(bytesMax);
  const heartbeat = { type: "heartbeat", from: 1n, to: 2n, term: 1, commit: 0 } as const;
  let waiting: PeerMessage[] = [];
  const sizes = () => waiting.map(peerMessageBytesMax);
  const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0);
  for (let step = 0; step < 3_000; step++) {
    const dice = prng.next();
    if (dice < 0.1) {
      assertEquals(queue.takeFrame(), waiting);
      waiting = [];
    } else if (dice < 0.2) {
      assertEquals(queue.takeUrgent(), waiting.filter(({ type }) => type === "heartbeat"));
      waiting = waiting.filter(({ type }) => type !== "heartbeat");
    } else {
      const message = prng.chance(0.5)
        ? { ...heartbeat, readContext: step }
        : forward(prng.between(1, prng.chance(0.1) ? 9_000 : 1_500), step);
      const bytes = peerMessageBytesMax(message);
      const [huge, others] = [true, false].map((isHuge) =>
        sizes().filter((size) => size > bytesMax === isHuge)
      );
      const fits = bytes > bytesMax ? huge.length === 0 : sum(others) + bytes <= bytesMax;
      assertEquals(queue.push(message), fits);
      if (fits) waiting.push(message);
    }
    assertEquals([queue.bytes, queue.isEmpty], [sum(sizes()), waiting.length === 0]);
  }
  queue.clear();
  assertEquals([queue.bytes, queue.isEmpty, queue.push(forward(4_000))], [0, true, true]);
});

Deno.test("SendQueue holds a leader's full window of appends to a lagging follower", () => {
  const start = (id: bigint, entryCount: number) =>
    new RaftNode({
      id,
      electionTicks: 10,
      heartbeatTicks: 1,
      prng: new SeededPrng(1),
      recovered: {
        hardState: { ...EMPTY_HARD_STATE, term: 1 },
        snapshot: null,
        entries: Array.from({ length: entryCount }, (_, i) => ({
          index: i + 1,
          term: 1,
          kind: EntryKind.Command,
          data: new Uint8Array(100_000),
        })),
        configuration: configurationOf([1n, 2n]),
      },
    });
  const [leader, follower] = [start(1n, 500), start(2n, 0)];
  const queue = new SendQueue();
  let sentCount = 0;
  const drain = (node: RaftNode) => {
    const messages: Message[] = [];
    while (node.hasReady()) {
      const { write, messages: now, committed } = node.ready();
      messages.push(...now, ...write?.messages ?? []);
      if (write !== null) node.written(write);
      if (committed.length > 0) node.applied(committed[committed.length - 1].index);
    }
    return messages;
  };
  leader.campaign();
  do {
    for (const message of drain(leader)) {
      assert(queue.push(message), `the queue is full at ${queue.bytes} bytes`);
      if (message.type === "append") sentCount += message.entries.length;
    }
    for (const message of queue.takeFrame()) follower.step(message as Message);
    for (const message of drain(follower)) leader.step(message);
  } while (!queue.isEmpty || leader.hasReady());
  assertEquals(follower.commit, 501);
  assert(sentCount < 520, `${sentCount} entries were sent, and 501 were needed`);
});
