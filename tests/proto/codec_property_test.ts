import { assertEquals } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { MalformedBytesError } from "../../src/base/byte_reader.ts";
import { SeededPrng } from "../../src/base/prng.ts";
import { decode, encodeToBytes } from "../../src/proto/codec.ts";
import { fromJson, toJson } from "../../src/proto/json.ts";
import type { MessageSchema } from "../../src/proto/schema.ts";
import { ALL_SCHEMAS, withGenericCodec } from "./all_schemas.ts";
import { randomMessage, seeds } from "./random_message.ts";
import { sized } from "../support/size.ts";

function forAll(runs: number, check: (schema: MessageSchema<object>, prng: SeededPrng) => void) {
  return fc.assert(
    fc.property(fc.constantFrom(...ALL_SCHEMAS), seeds, (schema, seed) => {
      check(schema, new SeededPrng(seed));
    }),
    { numRuns: runs },
  );
}

/** The decoded message, or the name of the error thrown. */
function outcome(schema: MessageSchema<object>, bytes: Uint8Array): object | string {
  try {
    return decode(schema, bytes);
  } catch (error) {
    if (error instanceof MalformedBytesError) return error.name;
    throw error;
  }
}

Deno.test("encode() and decode() round-trip", async () => {
  await forAll(1500, (schema, prng) => {
    const message = randomMessage(schema, prng);
    assertEquals(decode(schema, encodeToBytes(schema, message)), message);
  });
});

Deno.test("toJson() and fromJson() round-trip", async () => {
  await forAll(1500, (schema, prng) => {
    const message = randomMessage(schema, prng);
    assertEquals(fromJson(schema, JSON.parse(toJson(schema, message))), message);
  });
});

Deno.test("encode() writes the same bytes with specialized and generic codecs", async () => {
  await forAll(1500, (schema, prng) => {
    const message = randomMessage(schema, prng);
    assertEquals(encodeToBytes(schema, message), encodeToBytes(withGenericCodec(schema), message));
  });
});

Deno.test("decode() rejects mutated bytes only with MalformedBytesError, with either codec", async () => {
  let refused = 0;
  await forAll(4000, (schema, prng) => {
    let bytes = encodeToBytes(schema, randomMessage(schema, prng));
    for (let i = prng.between(1, 4); i > 0 && bytes.length > 0; i--) {
      bytes[prng.between(0, bytes.length)] = prng.between(0, 256);
    }
    if (prng.chance(0.3)) bytes = bytes.subarray(0, prng.between(0, bytes.length + 1));
    const result = outcome(schema, bytes);
    assertEquals(result, outcome(withGenericCodec(schema), bytes));
    if (typeof result === "string") refused++;
  });
  assertEquals(refused > 500, true);
});

Deno.test("decode() merges concatenated messages alike with either codec", async () => {
  await forAll(1500, (schema, prng) => {
    const first = encodeToBytes(schema, randomMessage(schema, prng));
    const second = encodeToBytes(schema, randomMessage(schema, prng));
    const both = new Uint8Array([...first, ...second]);
    assertEquals(decode(schema, both), decode(withGenericCodec(schema), both));
  });
});

Deno.test("decode() rejects random bytes only with MalformedBytesError", async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom(...ALL_SCHEMAS),
      fc.uint8Array({ maxLength: 64 }),
      (schema, bytes) => {
        assertEquals(outcome(schema, bytes), outcome(withGenericCodec(schema), bytes));
      },
    ),
    { numRuns: sized(400, 4000) },
  );
});
