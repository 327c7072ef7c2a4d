/**
 * Random extended transactions over so few keys that they often share, leave and delete key leases.
 */
import type { Prng } from "../../../src/base/prng.ts";
import { create } from "../../../src/proto/codec.ts";
import type { Command } from "../../../src/proto/command.ts";
import { Compare, DeleteRangeRequest, PutRequest, RangeRequest } from "../../../src/proto/kv.ts";
import { bytes, deleteRange, extendedTxn, leaseRevoke, put } from "./batches.ts";

/** The keys sort last, so that a delete without an end spares those of other workloads. */
const KEYS = ["~a", "~b", "~c", "~d", "~e"].map(bytes);

/** A command of feature level 5, or one of etcd's on the same keys and on these leases. */
export function randomCounterCommand(prng: Prng, leases: readonly bigint[]): Command {
  const pick = (...items) => items[prng.between(0, items.length)];
  const key = () => pick(...KEYS);
  const ttl = () => prng.chance(0.02) ? pick(0, -1, 2 ** 40) : pick(1, 2, 2, 3);
  const value = () => bytes(pick("0", "41", "-7", "007", "9007199254740991", "1.5", ""));
  const plainPut = () =>
    create(PutRequest, { key: key(), value: value(), lease: pick(0n, ...leases) });
  const removal = () =>
    create(DeleteRangeRequest, { key: key(), rangeEnd: bytes(pick("", "", "~d", "\0")) });
  const operation = (depth) =>
    pick(
      () => ({
        requestExpiringPut: { key: key(), value: value(), ttl: ttl(), prevKv: pick(true, false) },
      }),
      () => ({ requestIncrement: { key: key(), ttl: pick(0, ttl()) } }),
      () => ({ requestIncrement: { key: key(), ttl: ttl(), by: pick(0, -3, 2 ** 52) } }),
      () => ({ requestTouch: { key: key(), ttl: ttl() } }),
      () => ({ requestTouch: { key: key(), ttl: ttl() } }),
      () => ({ requestPut: plainPut() }),
      () => ({ requestDeleteRange: removal() }),
      () =>
        depth < 2
          ? { requestTxn: txn(depth + 1) }
          : { requestRange: create(RangeRequest, { key: key() }) },
    )();
  const list = (depth) => Array.from({ length: pick(1, 1, 2, 3) }, () => operation(depth));
  const txn = (depth) => ({
    compare: pick([], [create(Compare, { key: key(), version: 0 })]),
    success: list(depth),
    failure: pick([], list(depth)),
  });
  if (prng.chance(0.8)) return extendedTxn(txn(0));
  return pick(
    put(plainPut()),
    put(plainPut()),
    deleteRange(removal()),
    leaseRevoke({ id: pick(1n, ...leases) }),
  );
}
