import { compareBytes, equalBytes } from "../../base/bytes.ts";
import type { KeyValue } from "../kv/key_value.ts";
import type { StandardSchema } from "./standard_schema.ts";
import { type Codec, codecOf, jsonCodec } from "./typed.ts";
import { TypedEntry, type TypedKeyValue } from "./typed_entry.ts";

/** Decodes stored values: a codec, or a Standard Schema such as Zod's, which validates JSON. */
export type ValueType<T> = Pick<Codec<T>, "decode"> | StandardSchema<unknown, T>;

/** Returns the decoder for a codec or schema. The default decodes JSON. */
export function decoderOf<T>(type: ValueType<T> = jsonCodec<T>()): Pick<Codec<T>, "decode"> {
  return codecOf(type as Codec<T, unknown> | StandardSchema<unknown, T>);
}

/** One version of a key, with its decoded entry or its decoding error. */
interface Decoded<T> {
  readonly kv: KeyValue;
  readonly entry: TypedKeyValue<T> | null;
  readonly error: Error | null;
}

/** The decoded entries in key order, and an error if any value could not be decoded. */
interface DecodedList<T> {
  readonly entries: readonly TypedKeyValue<T>[];
  readonly error: Error | null;
}

/**
 * Decodes the keys of a live view, each version once. User interfaces compare by identity, so an
 * unchanged entry or list stays the same object, also after the view has reloaded.
 */
export class TypedList<T> {
  readonly #decoder: Pick<Codec<T>, "decode">;
  readonly #onInvalid: ((error: unknown, kv: KeyValue) => void) | undefined;
  readonly #decoded = new Map<string, Decoded<T>>();
  #entries: readonly TypedKeyValue<T>[] = [];

  constructor(
    type: ValueType<T> | undefined,
    onInvalid?: (error: unknown, kv: KeyValue) => void,
  ) {
    this.#decoder = decoderOf(type);
    this.#onInvalid = onInvalid;
  }

  /** Returns the list for the view's current keys. */
  update(keys: ReadonlyMap<string, KeyValue>): DecodedList<T> {
    for (const name of this.#decoded.keys()) {
      if (!keys.has(name)) this.#decoded.delete(name);
    }
    const entries: TypedKeyValue<T>[] = [];
    let error: Error | null = null;
    for (const [name, kv] of keys) {
      let decoded = this.#decoded.get(name);
      if (decoded === undefined || !isSameVersion(decoded.kv, kv)) {
        decoded = this.#decodeKey(kv);
        this.#decoded.set(name, decoded);
      }
      if (decoded.entry !== null) entries.push(decoded.entry);
      error ??= decoded.error;
    }
    entries.sort((a, b) => compareBytes(a.key, b.key));
    const isUnchanged = entries.length === this.#entries.length &&
      entries.every((entry, i) => entry === this.#entries[i]);
    if (!isUnchanged) this.#entries = entries;
    return { entries: this.#entries, error };
  }

  #decodeKey(kv: KeyValue): Decoded<T> {
    try {
      return { kv, entry: new TypedEntry(kv, this.#decoder.decode(kv.value)), error: null };
    } catch (cause) {
      this.#onInvalid?.(cause, kv);
      const message = `Cannot decode the value written at revision ${kv.modRevision}`;
      return { kv, entry: null, error: new TypeError(message, { cause }) };
    }
  }
}

/** A restored cluster uses revisions again, so equal revisions do not prove equal contents. */
function isSameVersion(a: KeyValue, b: KeyValue): boolean {
  if (a === b) return true;
  return a.modRevision === b.modRevision && a.createRevision === b.createRevision &&
    a.version === b.version && a.lease === b.lease && equalBytes(a.value, b.value);
}
