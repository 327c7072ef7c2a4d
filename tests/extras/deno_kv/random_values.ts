/** Seeded keys and values of every type that Deno KV stores. It runs on every runtime. */
import type { Prng } from "../../../src/base/prng.ts";

export function one<T>(prng: Prng, items: readonly T[]): T {
  return items[Math.floor(prng.next() * items.length)];
}

export function some<T>(prng: Prng, countMax: number, make: () => T): T[] {
  return Array.from({ length: Math.floor(prng.next() * (countMax + 1)) }, make);
}

const STRINGS = [
  "",
  "a",
  "a\0b",
  "é",
  "\ufeffx",
  "😀",
  "日本",
  "0",
  "7",
  "__proto__",
  "4294967295",
];
const NUMBERS = [0, -0, 1, -1, 0.5, 2 ** 30, 2 ** 31, -(2 ** 31), 1e300, NaN, Infinity, -Infinity];
const BIGINTS = [0n, 1n, -1n, 255n, -256n, 2n ** 64n - 1n, 2n ** 64n, -(2n ** 64n), 7n ** 90n];
const VIEWS = [
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float16Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
  DataView,
];

function bytes(prng: Prng) {
  return Uint8Array.from(some(prng, 3, () => one(prng, [0, 1, 254, 255])));
}

export function randomPart(prng: Prng): unknown {
  return one<unknown>(
    prng,
    one<unknown[]>(prng, [STRINGS, NUMBERS, BIGINTS, [true, false], [bytes(prng)]]),
  );
}

export function randomValue(prng: Prng, depth = 3, seen: object[] = []): unknown {
  const inner = () => randomValue(prng, depth - 1, seen);
  const text = () => some(prng, 3, () => one(prng, [...STRINGS, "\ud800"])).join("");
  const keep = <T extends object>(object: T) => (seen.push(object), object);
  const withProperties = (object: object) => {
    for (const name of some(prng, 3, () => one(prng, STRINGS))) {
      const plain = { enumerable: true, configurable: true, writable: true };
      Object.defineProperty(object, name, { value: inner(), ...plain });
    }
    return object;
  };
  const leaves = [
    () => randomPart(prng),
    text,
    () => one(prng, [null, undefined]),
    () => keep(new Date(one(prng, [0, 1e12, -5]))),
    () => keep(one(prng, [() => /a.b/gi, () => /é/dmsuy, () => /[\p{L}]/v])()),
    () => keep(Object(one<unknown>(prng, [true, false, 1.5, -7n, "é😀"]))),
    () => seen.length > 0 ? one(prng, seen) : null,
    () => {
      const shared = seen.find((it) => it instanceof ArrayBuffer) as ArrayBuffer;
      const buffer = shared ?? keep(Uint8Array.from({ length: 32 }, (_, at) => at).buffer);
      return keep(new (one(prng, VIEWS) as typeof Int8Array)(buffer, 8, 2));
    },
  ];
  const containers = [
    () => withProperties(keep({})),
    () => {
      const array = keep<unknown[]>([]);
      array.push(...some(prng, 4, inner));
      if (prng.chance(0.2)) array.length += 3;
      return prng.chance(0.3) ? withProperties(array) : array;
    },
    () => some(prng, 3, inner).reduce((set: Set<unknown>, it) => set.add(it), keep(new Set())),
    () =>
      some(prng, 3, inner).reduce(
        (map: Map<unknown, unknown>, it) => map.set(it, inner()),
        keep(new Map()),
      ),
    () => {
      const error = new (one(prng, [Error, TypeError, RangeError, URIError]))(text(), {
        cause: inner(),
      });
      return Object.assign(error, { stack: "a stack" });
    },
  ];
  return one(prng, depth > 0 && prng.chance(0.6) ? containers : leaves)();
}

/** A text that differs for any two values that a program can tell apart. */
export function describe(value: unknown, seen: unknown[] = []): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null) {
    return Object.is(value, -0) ? "-0" : `${typeof value}:${String(value)}`;
  }
  if (seen.includes(value)) return `#${seen.indexOf(value)}`;
  seen.push(value);
  const of = (...parts: unknown[]) => parts.map((part) => describe(part, seen)).join();
  const name = Object.prototype.toString.call(value).slice(8, -1);
  if (value instanceof ArrayBuffer) return `${name}(${new Uint8Array(value)})`;
  if (ArrayBuffer.isView(value)) {
    return `${name}(${of(value.buffer, value.byteOffset, value.byteLength)})`;
  }
  if (value instanceof Error) {
    return `${value.name}(${of(value.message, value.stack, value.cause)})`;
  }
  if (value instanceof Map) return `Map(${of(...[...value].flat())})`;
  if (value instanceof Set) return `Set(${of(...value)})`;
  if (value instanceof RegExp) return String(value);
  if (name !== "Object" && name !== "Array") return `${name}(${of(value.valueOf())})`;
  const isPlain = Object.getPrototypeOf(value) === (name === "Array" ? Array : Object).prototype;
  const properties = Object.getOwnPropertyNames(value).map((it) => of(it, Reflect.get(value, it)));
  return `${name}${isPlain ? "" : "?"}{${properties}}`;
}
