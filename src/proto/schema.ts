/**
 * The proto module defines the messages and calls of etcd's API, and the commands of the log. Each
 * message is a `MessageSchema`, which drives the protobuf codec (`codec.ts`) and the JSON codec
 * (`json.ts`). `defineMessage` infers a message's type from its fields. A message has an explicit
 * interface instead if it is recursive, has a specialized codec, or shows in the public API, where
 * JSR forbids inference. `rpc.ts` describes calls.
 */
import type { ByteWriter } from "../base/byte_writer.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { WireReader } from "./wire_reader.ts";
import * as WireType from "./wire_type.ts";

/**
 * The type of a field. Numbers must be safe integers, except that `int64Clamped`, used for values
 * that are only compared, saturates. 64-bit IDs (`…Id`) are exact, as `bigint`.
 */
export type FieldKind =
  | "bytes"
  | "string"
  | "bool"
  | "int64"
  | "int64Clamped"
  | "uint64"
  | "int64Id"
  | "uint64Id"
  | "uint32"
  | "enum"
  | "message";

/** One field of a message, ready for the codecs. `V` is the type of its value. */
export interface FieldSpec<V> {
  /** The message property that holds the value. The schema's constructor sets it. */
  key: string;
  readonly kind: FieldKind;
  readonly number: number;
  /** The tag before one value: the field number and the wire type. */
  readonly valueTag: number;
  /** The tag before the whole field. It differs from `valueTag` for packed repeated numbers. */
  readonly tag: number;
  /** The default value, or undefined for a field that is absent by default. */
  readonly zero: V | undefined;
  /** Whether the value is an array. */
  readonly repeated: boolean;
  /** The full name of the field's oneof group, if any. */
  readonly oneof: string | undefined;
  /** The schema of a message. A function, because messages may contain each other. */
  readonly schema: (() => MessageSchema<object>) | undefined;
  /** The values of an enum by name. */
  readonly values: Readonly<Record<string, number>> | undefined;
  /** The name in the .proto file, where it is not the property's name in snake case. */
  readonly protoName: string | undefined;
}

/** A field that is absent by default: a nested message, or a member of a oneof group. */
export type OptionalSpec<V> =
  & FieldSpec<V>
  & ({ readonly kind: "message" } | { readonly oneof: string });

/** A field of any type. */
export type Field = FieldSpec<unknown>;

/** A specialized protobuf codec for one message; see `fast_codecs.ts`. */
interface Codec<T> {
  /** A message with no field set. */
  zero(): T;
  /** Reads the rest of the reader's current message into `message`. */
  merge(message: T, reader: WireReader): void;
  /** Appends a message's fields. */
  write(message: T, writer: ByteWriter): void;
}

/** A message that carries its own protobuf encoding, so that it need not be encoded again. */
export interface EncodedMessage {
  readonly encoded: Uint8Array;
}

/** The specifications of all fields of `T`, in declaration order. */
export type FieldSpecs<T> = { readonly [K in keyof T]-?: FieldSpec<Required<T>[K]> };

/** The description of one message type, for the codecs. */
export class MessageSchema<T extends object> {
  /** The fields in declaration order. */
  readonly fields: readonly Field[];
  /** The fields by their numbers; most numbers have none. */
  readonly byNumber: readonly (Field | undefined)[];
  /** The default values of the fields that have one. */
  readonly empty: Readonly<Record<string, unknown>>;
  /** The specialized codec. Where one of its functions is undefined, the generic code runs. */
  readonly codec: { [K in keyof Codec<T>]: Codec<T>[K] | undefined };

