import { assert, assertEquals } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { equalBytes } from "../../src/base/bytes.ts";
import { decodeUtf8, encodeUtf8 } from "../../src/base/utf8.ts";

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const encoder = new TextEncoder();

/** Bytes biased toward UTF-8 lead and continuation bytes. */
const bytes = fc.array(
  fc.oneof(fc.integer({ min: 0x80, max: 0xff }), fc.constantFrom(0x41, 0xe0, 0xed, 0xf0, 0xf4)),
  { maxLength: 12 },
);

Deno.test("decodeUtf8() replaces malformed bytes as TextDecoder does", async () => {
  await fc.assert(
    fc.property(bytes, (list) => {
      const input = Uint8Array.from(list);
      assertEquals(decodeUtf8(input), decoder.decode(input));
    }),
    { numRuns: 3000 },
  );
});

Deno.test("encodeUtf8() matches TextEncoder, including for lone surrogates", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 0, max: 0x10ffff })).map((points) =>
        String.fromCodePoint(...points)
      ),
      fc.integer({ min: 0xd700, max: 0xe000 }),
      (text, unit) => {
        for (
          const each of [text, text + String.fromCharCode(unit), String.fromCharCode(unit) + text]
        ) {
          assert(equalBytes(encodeUtf8(each), encoder.encode(each)), JSON.stringify(each));
        }
      },
    ),
    { numRuns: 1000 },
  );
});

Deno.test("decodeUtf8() decodes long strings", () => {
  const text = "naïve 𝄞 ".repeat(5000);
  assertEquals(decodeUtf8(encodeUtf8(text)), text);
});
