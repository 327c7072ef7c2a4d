/** The tag of Deno's class, by which an instance of any copy of this package is recognized too. */
const U64_NAME = "Deno.KvU64";

/** The class for runtimes that have none. */
const PortableU64 = class KvU64 {
  static {
    // These are not declared, so that the type stays equal to Deno's.
    Object.defineProperties(this.prototype, {
      [Symbol.toStringTag]: { value: U64_NAME },
      valueOf: {
        value(this: KvU64): bigint {
          return this.value;
        },
      },
      toString: {
        value(this: KvU64): string {
          return String(this.value);
        },
      },
    });
  }

  readonly value: bigint;

  constructor(value: bigint) {
    if (typeof value !== "bigint") {
      throw new TypeError(`A KvU64 takes a bigint, not a value of type ${typeof value}`);
    }
    if (value !== BigInt.asUintN(64, value)) {
      throw new RangeError("A KvU64 must be between 0 and 2n ** 64n - 1n");
    }
    this.value = value;
    Object.freeze(this);
  }
};

/** An unsigned 64-bit integer, which `sum`, `min` and `max` change atomically. */
export interface KvU64 {
  /** The number. */
  readonly value: bigint;
}

/**
 * Wraps a number as a counter for `sum`, `min` and `max`. It has that meaning only
 * as a whole value, not inside an object. The constructor throws a `RangeError` if the number is
 * negative or needs more than 64 bits. On Deno, this is `Deno.KvU64` itself.
 *
 * @example Read a counter
 * ```ts
 * import { KvU64, openKv } from "@kvorum/kvorum/kv";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * using kv = await openKv(cluster.client);
 * await kv.atomic().set(["visits"], new KvU64(1n)).sum(["visits"], 2n).commit();
 * console.log((await kv.get<KvU64>(["visits"])).value?.value); // 3n
 * ```
 */
export const KvU64: { new (value: bigint): KvU64; readonly prototype: KvU64 } =
  Reflect.get(globalThis, "Deno")?.KvU64 ?? PortableU64;

/** Whether a value is a `KvU64`. */
export function isU64(value: unknown): value is KvU64 {
  return typeof value === "object" && value !== null &&
    Reflect.get(value, Symbol.toStringTag) === U64_NAME;
}
