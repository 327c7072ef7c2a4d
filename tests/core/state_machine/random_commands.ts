/** Random commands over so few keys, leases and clients that they often collide. */
import fc from "../../support/packages/fast_check.ts";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { DATABASES_LEVEL } from "../../../src/base/level.ts";
import { entriesPrefix, recordKey } from "../../../src/core/state_machine/databases/layout.ts";
import { writeV8Number } from "../../../src/core/state_machine/databases/v8_number.ts";
import { toVersionstamp } from "../../../src/core/state_machine/databases/versionstamp.ts";
import { encodeMemberAttributes } from "../../../src/core/state_machine/member.ts";
import { AuthUserAddRequest } from "../../../src/proto/auth.ts";
import { AuthCommand } from "../../../src/proto/auth_command.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import {
  type Command,
  CommandKind,
  encodeNumberBody,
  type RequestIdentity,
} from "../../../src/proto/command.ts";
import { DatabaseRecord, DatabaseWriteRequest } from "../../../src/proto/database.ts";
import { AtomicWrite, Mutation, ValueEncoding } from "../../../src/proto/kv_connect.ts";
import * as kv from "../../../src/proto/kv.ts";
import * as make from "./batches.ts";

const key = fc.constantFrom("a", "b", "c", "d").map(make.bytes);
const rangeEnd = fc.constantFrom("", "", "c", "\0").map(make.bytes);
const value = fc.string({ maxLength: 40 }).map(make.bytes);
const leaseId = fc.constantFrom(1n, 2n, -3n);
const maybeLease = fc.constantFrom(0n, 0n, 1n, 2n, -3n);
const revision = fc.integer({ min: 0, max: 40 });

const putRequest = fc.record({
  key,
  value,
  lease: maybeLease,
  prevKv: fc.boolean(),
  ignoreValue: fc.constant(false),
  ignoreLease: fc.constant(false),
});
const keepingPut = fc.record({ key, prevKv: fc.boolean(), ignoreLease: fc.boolean() }).map((put) =>
  create(kv.PutRequest, { ...put, ignoreValue: true })
);
const deleteRequest = fc.record({ key, rangeEnd, prevKv: fc.boolean() });
const rangeRequest = fc.record({ key, rangeEnd, revision: fc.constantFrom(0, 0, 3) })
  .map((fields) => create(kv.RangeRequest, fields));
const compare = fc.record({ key, rangeEnd, version: fc.nat(3), result: fc.nat(3) })
  .map((fields) => create(kv.Compare, fields));
const operation: fc.Arbitrary<kv.RequestOp> = fc.oneof(
  fc.record({ requestPut: fc.oneof(putRequest, keepingPut) }),
  fc.record({ requestDeleteRange: deleteRequest }),
  fc.record({ requestRange: rangeRequest }),
);
const operations = fc.array(operation, { maxLength: 3 });
const innerTxn = fc.record({
  compare: fc.array(compare, { maxLength: 1 }),
  success: operations,
  failure: operations,
});
const txnRequest = fc.record({
  compare: fc.array(compare, { maxLength: 2 }),
  success: fc.oneof(operations, innerTxn.map((requestTxn) => [{ requestTxn }])),
  failure: operations,
});

/** A command on keys or leases together with its request, for comparing with a model. */
export type StoreCommand =
  | { readonly kind: "put"; readonly request: kv.PutRequest }
  | { readonly kind: "deleteRange"; readonly request: kv.DeleteRangeRequest }
  | { readonly kind: "txn"; readonly request: kv.TxnRequest }
  | { readonly kind: "compaction"; readonly request: kv.CompactionRequest }
  | { readonly kind: "leaseGrant"; readonly request: { id: bigint; ttl: number } }
  | {
    readonly kind: "leaseRevoke" | "leaseRenew" | "leaseExpire";
    readonly request: { id: bigint };
  };

export const storeCommand: fc.Arbitrary<StoreCommand> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("put" as const), request: putRequest }) },
  fc.record({ kind: fc.constant("put" as const), request: keepingPut }),
  fc.record({ kind: fc.constant("deleteRange" as const), request: deleteRequest }),
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant("txn" as const), request: txnRequest }),
  },
  revision.map((revision) => ({
    kind: "compaction" as const,
    request: { revision, physical: false },
  })),
  {
    weight: 2,
    arbitrary: leaseId.map((id) => ({ kind: "leaseGrant" as const, request: { id, ttl: 60 } })),
  },
  fc.record({
    kind: fc.constantFrom("leaseRevoke" as const, "leaseRenew" as const, "leaseExpire" as const),
    request: fc.record({ id: leaseId }),
  }),
);

/** Encodes a store command for the log. */
export function encoded(
  { kind, request }: StoreCommand,
  identity: RequestIdentity | null = null,
): Command {
  switch (kind) {
    case "put":
      return make.put(request, identity);
    case "deleteRange":
      return make.deleteRange(request, identity);
    case "txn":
      return make.txn(request, identity);
    case "compaction":
      return make.compaction(request, identity);
    case "leaseGrant":
      return make.leaseGrant(request, identity);
    case "leaseRevoke":
      return make.leaseRevoke(request, identity);
    case "leaseRenew":
      return make.leaseRenew(request, identity);
    case "leaseExpire":
      return make.leaseExpire(request, identity);
  }
}

