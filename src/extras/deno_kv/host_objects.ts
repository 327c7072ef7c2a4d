/**
 * The objects that V8 leaves to its runtime. Deno stores a record that names the class, and Node.js
 * stores typed arrays itself. Ref: deno, libs/core/ops_builtin_v8.rs; node, lib/v8.js.
 */
import { type ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { KeyRecord } from "./crypto_keys.ts";

/**
 * Follows the tag of a host object if a record of Deno comes next. Node.js writes an index there.
 */
export const DENO_RECORD = 0xffff_ffff;

/** The classes of Node.js's views, by index. A `Buffer` is read as a `Uint8Array`. */
const NODE_VIEWS = [
  "Int8Array",
  "Uint8Array",
  "Uint8ClampedArray",
  "Int16Array",
  "Uint16Array",
  "Int32Array",
  "Uint32Array",
  "Float32Array",
  "Float64Array",
  "DataView",
  "Uint8Array",
  "BigInt64Array",
  "BigUint64Array",
  "Float16Array",
];

/** Supplies the key for a record. Web Crypto cannot create it while a value is being decoded. */
export type KeySource = (record: KeyRecord) => object;

/** Reads a view as Node.js writes it. */
export function readNodeView(index: number, reader: ByteReader): object {
  const name = NODE_VIEWS[index] ?? "such kind of view";
  const View = Reflect.get(globalThis, name);
  if (View === undefined) throw new MalformedBytesError(`this runtime has no ${name}`);
  return new View(new Uint8Array(reader.bytes()).buffer);
}

/** Creates the object that a record of Deno describes. */
export function fromDenoRecord(stored: unknown, keyOf: KeySource): object {
  const record = Object(stored);
  switch (record.type) {
    case "CryptoKey":
      return keyOf(record);
    case "DOMException": {
      const exception = new DOMException(record.message, record.name);
      const stack = { value: record.stack, writable: true, configurable: true };
      return Object.defineProperty(exception, "stack", stack);
    }
    case "Blob":
    case "File":
      throw new MalformedBytesError(
        `it holds a ${record.type}, whose bytes Deno keeps only in the process that wrote it`,
      );
    default:
      throw new MalformedBytesError(`it holds a ${record.type}, which only Deno can create`);
  }
}

/** The record in which Deno stores a `DOMException`. */
export function exceptionRecord({ message, name, stack }: DOMException): object {
  return { type: "DOMException", message, name, stack };
}
