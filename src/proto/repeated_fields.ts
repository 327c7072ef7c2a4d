import { getOrInsert } from "../base/maps.ts";
import { schemaOf } from "./codec.ts";
import type { Field, MessageSchema } from "./schema.ts";

const known = new WeakMap<MessageSchema<object>, boolean>();

/**
 * Whether a message has repeated fields at any depth. Only those make a message large, so only such
 * messages are split for encoding in pieces.
 */
export function hasRepeatedFields(schema: MessageSchema<object>): boolean {
  return getOrInsert(known, schema, () => findRepeated(schema, new Set()));
}

/** The schema of a field's messages if they can be split, or null if they are written whole. */
export function splittableSchemaOf(field: Field): MessageSchema<object> | null {
  return field.kind === "message" && hasRepeatedFields(schemaOf(field)) ? schemaOf(field) : null;
}

function findRepeated(schema: MessageSchema<object>, seen: Set<MessageSchema<object>>): boolean {
  if (seen.has(schema)) return false;
  seen.add(schema);
  return schema.fields.some((field) =>
    field.repeated === true || field.schema !== undefined && findRepeated(field.schema(), seen)
  );
}
