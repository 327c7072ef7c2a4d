import { partitionPoint } from "../../base/binary_search.ts";
import { compareBytes, equalBytes } from "../../base/bytes.ts";
import type { KeyValue } from "../kv/key_value.ts";
import type { StandardSchema } from "./standard_schema.ts";
import { type Codec, codecOf, jsonCodec } from "./typed.ts";
import { TypedEntry, type TypedKeyValue } from "./typed_entry.ts";

/** Decodes stored values: a codec, or a Standard Schema such as Zod's, which validates JSON. */
export type ValueType<T> = Pick<Codec<T>, "decode"> | StandardSchema<unknown, T>;

/** Returns the decoder for a codec or schema. The default decodes JSON. */
export function decoderOf<T>(
  type: ValueType<T> = jsonCodec() as Codec<T>,
): Pick<Codec<T>, "decode"> {
  return codecOf(type as Codec<T, unknown> | StandardSchema<unknown, T>);
}

/** Each splice moves the rest of the list, so for more changes it is cheaper to sort it again. */
const SPLICES_MAX = 1_000;

/** One version of a key, with its decoded entry. That is null if the value is invalid. */
interface Decoded<T> {
  readonly kv: KeyValue;
  readonly entry: TypedKeyValue<T> | null;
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
  /** The errors among `#decoded`, by name. */
  readonly #errors = new Map<string, Error>();
  #entries: readonly TypedKeyValue<T>[] = [];

  constructor(
    type: ValueType<T> | undefined,
    onInvalid?: (error: unknown, kv: KeyValue) => void,
  ) {
    this.#decoder = decoderOf(type);
    this.#onInvalid = onInvalid;
  }

  /**
   * Returns the list for the view's current keys.
   * @param changed The names that may have changed since the last call, or null if any may have.
   */
  update(keys: ReadonlyMap<string, KeyValue>, changed: readonly string[] | null): DecodedList<T> {
    if (changed === null || changed.length > SPLICES_MAX) this.#rebuild(keys);
    else this.#splice(keys, changed);
    const [error = null] = this.#errors.values();
    return { entries: this.#entries, error };
  }

  #rebuild(keys: ReadonlyMap<string, KeyValue>): void {
    for (const name of this.#decoded.keys()) {
      if (!keys.has(name)) this.#refresh(name, undefined);
    }
    const entries: TypedKeyValue<T>[] = [];
    for (const [name, kv] of keys) {
      const entry = this.#refresh(name, kv);
      if (entry !== null) entries.push(entry);
    }
    entries.sort((a, b) => compareBytes(a.key, b.key));
    const isUnchanged = entries.length === this.#entries.length &&
      entries.every((entry, i) => entry === this.#entries[i]);
    if (!isUnchanged) this.#entries = entries;
  }

  #splice(keys: ReadonlyMap<string, KeyValue>, changed: readonly string[]): void {
    let entries: TypedKeyValue<T>[] | null = null;
    for (const name of changed) {
      const before = this.#decoded.get(name)?.entry ?? null;
      const after = this.#refresh(name, keys.get(name));
      const either = before ?? after;
      if (either === null || before === after) continue;
      entries ??= this.#entries.slice();
      const at = positionOf(entries, either.key);
      if (after === null) entries.splice(at, 1);
      else entries.splice(at, before === null ? 0 : 1, after);
    }
    this.#entries = entries ?? this.#entries;
  }

  /** Returns a key's entry, which it decodes if the version is new. Null if missing or invalid. */
  #refresh(name: string, kv: KeyValue | undefined): TypedKeyValue<T> | null {
    const known = this.#decoded.get(name);
    if (known && kv && isSameVersion(known.kv, kv)) return known.entry;
    this.#errors.delete(name);
    if (kv === undefined) {
      this.#decoded.delete(name);
      return null;
    }
    let entry: TypedKeyValue<T> | null = null;
    try {
      entry = new TypedEntry(kv, this.#decoder.decode(kv.value));
    } catch (cause) {
      this.#onInvalid?.(cause, kv);
      this.#errors.set(name, decodingError(kv, cause));
    }
    this.#decoded.set(name, { kv, entry });
    return entry;
  }
}

/** Messages end up in logs and a key may be a secret, so the key is a property of the error. */
function decodingError({ name, modRevision }: KeyValue, cause: unknown): Error {
  const message = `Cannot decode the value written at revision ${modRevision}`;
  return Object.assign(new TypeError(message, { cause }), { key: name });
}

/** The index of the first entry whose key is not below `key`. */
function positionOf(entries: readonly { readonly key: Uint8Array }[], key: Uint8Array): number {
  return partitionPoint(entries.length, (i) => compareBytes(entries[i].key, key) < 0);
}

/** A restored cluster uses revisions again, so equal revisions do not prove equal contents. */
function isSameVersion(a: KeyValue, b: KeyValue): boolean {
  if (a === b) return true;
  return a.modRevision === b.modRevision && a.createRevision === b.createRevision &&
    a.version === b.version && a.lease === b.lease && equalBytes(a.value, b.value);
}
