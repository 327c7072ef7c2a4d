import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { beginFrame, FrameAssembler, sendFrame } from "../../../src/proto/multiplex/parts.ts";

function messagesOf(frame: Uint8Array, isDelayed: boolean): Uint8Array[] {
  const writer = new ByteWriter();
  beginFrame(writer);
  writer.raw(frame);
  const messages: Uint8Array[] = [];
  sendFrame(writer, isDelayed, (message) => messages.push(message.slice()));
  return messages;
}

Deno.test("FrameAssembler reassembles what sendFrame() splits", async () => {
  const frames = fc.array(fc.uint8Array({ maxLength: 4_000, size: "max" }), { maxLength: 5 });
  await fc.assert(fc.property(frames, fc.boolean(), (sent, isDelayed) => {
    const assembler = new FrameAssembler(4_000);
    for (const frame of sent) {
      const messages = messagesOf(frame, isDelayed);
      const taken = messages.map((message) => assembler.take(message));
      assertEquals(taken, [...messages.slice(1).map(() => null), frame]);
      assert(messages.every((message) => FrameAssembler.requestsEcho(message) === isDelayed));
    }
  }));
});

Deno.test("sendFrame() splits frames that would be delayed or take long to arrive", () => {
  const sizes = (byteLength: number, isDelayed: boolean) =>
    messagesOf(new Uint8Array(byteLength), isDelayed).map(({ length }) => length);
  assertEquals(sizes(999, true), [1_000]);
  assertEquals(sizes(2_000, true), [1_000, 1_000, 3]);
  assertEquals(sizes(131_072, true), [131_072, 2]);
  assertEquals(sizes(131_071, false), [131_072]);
  // Parts show a client on a slow link that the server is still alive.
  assertEquals(sizes(262_144, false), [131_072, 131_072, 3]);
  const parts = messagesOf(new Uint8Array(262_144), false);
  assertEquals(parts.map(FrameAssembler.requestsEcho), [true, true, false]);
});

Deno.test("FrameAssembler.take() rejects unknown flags and oversized frames", () => {
  const rows: readonly (readonly [messages: number[][], text: string])[] = [
    [[[]], "unknown flags undefined"],
    [[[4, 1]], "unknown flags 4"],
    [[[0, 1, 2, 3, 4, 5]], "a frame of 5 bytes"],
    [[[1, 1, 2, 3], [0, 4, 5]], "a frame of 5 bytes"],
  ];
  for (const [messages, text] of rows) {
    const assembler = new FrameAssembler(4);
    const [last, ...before] = messages.map((bytes) => Uint8Array.from(bytes)).reverse();
    for (const message of before) assertEquals(assembler.take(message), null);
    assertThrows(() => assembler.take(last), MalformedBytesError, text);
  }
});

Deno.test("FrameAssembler.take() copies tiny parts instead of retaining them", () => {
  const assembler = new FrameAssembler(1_000_000);
  const part = Uint8Array.of(1, 7);
  for (let i = 0; i < 1_000_000; i++) assembler.take(part);
  // A retained view would show this change.
  part[1] = 8;
  const frame = assembler.take(Uint8Array.of(0));
  assert(frame?.length === 1_000_000 && frame.every((byte) => byte === 7));
});
