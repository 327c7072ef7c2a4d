import { assert, assertEquals } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { SeededPrng } from "../../src/base/prng.ts";
import { create, encodeToBytes } from "../../src/proto/codec.ts";
import { JsonPieces, toJson } from "../../src/proto/json.ts";
import { RangeResponse } from "../../src/proto/kv.ts";
import { MessagePieces } from "../../src/proto/message_pieces.ts";
import type { MessageSchema } from "../../src/proto/schema.ts";
import { ALL_SCHEMAS } from "./all_schemas.ts";
import { randomMessage, seeds } from "./random_message.ts";
import { sized } from "../support/size.ts";

/** Collects all pieces. */
function allOf<P>(pieces: { next(): P; readonly isOver: boolean }): P[] {
  const all: P[] = [];
  while (!pieces.isOver) all.push(pieces.next());
  return all;
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(pieces.flatMap((piece) => [...piece]));
}

Deno.test("A message's pieces concatenate to the whole, at any piece size", async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom(...ALL_SCHEMAS),
      seeds,
      fc.integer({ min: 1, max: 200 }),
      (schema, seed, size) => {
        const message = randomMessage(schema, new SeededPrng(seed));
        assertEquals(
          allOf(new JsonPieces(schema, message, size)).join(""),
          toJson(schema, message),
        );
        const pieces = new MessagePieces(schema, message, size);
        const whole = encodeToBytes(schema, message);
        let byteLength: number | null = null;
        while (byteLength === null) byteLength = pieces.measure();
        assertEquals(byteLength, whole.length);
        assertEquals(joined(allOf(pieces)), whole);
      },
    ),
    { numRuns: sized(300, 3_000) },
  );
});

/** A range response that counts reads of its values. */
function responseOf(keys: number, valueBytes: number) {
  const read = { values: 0 };
  const kvs = Array.from({ length: keys }, (_, i) => ({
    key: new Uint8Array([i >> 8, i]),
    createRevision: 1,
    modRevision: 1,
    version: 1,
    lease: 0n,
    get value() {
      read.values++;
      return new Uint8Array(valueBytes);
    },
  }));
  return { read, response: create(RangeResponse, { kvs, count: keys }) };
}
const schema = RangeResponse as unknown as MessageSchema<object>;

Deno.test("JsonPieces reads only as much of a message as the next piece needs", () => {
  const { read, response } = responseOf(1_000, 750);
  const pieces = new JsonPieces(schema, response, 10_000);
  for (let i = 1; i <= 50; i++) {
    const { length } = pieces.next();
    assert(length >= 10_000 && length < 12_000, `piece ${i} has ${length} characters`);
    assert(read.values <= i * 10, `${read.values} values were read for ${i} pieces`);
  }
});

Deno.test("MessagePieces measures incrementally, and reads only what the next piece needs", () => {
  const { read, response } = responseOf(1_000, 1_000);
  const pieces = new MessagePieces(schema, response, 10_000);
  let steps = 1;
  for (; pieces.measure() === null; steps++) assert(read.values <= 5 * 10 * steps);
  assert(steps > 20, `${steps} steps`);
  const before = read.values;
  for (let i = 1; i <= 50; i++) {
    const { length } = pieces.next();
    assert(length >= 10_000 && length < 12_000, `piece ${i} has ${length} bytes`);
    assert(read.values - before <= 2 * i * 10);
  }
});
