/**
 * The constants of V8's serialization format, in which Deno KV stores values. Ref: V8,
 * value-serializer.cc.
 */

/** The first byte of a value. Its format version follows. */
export const HEADER = 0xff;
/** The newest version that every supported runtime reads. */
export const VERSION_WRITTEN = 15;
export const VERSION_MIN = 13;
/** Version 16 differs from 15 only for buffers above 4 GiB. */
export const VERSION_MAX = 16;
/** The first version in which a view has flags. */
export const VERSION_VIEW_FLAGS = 14;

/** How deeply values may nest. It keeps the recursion within the stack of every runtime. */
export const DEPTH_MAX = 1_000;

/** The byte that starts or ends each kind of value, as a character. */
export const Tag = {
  Padding: "\0",
  Undefined: "_",
  Null: "0",
  True: "T",
  False: "F",
  Int32: "I",
  Uint32: "U",
  Double: "N",
  BigInt: "Z",
  Latin1String: '"',
  Utf16String: "c",
  Utf8String: "S",
  Reference: "^",
  Object: "o",
  ObjectEnd: "{",
  DenseArray: "A",
  DenseArrayEnd: "$",
  SparseArray: "a",
  SparseArrayEnd: "@",
  Hole: "-",
  Date: "D",
  TrueObject: "y",
  FalseObject: "x",
  NumberObject: "n",
  BigIntObject: "z",
  StringObject: "s",
  RegExp: "R",
  Map: ";",
  MapEnd: ":",
  Set: "'",
  SetEnd: ",",
  ArrayBuffer: "B",
  ResizableArrayBuffer: "~",
  View: "V",
  Error: "r",
  HostObject: "\\",
} as const;

/** The tags inside an error. */
export const ErrorTag = { Message: "m", Stack: "s", Cause: "c", End: "." } as const;

/** The classes of errors by their tag. Any other error is read as an `Error`. */
export const ERROR_CLASSES: ReadonlyMap<string, ErrorConstructor> = new Map([
  ["E", EvalError],
  ["R", RangeError],
  ["F", ReferenceError],
  ["S", SyntaxError],
  ["T", TypeError],
  ["U", URIError],
]);

/** The names of the views' classes by their tag. */
export const VIEW_NAMES: ReadonlyMap<string, string> = new Map([
  ["b", "Int8Array"],
  ["B", "Uint8Array"],
  ["C", "Uint8ClampedArray"],
  ["w", "Int16Array"],
  ["W", "Uint16Array"],
  ["d", "Int32Array"],
  ["D", "Uint32Array"],
  ["h", "Float16Array"],
  ["f", "Float32Array"],
  ["F", "Float64Array"],
  ["q", "BigInt64Array"],
  ["Q", "BigUint64Array"],
  ["?", "DataView"],
]);

/** The flags of a view. */
export const VIEW_TRACKS_LENGTH = 1;
export const VIEW_IS_RESIZABLE = 2;

/** The flags of a regular expression, by bit. */
export const REGEXP_FLAGS = "gimyusldv";