  /**
   * @param specs The fields, or a function that returns them, which lets bundlers drop an unused
   * schema that is marked as pure.
   * @param codec Specialized functions that replace the generic code.
   */
  constructor(specs: FieldSpecs<T> | (() => FieldSpecs<T>), codec: Partial<Codec<T>> = {}) {
    const fields = Object.entries<Field>(typeof specs === "function" ? specs() : specs);
    const byNumber: (Field | undefined)[] = [];
    const empty: Record<string, unknown> = {};
    for (const [key, field] of fields) {
      field.key = key;
      byNumber[field.number] = field;
      if (field.zero !== undefined) empty[key] = field.zero;
    }
    this.fields = fields.map(([, field]) => field);
    this.byNumber = byNumber;
    this.empty = empty;
    // All three properties are always set, so that every codec has the same hidden class.
    this.codec = { zero: codec.zero, merge: codec.merge, write: codec.write };
  }
}

type ValueOf<F> = F extends FieldSpec<infer V> ? V : never;

/** The message that has the fields `F`. */
type MessageWith<F> =
  & { [K in keyof F as F[K] extends OptionalSpec<unknown> ? never : K]: ValueOf<F[K]> }
  & { [K in keyof F as F[K] extends OptionalSpec<unknown> ? K : never]?: ValueOf<F[K]> };

/** The type of the messages of a schema. */
export type MessageOf<S> = S extends MessageSchema<infer T> ? T : never;

/** Declares a message. `specs` is a function, so that bundlers can drop an unused schema. */
export function defineMessage<F extends Record<string, Field>>(
  specs: () => F,
): MessageSchema<MessageWith<F>> {
  return new MessageSchema(specs() as unknown as FieldSpecs<MessageWith<F>>);
}

function field<V>(
  wireType: number,
  kind: FieldKind,
  number: number,
  zero: V | undefined,
  protoName?: string,
  schema?: () => MessageSchema<object>,
  values?: Readonly<Record<string, number>>,
): FieldSpec<V> {
  const tag = number * 8 + wireType;
  // Every property is always set: with one hidden class, the codecs are twice as fast.
  return {
    key: "",
    kind,
    number,
    valueTag: tag,
    tag,
    zero,
    repeated: false,
    oneof: undefined,
    schema,
    values,
    protoName,
  };
}

/** Creates the function that declares fields of one kind, by number and optional .proto name. */
function fields<V>(
  kind: FieldKind,
  zero: V,
  wireType: number = WireType.VARINT,
): (number: number, protoName?: string) => FieldSpec<V> {
  return (number, protoName) => field(wireType, kind, number, zero, protoName);
}

/** A field of bytes. */
export const bytes = fields("bytes", EMPTY_BYTES, WireType.LENGTH);
/** A field of text. */
export const string = fields("string", "", WireType.LENGTH);
/** A field that is true or false. */
export const bool = fields<boolean>("bool", false);
/** A signed number that must be a safe integer. */
export const int64 = fields("int64", 0);
/** A signed number that is only compared; it saturates at the largest safe integers. */
export const int64Clamped = fields("int64Clamped", 0);
/** A number that must be a safe integer and not negative. */
export const uint64 = fields("uint64", 0);
/** A signed 64-bit identifier. */
export const int64Id = fields("int64Id", 0n);
/** An unsigned 64-bit identifier. */
export const uint64Id = fields("uint64Id", 0n);
/** An unsigned number of 32 bits. */
export const uint32 = fields("uint32", 0);

/** One of `values`, by number. */
export function enumeration(
  number: number,
  values: Readonly<Record<string, number>>,
  protoName?: string,
): FieldSpec<number> {
  return field(WireType.VARINT, "enum", number, 0, protoName, undefined, values);
}

/** A nested message. */
export function message<V extends object>(
  number: number,
  schema: () => MessageSchema<V>,
  protoName?: string,
): OptionalSpec<V> {
  return field<V>(WireType.LENGTH, "message", number, undefined, protoName, schema) as OptionalSpec<
    V
  >;
}

/** A repeated field of `spec`. */
export function repeated<V>(spec: FieldSpec<V>): FieldSpec<V[]> {
  return Object.assign(spec, { zero: [], repeated: true, tag: spec.number * 8 + WireType.LENGTH });
}

/** `spec` as a member of the group `oneof`. */
export function oneof<V>(oneof: string, spec: FieldSpec<V>): OptionalSpec<V> {
  return Object.assign(spec, { zero: undefined, oneof });
}
