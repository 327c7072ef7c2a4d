import * as auth from "../../src/proto/auth.ts";
import * as cluster from "../../src/proto/cluster.ts";
import * as election from "../../src/proto/election.ts";
import * as feed from "../../src/proto/feed.ts";
import * as header from "../../src/proto/header.ts";
import * as health from "../../src/proto/health.ts";
import * as kv from "../../src/proto/kv.ts";
import * as kvConnect from "../../src/proto/kv_connect.ts";
import * as lease from "../../src/proto/lease.ts";
import * as lock from "../../src/proto/lock.ts";
import * as maintenance from "../../src/proto/maintenance.ts";
import { fullNameOf } from "./full_names.ts";
import * as rpc from "../../src/proto/rpc.ts";
import { type FieldSpec, type FieldSpecs, MessageSchema } from "../../src/proto/schema.ts";
import * as watch from "../../src/proto/watch.ts";
import { useRequestDecoders } from "../../src/proto/request_decoders.ts";
import { useResponseEncoders } from "../../src/proto/response_encoders.ts";

useRequestDecoders();
useResponseEncoders();

const MODULES: readonly Record<string, unknown>[] = [
  auth,
  cluster,
  election,
  feed,
  header,
  health,
  kv,
  kvConnect,
  lease,
  lock,
  maintenance,
  watch,
];

/** The schemas of all messages. */
export const ALL_SCHEMAS: readonly MessageSchema<object>[] = MODULES.flatMap((module) =>
  Object.values(module).filter((value) => value instanceof MessageSchema)
);

/**
 * The schema with the given full name. Empty requests share one schema, as do header-only
 * responses, and responses that only list the members.
 */
export function schemaNamed(name: string): MessageSchema<object> {
  if (/\.Member(Remove|Update|Promote)Response$/.test(name)) return cluster.MemberListResponse;
  const schema = ALL_SCHEMAS.find((candidate) => fullNameOf(candidate) === name);
  return schema ?? (name.endsWith("Request") ? rpc.Empty : rpc.Done);
}

const generic = new Map<MessageSchema<object>, MessageSchema<object>>();

/** `schema` with its specialized codecs removed, recursively. */
export function withGenericCodec<T extends object>(schema: MessageSchema<T>): MessageSchema<T> {
  const known = generic.get(schema);
  if (known !== undefined) return known as MessageSchema<T>;
  const specs: Record<string, FieldSpec<unknown>> = {};
  for (const field of schema.fields) {
    const inner = field.schema;
    specs[field.key] = inner === undefined
      ? field
      : { ...field, schema: () => withGenericCodec(inner()) };
  }
  const stripped = new MessageSchema<T>(specs as FieldSpecs<T>);
  generic.set(schema, stripped);
  return stripped;
}
