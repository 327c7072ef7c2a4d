import { getOrInsert } from "../base/maps.ts";
import type { Field, MessageSchema } from "./schema.ts";

/** The names of a field in JSON. */
export interface JsonNames {
  /** The name in the .proto file and in the JSON that we write. */
  readonly name: string;
  /** The name in lower camel case, which JSON may also use. */
  readonly jsonName: string;
  /** What precedes the value in JSON: the quoted name and a colon. */
  readonly prefix: string;
  /** The names of an enum's values by number. */
  readonly valueNames: ReadonlyMap<number, string>;
}

/** Cached apart from the schemas, because most clients never use JSON. */
const names = new WeakMap<Field, JsonNames>();
const fields = new WeakMap<MessageSchema<object>, ReadonlyMap<string, Field>>();

/** The names of a field. */
export function jsonNamesOf(field: Field): JsonNames {
  return getOrInsert(names, field, toNames);
}

/** The fields of a message by each of their two names. */
export function fieldsByJsonName(schema: MessageSchema<object>): ReadonlyMap<string, Field> {
  const entriesOf = (field: Field): [string, Field][] => {
    const { name, jsonName } = jsonNamesOf(field);
    return [[name, field], [jsonName, field]];
  };
  return getOrInsert(fields, schema, () => new Map(schema.fields.flatMap(entriesOf)));
}

function toNames({ key, protoName, values = {} }: Field): JsonNames {
  const name = protoName ?? key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return {
    name,
    jsonName: name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
    prefix: `"${name}":`,
    valueNames: new Map(Object.entries(values).map(([value, number]) => [number, value])),
  };
}
