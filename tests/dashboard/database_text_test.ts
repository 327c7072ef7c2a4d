// Checks the page's text for Deno KV keys and values against Deno's own codecs.
import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { serialize } from "node:v8";
import { keyText, parseKeyText } from "../../src/dashboard/databases/key_text.ts";
import { valueText } from "../../src/dashboard/databases/value_text.ts";
import { encodeKey } from "../../src/extras/deno_kv/keys.ts";
import { ValueEncoding } from "../../src/proto/kv_connect.ts";
import { SeededPrng } from "../../src/base/prng.ts";

const V8 = (value: unknown) => valueText(ValueEncoding.V8, new Uint8Array(serialize(value)));

Deno.test("keyText() writes each key part as JavaScript", () => {
  // The vectors are those of denokv's own codec.
  const rows: [number[], string][] = [
    [[0x02, 0x68, 0x65, 0x6c, 0x6c, 0x6f, 0x00], '["hello"]'],
    [[0x01, 0x01, 0x02, 0x00, 0xff, 0x07, 0x08, 0x00], "[new Uint8Array([1, 2, 0, 7, 8])]"],
    [[0x14, 0x15, 0x07, 0x13, 0xf8, 0x26, 0x27], "[0n, 7n, -7n, false, true]"],
    [[0x1d, 9, 1, 0, 0, 0, 0, 0, 0, 0, 0], `[${2n ** 64n}n]`],
    [[0x0b, 9 ^ 0xff, 0xfe, ...Array(8).fill(0xff)], `[${-(2n ** 64n)}n]`],
    [[0x21, 0xc0, 0x45, 0, 0, 0, 0, 0, 0], "[42]"],
    [[0x21, 0x3f, 0xba, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], "[-42]"],
    [[0x21, 0x7f, ...Array(7).fill(0xff)], "[-0]"],
    [[], "[]"],
    // Malformed keys are written as bytes.
    [[0x02, 0x68], "new Uint8Array([2, 104])"],
    [[0x99], "new Uint8Array([153])"],
  ];
  for (const [bytes, text] of rows) assertEquals(keyText(Uint8Array.from(bytes)), text);
});

Deno.test("valueText() writes an expression that evaluates to the same value", () => {
  const values = [
    undefined,
    null,
    true,
    false,
    0,
    -0,
    1,
    -1,
    2 ** 31,
    1.5,
    NaN,
    -Infinity,
    7n,
    -(2n ** 70n),
    "",
    "tea",
    "größer",
    "日本語 🙂",
    'say "no"\n',
    {},
    { a: 1, "b c": [1, "two", { three: 3 }], 7: null },
    [],
    [1, , 3],
    Object.assign([1, 2], { more: true }),
    [[[]]],
    new Date(0),
    /a\/b/gi,
    new Map<unknown, unknown>([["a", 1], [2, { b: 3 }]]),
    new Set([1, "x"]),
    Float64Array.of(1.5),
    BigInt64Array.of(-1n),
    Uint8Array.of(1, 2, 255),
    new Uint8Array(Uint8Array.of(1, 2, 3, 4).buffer, 1, 2),
    { long: "x".repeat(80), list: Array.from({ length: 30 }, (_, i) => ({ i })) },
  ];
  // The text is JavaScript, so eval is the reference.
  for (const value of values) assertEquals((0, eval)(`(${V8(value)})`), value, V8(value));
  assertEquals(V8(new TypeError("no")), 'new TypeError("no")');
  const circle: { self?: unknown } = {};
  circle.self = circle;
  assertStringIncludes(V8(circle), "reference to an earlier object");
  assertEquals(
    V8(Object.assign([], { 4_000_000: 1 })),
    "Object.assign(Array(4000001), { 4000000: 1 })",
  );
  // Deno lets V8 serialize views; Node serializes them itself.
  const written = Uint8Array.of(0xff, 15, 0x42, 3, 1, 2, 3, 0x56, 0x42, 1, 2, 0);
  assertEquals(valueText(ValueEncoding.V8, written), "new Uint8Array([2, 3])");
  assertEquals(
    valueText(ValueEncoding.LE64, Uint8Array.of(1, 1, 0, 0, 0, 0, 0, 0)),
    "new Deno.KvU64(257n)",
  );
  assertEquals(valueText(ValueEncoding.BYTES, Uint8Array.of(1)), "new Uint8Array([1])");
});

Deno.test("valueText() reports an unreadable value and never throws", () => {
  let deep: unknown = 1;
  for (let i = 0; i < 1_100; i++) deep = [deep];
  assertStringIncludes(V8(deep), "unsupported format");
  const whole = new Uint8Array(
    serialize({ a: [1, "two", new Map([[1, 2]])], b: Uint8Array.of(1) }),
  );
  const prng = new SeededPrng(7);
  for (let i = 0; i < 5_000; i++) {
    const bytes = whole.slice(0, 2 + prng.between(1, whole.length - 1));
    bytes[2 + prng.between(0, bytes.length - 2)] = prng.between(0, 256);
    assertEquals(typeof valueText(ValueEncoding.V8, bytes), "string");
  }
});

Deno.test("parseKeyText() reads what keyText() writes", () => {
  const key = ['a", ]n', -1.5e-9, -0, NaN, -Infinity, -7n, true, Uint8Array.of(0, 255)];
  assertEquals(parseKeyText(keyText(encodeKey(key))), key);
  assertEquals(["", "[]", "a b"].map(parseKeyText), [[], [], ["a b"]]);
  assertThrows(() => parseKeyText("[users]"), SyntaxError, "such as");
});
