import { decodeUtf8 } from "../../base/utf8.ts";
import type { KeyValue as WireKeyValue } from "../../proto/kv.ts";
import { toText } from "../data.ts";
import type { Jsonified } from "../json.ts";
import { isUtf8, withText } from "./text_bytes.ts";

/** The method that `console.log` calls in Deno, Node and Bun. */
const INSPECT: unique symbol = Symbol.for("nodejs.util.inspect.custom") as never;

/**
 * A key with its value and metadata at one revision.
 *
 * @example Read a value as JSON, text or bytes
 * ```ts
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * await client.put("settings/web", '{"port":8080}');
 *
 * const kv = (await client.get("settings/web"))!; // null for a missing key
 * const { port } = kv.json<{ port: number }>();
 * console.log(kv.name, port, kv.text(), kv.value.length);
 * console.log(kv.version, kv.modRevision === kv.createRevision); // 1 true: set once, never changed
 * ```
 */
export class KeyValue {
  /**
   * For the key as a string, use {@linkcode KeyValue.name}. This holds the key's bytes, and like
   * `value` is a view of a shared buffer. Both convert to their text, as in a template string,
   * if they are valid UTF-8.
   */
  readonly key: Uint8Array;
  /**
   * The value's bytes, as a view of a shared buffer. Copy it with `value.slice()` before using its
   * `buffer` or transferring it to another thread.
   */
  readonly value: Uint8Array;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** The revision that last modified the key. */
  readonly modRevision: number;
  /** The number of writes to the key since its creation, starting at 1. */
  readonly version: number;
  /** The ID of the key's lease, or 0 for none. */
  readonly lease: bigint;

  /**
   * Wraps a key from a response.
   * @internal
   */
  constructor(kv: WireKeyValue) {
    this.key = withText(kv.key);
    this.value = withText(kv.value);
    this.createRevision = kv.createRevision;
    this.modRevision = kv.modRevision;
    this.version = kv.version;
    this.lease = kv.lease;
  }

  /**
   * The key decoded as UTF-8. Keys that are not valid UTF-8 may share a name; compare `key`
   * instead.
   */
  get name(): string {
    return decodeUtf8(this.key);
  }

  /** Decodes the value as UTF-8, dropping a leading byte order mark. */
  text(): string {
    return toText(this.value);
  }

  /** The value's text, for use in template strings. Other bytes than UTF-8 appear as numbers. */
  toString(): string {
    return this.value.toString();
  }

  /** Returns the fields as strings and numbers, for `JSON.stringify`. */
  toJSON(): Readonly<Record<string, unknown>> {
    const { name, createRevision, modRevision, version } = this;
    const lease = this.lease.toString(16);
    return { name, value: this.text(), createRevision, modRevision, version, lease };
  }

  /** Formats the key for `console.log` in Deno, Node and Bun. */
  [INSPECT](): unknown {
    return this.toJSON();
  }

  /**
   * Parses the value as JSON. The type `T` is not checked, and a `Date` in it becomes a string.
   * @throws {SyntaxError} if the value is not valid JSON
   */
  json<T = unknown>(): Jsonified<T> {
    return JSON.parse(this.text());
  }
}

/** Wraps a key that may be missing. */
export function optionalKeyValue(kv: WireKeyValue | undefined): KeyValue | null {
  return kv === undefined ? null : new KeyValue(kv);
}

/**
 * A name that no other key has. It is `kv.name` if the key is valid UTF-8. Otherwise each byte from
 * 0x80 becomes the lone surrogate U+DC00 + byte, which no decoded text contains. Ref: PEP 383.
 */
export function distinctName({ key, name }: Pick<KeyValue, "key" | "name">): string {
  if (isUtf8(key, name)) return name;
  return Array.from(key, (byte) => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte)).join(
    "",
  );
}
