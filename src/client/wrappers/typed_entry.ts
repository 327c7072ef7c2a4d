import type { KeyValue } from "../kv/key_value.ts";

/** The properties of {@linkcode KeyValue} that do not depend on the value's type. */
export type Untyped =
  | "key"
  | "name"
  | "createRevision"
  | "modRevision"
  | "version"
  | "lease"
  | "toJSON";

/** A key with its decoded value. */
export interface TypedKeyValue<T> extends Pick<KeyValue, Untyped> {
  /** The decoded value. */
  readonly value: T;
}

/** A {@linkcode TypedKeyValue} that can be passed to `JSON.stringify`. */
export class TypedEntry<T> implements TypedKeyValue<T> {
  readonly key: Uint8Array;
  readonly name: string;
  readonly value: T;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;

  constructor(kv: KeyValue, value: T) {
    this.key = kv.key;
    this.name = kv.name;
    this.value = value;
    this.createRevision = kv.createRevision;
    this.modRevision = kv.modRevision;
    this.version = kv.version;
    this.lease = kv.lease;
  }

  toJSON(): Readonly<Record<string, unknown>> {
    const { key: _, lease, ...rest } = this;
    return { ...rest, lease: lease.toString(16) };
  }
}
