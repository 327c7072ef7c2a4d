import { assertEquals } from "@std/assert";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { crc32 } from "../../../src/base/crc32.ts";
import { beginFrame, CHAIN_ORIGIN, endFrame } from "../../../src/storage/frame_log/frame.ts";
import { readFrames } from "../../../src/storage/frame_log/read_frames.ts";

const MEDIUM = { description: "a list", crc32: (bytes: Uint8Array) => crc32(bytes) };

/** Returns three one-byte frames, numbered from `sequence`. */
function framesFrom(sequence: number, previous: number): Uint8Array[] {
  const writer = new ByteWriter();
  return [1, 2, 3].map((byte, i) => {
    beginFrame(writer);
    writer.byte(byte);
    previous = endFrame(writer, sequence + i, previous, MEDIUM.crc32);
    return writer.copy();
  });
}

Deno.test("readFrames() reads consecutive frames and reports where the chain breaks", async () => {
  const read = async (stored: readonly unknown[]) => {
    const { frames, corruption } = await readFrames(stored, MEDIUM);
    return [
      ...frames.map(({ payload }) => payload[0]),
      corruption?.message.match(/list: (.*?)\./)?.[1],
    ];
  };
  const [first, second, third] = framesFrom(1, CHAIN_ORIGIN.checksum);
  assertEquals(await read([first, second, third]), [1, 2, 3, undefined]);
  // Compaction removes frames from the start.
  assertEquals(await read([second, third]), [2, 3, undefined]);
  assertEquals(await read([first, third]), [1, "record 2"]);
  assertEquals(await read([first, second, "no bytes"]), [1, 2, "record 3"]);
  assertEquals(await read(framesFrom(1, 7)), ["the first record"]);
});
