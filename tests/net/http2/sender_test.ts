import { assert, assertEquals } from "@std/assert";
import { FRAME_HEADER_BYTES } from "../../../src/net/http2/frame.ts";
import { Sender } from "../../../src/net/http2/sender.ts";
import { Stream, type StreamOwner } from "../../../src/net/http2/stream.ts";

Deno.test("Sender shares a DATA frame only between messages of one stream", () => {
  const sender = new Sender(65_536, () => {});
  const [first, second] = [1, 3].map((id) => new Stream(id, {} as StreamOwner, 65_535, 0));
  for (const stream of [first, first, second]) assert(sender.tryMessage(stream, new Uint8Array(5)));
  const output = new DataView(sender.out.take().slice().buffer);
  const frames = [];
  for (let offset = 0; offset < output.byteLength;) {
    const length = output.getUint32(offset) >>> 8;
    frames.push({ streamId: output.getUint32(offset + 5), length });
    offset += FRAME_HEADER_BYTES + length;
  }
  assertEquals(frames, [{ streamId: 1, length: 20 }, { streamId: 3, length: 10 }]);
});
