import { type ByteWriter, FullWriterError } from "../../base/byte_writer.ts";
import { keyRecord } from "./crypto_keys.ts";
import { bytesOfDouble } from "./doubles.ts";
import { DENO_RECORD, exceptionRecord } from "./host_objects.ts";
import { withScratchWriter } from "./scratch_writer.ts";
import {
  DEPTH_MAX,
  ERROR_CLASSES,
  ErrorTag,
  HEADER,
  REGEXP_FLAGS,
  Tag,
  VERSION_WRITTEN,
  VIEW_IS_RESIZABLE,
  VIEW_NAMES,
} from "./v8_format.ts";

/** The writer reserves up to this much beyond what it writes. */
const RESERVED_BYTES = 64;
/** V8 writes integers of this size as varints, and all other numbers as doubles. */
const INT32_MAX = 2 ** 31 - 1;
const ARRAY_INDEX = /^(0|[1-9]\d{0,9})$/;
/** Built-in classes whose state is not in their properties, so that a copy would be empty. */
const OPAQUE = new RegExp(
  "^(Promise|Weak\\w+|Symbol|SharedArrayBuffer|\\w*Generator|.* Iterator|Iterator Helper|" +
    "FinalizationRegistry|(Async)?DisposableStack|Module|(Temporal|Intl|WebAssembly)\\..*|" +
    "(Readable|Writable|Transform)Stream|MessagePort|Blob|File)$",
);
/** Built-in classes whose subclasses may hide them behind a `Symbol.toStringTag`. */
// deno-lint-ignore kvorum/simulated -- `instanceof Date` does not read the clock
const RENAMABLE = [Map, Set, Date, RegExp, Error, ArrayBuffer] as const;

/**
 * Serializes a value as V8 does.
 *
 * @returns null if it needs more than `bytesMax`. The work is bounded by that size.
 * @throws {TypeError} if the value holds something that cannot be stored, or nests too deeply
 */
export function encodeV8(value: unknown, bytesMax: number): Uint8Array | null {
  try {
    const bytes = withScratchWriter(bytesMax + RESERVED_BYTES, (writer) => {
      writer.byte(HEADER);
      writer.byte(VERSION_WRITTEN);
      new Encoder(writer).write(value);
    });
    return bytes.length > bytesMax ? null : bytes;
  } catch (error) {
    if (error instanceof FullWriterError) return null;
    throw error;
  }
}

class Encoder {
  readonly #writer: ByteWriter;
  /** The number of each object that has been written, for shared and circular references. */
  readonly #numbers = new Map<object, number>();
  #depth = 0;

  constructor(writer: ByteWriter) {
    this.#writer = writer;
  }

  write(value: unknown): void {
    switch (typeof value) {
      case "undefined":
        return this.#tag(Tag.Undefined);
      case "boolean":
        return this.#tag(value ? Tag.True : Tag.False);
      case "number":
        return this.#number(value);
      case "bigint":
        return this.#bigint(Tag.BigInt, value);
      case "string":
        return this.#string(value);
      case "object":
        return value === null ? this.#tag(Tag.Null) : this.#object(value);
      default:
        throw new TypeError(`Cannot store the value: a ${typeof value} could not be cloned`);
    }
  }