const identity: fc.Arbitrary<RequestIdentity | null> = fc.option(
  fc.record({ client: fc.bigInt(1n, 3n), sequence: fc.integer({ min: 1, max: 9 }) }),
);

const name = fc.constantFrom("", "root", "ann", "bob");
const authRequest: fc.Arbitrary<AuthCommand> = fc.oneof(
  name.map((name) => ({
    userAdd: create(AuthUserAddRequest, { name, hashedPassword: "aGFzaA==" }),
  })),
  name.map((name) => ({ userDelete: { name } })),
  fc.record({ user: name, role: name }).map((userGrantRole) => ({ userGrantRole })),
  fc.record({ name, role: name }).map((userRevokeRole) => ({ userRevokeRole })),
  name.map((name) => ({ roleAdd: { name } })),
  name.map((role) => ({ roleDelete: { role } })),
  fc.record({ name, perm: fc.record({ permType: fc.nat(2), key, rangeEnd }) })
    .map((roleGrantPermission) => ({ roleGrantPermission })),
  fc.record({ role: name, key, rangeEnd })
    .map((roleRevokePermission) => ({ roleRevokePermission })),
);

const databaseId = new Uint8Array(16).fill(7);
const operand = fc.constantFrom(
  { encoding: ValueEncoding.LE64, data: new Uint8Array(8).fill(1) },
  { encoding: ValueEncoding.V8, data: writeV8Number(1.5) },
  { encoding: ValueEncoding.V8, data: writeV8Number(-(2n ** 70n)) },
  { encoding: ValueEncoding.BYTES, data: make.bytes("text") },
);
const mutation = fc.record({
  key,
  value: operand,
  mutationType: fc.constantFrom(1, 1, 2, 3, 4, 5, 9),
  expireAtMs: fc.constantFrom(0, 0, 1, 5_000, 60_000),
}).map((fields) => create(Mutation, fields));
const databaseWrite = fc.record({
  checks: fc.array(
    fc.record({ key, versionstamp: fc.nat(9).map((n) => n < 5 ? toVersionstamp(n) : EMPTY_BYTES) }),
    { maxLength: 1 },
  ),
  mutations: fc.array(mutation, { maxLength: 4 }),
}).map((write) => ({ database: "db", tokenId: "t", write: create(AtomicWrite, write) }));
/** A valid database record, or arbitrary bytes at a record's or entry's key. */
const databaseKey = fc.oneof(
  fc.constant({
    key: recordKey("db"),
    value: encodeToBytes(DatabaseRecord, {
      id: databaseId,
      quotaBytes: 0,
      tokens: [{ id: "t", secretHash: EMPTY_BYTES, readOnly: false, expiresAtMs: 0 }],
    }),
  }),
  fc.record({
    key: key.map((key) => Uint8Array.of(...entriesPrefix(databaseId), ...key)),
    value: fc.uint8Array({ maxLength: 9 }),
  }),
  fc.record({ key: fc.constant(recordKey("db")), value: fc.uint8Array({ maxLength: 9 }) }),
);
export const databaseCommand: fc.Arbitrary<Command> = fc.oneof(
  fc.constant({
    kind: CommandKind.Level,
    body: encodeNumberBody(DATABASES_LEVEL),
    identity: null,
  }),
  databaseKey.map((fields) => make.put(create(kv.PutRequest, fields))),
  databaseWrite.map((request) => ({
    kind: CommandKind.DatabaseWrite,
    body: encodeToBytes(DatabaseWriteRequest, request),
    identity: null,
  })),
);

const adminCommand: fc.Arbitrary<Command> = fc.oneof(
  authRequest.map((request) => ({
    kind: CommandKind.Auth,
    body: encodeToBytes(AuthCommand, request),
    identity: null,
  })),
  fc.record({ action: fc.nat(2), memberId: fc.bigInt(1n, 2n), alarm: fc.nat(2) })
    .map((request) => make.alarm(request)),
  fc.record({
    id: fc.bigInt(1n, 3n),
    name: fc.string(),
    clientUrls: fc.array(fc.string(), { maxLength: 2 }),
    instanceId: fc.constant(new Uint8Array(16)),
  }).map((attributes) => ({
    kind: CommandKind.MemberAttributes,
    body: encodeMemberAttributes(attributes),
    identity: null,
  })),
);

/** Any well-formed command. */
export const anyCommand: fc.Arbitrary<Command> = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.tuple(storeCommand, identity).map(([command, identity]) =>
      encoded(command, identity)
    ),
  },
  adminCommand,
  { weight: 3, arbitrary: databaseCommand },
);

/** A command whose body is random bytes, or a valid body that is truncated or extended. */
export const brokenCommand: fc.Arbitrary<Command> = fc.record({
  kind: fc.constantFrom(...Object.values(CommandKind)),
  identity,
  valid: anyCommand,
  noise: fc.uint8Array({ maxLength: 60 }),
  cut: fc.nat(80),
}).map(({ kind, identity, valid, noise, cut }) => {
  const body = Uint8Array.of(...valid.body.subarray(0, cut), ...noise);
  return { kind: cut % 3 === 0 ? kind : valid.kind, body, identity };
  // Members reject an unknown feature level before it enters their log.
}).filter(({ kind }) => kind !== CommandKind.Level);
