import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import {
  decodeRequests,
  decodeResponses,
  writeCancel,
} from "../../../src/proto/multiplex/frame.ts";
import { FRAME_ITEMS_MAX } from "../../../src/proto/multiplex/numbers.ts";
import { decodeClientHello, decodeServerHello } from "../../../src/proto/multiplex/hello.ts";
import { encodeItems, requestItem, responseItem } from "./items.ts";
import { sized } from "../../support/size.ts";

Deno.test("decodeRequests() round-trips", async () => {
  await fc.assert(fc.property(fc.array(requestItem), (items) => {
    assertEquals(decodeRequests(encodeItems(items)), items);
  }));
});

Deno.test("decodeResponses() round-trips", async () => {
  await fc.assert(fc.property(fc.array(responseItem), (items) => {
    assertEquals(decodeResponses(encodeItems(items)), items);
  }));
});

Deno.test("The frame decoders throw only MalformedBytesError", async () => {
  const decoders: readonly ((frame: Uint8Array) => unknown)[] = [
    decodeRequests,
    decodeResponses,
    decodeClientHello,
    decodeServerHello,
  ];
  const valid = fc.array(fc.oneof(requestItem, responseItem), { maxLength: 4 }).map(encodeItems);
  const mutated = fc.tuple(valid, fc.nat(), fc.nat({ max: 255 })).map(([frame, at, byte]) => {
    if (frame.length > 0) frame[at % frame.length] = byte;
    return frame;
  });
  const cut = fc.tuple(valid, fc.nat()).map(([frame, at]) =>
    frame.slice(0, at % (frame.length + 1))
  );
  await fc.assert(
    fc.property(fc.oneof(fc.uint8Array({ maxLength: 60 }), mutated, cut), (bytes) => {
      for (const decode of decoders) {
        try {
          decode(bytes);
        } catch (error) {
          if (!(error instanceof MalformedBytesError)) throw error;
        }
      }
    }),
    { numRuns: sized(200, 2_000) },
  );
});

Deno.test("decodeRequests() limits the number of items", () => {
  const writer = new ByteWriter();
  for (let i = 0; i < FRAME_ITEMS_MAX; i++) writeCancel(1, writer);
  assertEquals(decodeRequests(writer.view()).length, FRAME_ITEMS_MAX);
  writeCancel(1, writer);
  assertThrows(() => decodeRequests(writer.view()), MalformedBytesError, "too many items");
});

Deno.test("decodeRequests() rejects unknown types and flags, and malformed items", () => {
  const rows: readonly (readonly [bytes: number[], text: string])[] = [
    [[9, 1], "unknown type 9"],
    [[6, 1, 0], "unknown type 6"],
    [[5, 0], "call IDs must start at 1"],
    [[1, 1, 2, 64, 0], "unknown flags 64"],
    [[2, 1, 10, 1, 0, 0], "unknown flags 1"],
    [[1, 1, 2, 0, 5, 0], "end of input"],
  ];
  for (const [bytes, text] of rows) {
    assertThrows(() => decodeRequests(Uint8Array.from(bytes)), MalformedBytesError, text);
  }
});