  #tag(tag: string, ...numbers: number[]): void {
    this.#writer.byte(tag.charCodeAt(0));
    for (const number of numbers) this.#writer.varint(number);
  }

  #number(value: number): void {
    if (Object.is(value, value | 0)) this.#tag(Tag.Int32, (value << 1 ^ value >> 31) >>> 0);
    else this.#double(Tag.Double, value);
  }

  #double(tag: string, value: number): void {
    this.#tag(tag);
    this.#writer.raw(bytesOfDouble(value));
  }

  /** The magnitude in 64-bit digits, least significant first, after its size and sign. */
  #bigint(tag: string, value: bigint): void {
    const hex = value === 0n ? "" : (value < 0n ? -value : value).toString(16);
    this.#tag(tag, 2 * 8 * Math.ceil(hex.length / 16) + (value < 0n ? 1 : 0));
    for (let end = hex.length; end > 0; end -= 16) {
      this.#writer.uint64(BigInt(`0x${hex.slice(Math.max(0, end - 16), end)}`));
    }
  }

  #string(text: string): void {
    const writer = this.#writer;
    if (!/[^\0-\xff]/.test(text)) {
      this.#tag(Tag.Latin1String, text.length);
      for (let at = 0; at < text.length; at++) writer.byte(text.charCodeAt(at));
      return;
    }
    const start = writer.length;
    this.#tag(Tag.Utf16String, 2 * text.length);
    // V8 aligns the code units, and this padding counts towards the size limit there too.
    if (writer.length % 2 === 1) {
      writer.length = start;
      this.#tag(Tag.Padding);
      this.#tag(Tag.Utf16String, 2 * text.length);
    }
    for (let at = 0; at < text.length; at++) {
      writer.byte(text.charCodeAt(at) & 0xff);
      writer.byte(text.charCodeAt(at) >> 8);
    }
  }

  #object(value: object): void {
    const number = this.#numbers.get(value);
    if (number !== undefined) return this.#tag(Tag.Reference, number);
    if (ArrayBuffer.isView(value)) return this.#view(value);
    if (++this.#depth > DEPTH_MAX) {
      throw new TypeError(`Cannot store the value: it nests more than ${DEPTH_MAX} levels deep`);
    }
    this.#numbers.set(value, this.#numbers.size);
    if (Array.isArray(value)) this.#array(value);
    else this.#instance(value);
    this.#depth--;
  }

  #instance(value: object): void {
    const name = classNameOf(value);
    switch (name) {
      case "Date":
        return this.#double(Tag.Date, (value as Date).getTime());
      case "Boolean":
        return this.#tag(value.valueOf() ? Tag.TrueObject : Tag.FalseObject);
      case "Number":
        return this.#double(Tag.NumberObject, Number(value));
      case "BigInt":
        return this.#bigint(Tag.BigIntObject, value.valueOf() as unknown as bigint);
      case "String":
        this.#tag(Tag.StringObject);
        return this.#string(String(value.valueOf()));
      case "RegExp":
        return this.#regExp(value as RegExp);
      case "Map":
        return this.#items(Tag.Map, [...value as Map<unknown, unknown>].flat(), Tag.MapEnd);
      case "Set":
        return this.#items(Tag.Set, [...value as Set<unknown>], Tag.SetEnd);
      case "ArrayBuffer":
        return this.#buffer(value as ArrayBuffer);
      case "Error":
        return this.#error(value as Error);
      case "DOMException":
        return this.#hostObject(exceptionRecord(value as DOMException));
      case "CryptoKey":
        return this.#hostObject(keyRecord(value as CryptoKey));
    }
    if (OPAQUE.test(name)) {
      throw new TypeError(`Cannot store the value: a ${name} could not be cloned`);
    }
    this.#tag(Tag.Object);
    const names = Object.keys(value);
    this.#properties(value, names);
    this.#tag(Tag.ObjectEnd, names.length);
  }

  #hostObject(record: object): void {
    this.#tag(Tag.HostObject, DENO_RECORD);
    this.write(record);
  }

  #properties(object: object, names: readonly string[]): void {
    for (const name of names) {
      this.write(ARRAY_INDEX.test(name) && Number(name) <= INT32_MAX ? Number(name) : name);
      this.write(Reflect.get(object, name));
    }
  }

  #array(array: readonly unknown[]): void {
    const { length } = array;
    let names = Object.keys(array);
    // Indexes come first and in order, so the last one shows whether any is missing.
    const isDense = length === 0 || names[length - 1] === String(length - 1);
    this.#tag(isDense ? Tag.DenseArray : Tag.SparseArray, length);
    if (isDense) {
      for (let at = 0; at < length; at++) this.write(array[at]);
      names = names.slice(length);
    }
    this.#properties(array, names);
    this.#tag(isDense ? Tag.DenseArrayEnd : Tag.SparseArrayEnd, names.length, length);
  }

  #items(start: string, items: readonly unknown[], end: string): void {
    this.#tag(start);
    for (const item of items) this.write(item);
    this.#tag(end, items.length);
  }

  #regExp({ source, flags }: RegExp): void {
    this.#tag(Tag.RegExp);
    this.#string(source);
    this.#writer.varint(
      [...flags].reduce((bits, flag) => bits | 1 << REGEXP_FLAGS.indexOf(flag), 0),
    );
  }

  #buffer(buffer: ArrayBuffer): void {
    const { byteLength, maxByteLength, resizable } = buffer;
    if (resizable) this.#tag(Tag.ResizableArrayBuffer, byteLength, maxByteLength);
    else this.#tag(Tag.ArrayBuffer, byteLength);
    this.#writer.raw(new Uint8Array(buffer));
  }

  /** A view follows its whole buffer. */
  #view(view: ArrayBufferView): void {
    // Safety: a `Buffer` of Node.js is a slice of a pool, whose other bytes belong to other values.
    const { buffer, byteOffset, byteLength } = "readUInt8" in view
      ? new Uint8Array(view as unknown as Uint8Array)
      : view;
    this.#object(buffer);
    this.#numbers.set(view, this.#numbers.size);
    const name = classNameOf(view);
    const [kind] = [...VIEW_NAMES].find(([, known]) => known === name) ?? [];
    if (kind === undefined) {
      throw new TypeError(`Cannot store the value: a ${name} could not be cloned`);
    }
    this.#tag(Tag.View);
    const flags = (buffer as ArrayBuffer).resizable ? VIEW_IS_RESIZABLE : 0;
    this.#tag(kind, byteOffset, byteLength, flags);
  }

  #error(error: Error): void {
    this.#tag(Tag.Error);
    for (const [tag, { name }] of ERROR_CLASSES) if (name === error.name) this.#tag(tag);
    // A subclass may compute its message in a getter.
    if (Object.hasOwn(error, "message") || error.message) {
      this.#tag(ErrorTag.Message);
      this.#string(String(error.message));
    }
    if (typeof error.stack === "string") {
      this.#tag(ErrorTag.Stack);
      this.#string(error.stack);
    }
    if (Object.hasOwn(error, "cause")) {
      this.#tag(ErrorTag.Cause);
      this.write(error.cause);
    }
    this.#tag(ErrorTag.End);
  }
}

/** The built-in class of an object of any realm, also if a subclass has another name. */
function classNameOf(value: object): string {
  if (Symbol.toStringTag in value) {
    if (value instanceof DOMException) return "DOMException";
    const base = RENAMABLE.find((known) => value instanceof known);
    if (base !== undefined) return base.name;
  }
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}
