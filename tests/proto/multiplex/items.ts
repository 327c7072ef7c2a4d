/** Encodes items as a frame of the multiplex protocol. */
import fc from "../../support/packages/fast_check.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import {
  type RequestItem,
  type ServerItem,
  writeCallHead,
  writeCancel,
  writeCredit,
  writeEnd,
  writeError,
  writeMessageHead,
  writeOpenHead,
  writePartHead,
  writeResponseHead,
} from "../../../src/proto/multiplex/frame.ts";
import { AUTH } from "../../../src/proto/auth.ts";
import { CLUSTER } from "../../../src/proto/cluster.ts";
import { ELECTION } from "../../../src/proto/election.ts";
import { FEED } from "../../../src/proto/feed.ts";
import { KV } from "../../../src/proto/kv.ts";
import { LEASE } from "../../../src/proto/lease.ts";
import { LOCK } from "../../../src/proto/lock.ts";
import { MAINTENANCE } from "../../../src/proto/maintenance.ts";
import { WATCH } from "../../../src/proto/watch.ts";

export function encodeItems(items: readonly (RequestItem | ServerItem)[]): Uint8Array {
  const writer = new ByteWriter();
  for (const item of items) {
    writeHead(item, writer);
    if ("body" in item) writer.bytes(item.body);
  }
  return writer.copy();
}

function writeHead(item: RequestItem | ServerItem, writer: ByteWriter): void {
  switch (item.type) {
    case "call": {
      const { id, method, sequence, deadlineMs, requireLeader, relayed } = item;
      return writeCallHead(id, method, sequence, deadlineMs, requireLeader, writer, relayed);
    }
    case "open": {
      const { id, method, requireLeader, creditBytes, relayed } = item;
      return writeOpenHead(id, method, requireLeader, creditBytes, writer, relayed);
    }
    case "message":
      return writeMessageHead(item.id, writer);
    case "credit":
      return writeCredit(item.id, item.bytes, writer);
    case "cancel":
      return writeCancel(item.id, writer);
    case "response":
      return writeResponseHead(item.id, writer);
    case "part":
      return writePartHead(item.id, writer);
    case "error":
      return writeError(item.id, item.code, item.message, writer);
    case "end":
      return writeEnd(item.id, writer);
  }
}

const id = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const count = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const method = fc.nat({ max: 255 });
const body = fc.uint8Array({ maxLength: 300 });
const requireLeader = fc.boolean();
const message = fc.record({ type: fc.constant("message" as const), id, body });

/** Optional relay fields. */
const relayed = fc.oneof(
  fc.constant({}),
  fc.record({
    relayed: fc.record({
      client: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
      token: fc.option(fc.string()),
    }),
  }),
);

const ownItem: fc.Arbitrary<RequestItem> = fc.oneof(
  fc.record({
    type: fc.constant("call" as const),
    id,
    method,
    requireLeader,
    body,
    sequence: count,
    deadlineMs: count,
  }),
  fc.record({
    type: fc.constant("open" as const),
    id,
    method,
    requireLeader,
    body,
    creditBytes: count,
  }),
  message,
  fc.record({ type: fc.constant("credit" as const), id, bytes: count }),
  fc.record({ type: fc.constant("cancel" as const), id }),
);

export const requestItem: fc.Arbitrary<RequestItem> = fc.tuple(ownItem, relayed).map(
  ([item, whose]) => item.type === "call" || item.type === "open" ? { ...item, ...whose } : item,
);

export const responseItem: fc.Arbitrary<ServerItem> = fc.oneof(
  fc.record({ type: fc.constant("response" as const), id, body }),
  fc.record({ type: fc.constant("part" as const), id, body }),
  fc.record({
    type: fc.constant("error" as const),
    id,
    code: fc.integer({ min: 1, max: 16 }),
    message: fc.string({ unit: "grapheme" }),
  }),
  message,
  fc.record({ type: fc.constant("end" as const), id }),
);

const SERVICES = [AUTH, CLUSTER, ELECTION, FEED, KV, LEASE, LOCK, MAINTENANCE, WATCH];
const NUMBERS = new Map(
  SERVICES.flatMap((calls) => Object.values(calls).map(({ name, number }) => [name, number])),
);

/** The method number for a full gRPC name, or undefined if there is no such method. */
export function numberOf(name: string): number | undefined {
  return NUMBERS.get(name);
}
