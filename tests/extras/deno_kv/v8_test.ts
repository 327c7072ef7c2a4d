import { assert, assertEquals, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { SeededPrng } from "../../../src/base/prng.ts";
import { decodeV8 as decodeWith } from "../../../src/extras/deno_kv/v8_decoder.ts";
import { encodeV8 } from "../../../src/extras/deno_kv/v8_encoder.ts";
import { describe, one, randomValue } from "./random_values.ts";
import { sized } from "../../support/size.ts";

// The functions with which Deno KV stores values.
const { serialize, deserialize } = Deno[Deno.internal].core;
const decodeV8 = (bytes: Uint8Array) => decodeWith(bytes, (record) => record);
const encode = (value: unknown) => encodeV8(value, 65_536)!;

Deno.test("encodeV8() and decodeV8() agree with V8 on random values", () => {
  for (let seed = 1; seed <= sized(500, 3_000); seed++) {
    const value = randomValue(new SeededPrng(seed));
    const ofV8 = serialize(value, { forStorage: true });
    const expected = describe(deserialize(ofV8, { forStorage: true }));
    assertEquals(describe(decodeV8(ofV8)), expected, `reading seed ${seed}`);
    const ours = encode(value).slice();
    assertEquals(
      describe(deserialize(ours, { forStorage: true })),
      expected,
      `writing seed ${seed}`,
    );
  }
});

Deno.test("decodeV8() returns a value or throws a TypeError for any corruption", () => {
  const prng = new SeededPrng(1);
  let rejected = 0;
  for (let round = 0; round < sized(2_000, 20_000); round++) {
    const bytes = [...encode(randomValue(prng))];
    const insert = one(prng, [
      [],
      [one(prng, bytes)],
      [prng.between(0, 255)],
      [255, 255, 255, 127],
    ]);
    bytes.splice(prng.between(2, bytes.length), one(prng, [0, 1, 1, 99]), ...insert);
    try {
      decodeV8(Uint8Array.from(bytes));
    } catch (error) {
      assert(
        String(error).startsWith("TypeError: Cannot decode the stored value: "),
        `${error}: ${bytes}`,
      );
      rejected++;
    }
  }
  assert(rejected > sized(500, 5_000), String(rejected));
});

Deno.test("encodeV8() and decodeV8() bound nesting and size", () => {
  const nested = (depth: number) => Array.from({ length: depth }).reduce((inner) => [inner], 1);
  assertEquals(JSON.stringify(decodeV8(encode(nested(1_000)))).length, 2_001);
  assertThrows(() => encode(nested(1_001)), TypeError, "1000 levels");
  assertThrows(() => decodeV8(serialize(nested(1_001))), TypeError, "1000 levels");
  assertEquals([encode("x".repeat(65_530)).length, encode("x".repeat(65_531))], [65_536, null]);
  assertEquals((decodeV8(encode(new Array(2 ** 32 - 1))) as unknown[]).length, 2 ** 32 - 1);
  assertThrows(() => decodeV8(Uint8Array.of(255, 17, 48)), TypeError, "format 17");
});

Deno.test("encodeV8() rejects what it cannot copy, and stores only a Buffer's own bytes", () => {
  const opaque = [
    Promise.resolve(),
    new WeakMap(),
    new Blob([]),
    [].values(),
    [].values().map(String),
    Symbol(),
    new ReadableStream(),
    new WritableStream(),
    new TransformStream(),
    new DisposableStack(),
    new WebAssembly.Memory({ initial: 0 }),
    new WebAssembly.Module(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0)),
  ];
  for (const value of opaque) {
    assertThrows(() => encode({ value }), TypeError, "could not be cloned");
  }
  const pool = Buffer.from("secret-own-secret");
  const [copy] = decodeV8(encode([pool.subarray(7, 10)])) as Uint8Array[];
  assertEquals(new TextDecoder().decode(copy.buffer), "own");
});

Deno.test("decodeV8() keeps a buffer resizable", () => {
  const view = new Uint8Array(new ArrayBuffer(2, { maxByteLength: 8 }));
  const [copy] = decodeV8(serialize([view])) as Uint8Array<ArrayBuffer>[];
  copy.buffer.resize(8);
  assertEquals([copy.length, deserialize(encode(view.buffer).slice()).maxByteLength], [8, 8]);
});

Deno.test("encodeV8() stores the state of a built-in class whose subclass has another name", () => {
  const pairs = [[Date, 5], [RegExp, "a"], [Error, "a"], [Set, [1]], [Map, [[1, 2]]]];
  for (const [Base, state] of pairs) {
    const Renamed = class extends Base {
      get [Symbol.toStringTag]() {
        return "Renamed";
      }
    };
    const value = new Renamed(state);
    assertEquals(decodeV8(encodeV8(value, 65_536)!), structuredClone(value));
  }
});

Deno.test("encodeV8() keeps values apart if a getter encodes another one", () => {
  const earlier = encodeV8("earlier", 100)!;
  const outer = encodeV8({
    get inner() {
      return decodeV8(encodeV8("inner", 100)!);
    },
  }, 100)!;
  assertEquals([decodeV8(earlier), decodeV8(outer)], ["earlier", { inner: "inner" }]);
});

Deno.test("decodeV8() keeps a property named __proto__, and the object's prototype", () => {
  const bytes = serialize(JSON.parse('{ "__proto__": { "isAdmin": true } }'));
  // Deno lacks this setter, which Node.js and browsers have.
  const before = Object.getOwnPropertyDescriptor(Object.prototype, "__proto__");
  Object.defineProperty(Object.prototype, "__proto__", {
    configurable: true,
    set(prototype) {
      Object.setPrototypeOf(this, prototype);
    },
  });
  try {
    const value = decodeV8(bytes);
    assertEquals([Object.keys(value), value.isAdmin], [["__proto__"], undefined]);
  } finally {
    if (before === undefined) Reflect.deleteProperty(Object.prototype, "__proto__");
    else Object.defineProperty(Object.prototype, "__proto__", before);
  }
});
