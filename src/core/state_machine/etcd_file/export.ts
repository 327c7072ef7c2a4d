import { compareBytes } from "../../../base/bytes.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";
import { RecordKeyValue } from "../../mvcc/record_key_value.ts";
import type { RecordAddress } from "../../mvcc/segment.ts";
import { Role, User } from "../../../proto/auth.ts";
import { create, encode, encodeToBytes } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/kv.ts";
import { freezeData, type FrozenData } from "../freezer.ts";
import type { Machine } from "../machine.ts";
import type { SnapshotOrigin } from "../snapshot_file.ts";
import type { Pair } from "./bolt_format.ts";
import { type BoltFile, type Buckets, layOutBoltFile } from "./bolt_writer.ts";
import { BytePool } from "./byte_pool.ts";
import {
  encodeNumber,
  encodeRevision,
  EXPORT_BUCKET,
  LEASE_ENDS_BUCKET,
  StoredLease,
  writeNumber,
  writeRevision,
} from "./schema.ts";
import { RESTORE_LEASE } from "../../lease/restore_lease.ts";

/**
 * With a `confState` and a term, etcd 3.6 recognizes the file as version 3.5. A restore replaces
 * the members.
 */
const CONF_STATE = '{"auto_leave":false}';

/** A key in the reserved database prefix, whose tombstone marks a revision that changed no key. */
const REVISION_MARKER_KEY = encodeUtf8("\0kv.revision");

/**
 * Captures the machine's current state as an etcd database. The generator lays out the file in
 * steps, during which the machine may change.
 *
 * @param frozen The machine's current data, which must stay valid until the file is read.
 */
export function exportToEtcd(
  machine: Machine,
  origin: SnapshotOrigin,
  frozen: FrozenData = freezeData(machine),
): Generator<void, BoltFile> {
  const { auth, store, leases } = machine;
  const { revision, compactRevision } = store;
  const fixed = (pairs: Pair[]) => () => pairs.sort(([a], [b]) => compareBytes(a, b));
  const buckets: Buckets = {
    meta: fixed(metaOf(machine, origin)),
    auth: fixed([
      [encodeUtf8("authEnabled"), Uint8Array.of(auth.isEnabled ? 1 : 0)],
      [encodeUtf8("authRevision"), encodeNumber(auth.revision)],
    ]),
    authUsers: fixed(
      auth.users().map((name) => [encodeUtf8(name), encodeToBytes(User, auth.user(name)!)]),
    ),
    authRoles: fixed(
      auth.roles().map((text) => {
        const name = encodeUtf8(text);
        const keyPermission = auth.permissions(text)!;
        return [name, encodeToBytes(Role, { name, keyPermission })];
      }),
    ),
    alarm: () => [],
    cluster: () => [],
    members: () => [],
    members_removed: () => [],
    [EXPORT_BUCKET]: fixed([
      [encodeUtf8("index"), encodeNumber(origin.index)],
      [encodeUtf8("revision"), encodeNumber(revision)],
      [encodeUtf8("leaseClockMs"), encodeNumber(leases.clockMs)],
    ]),
    ...leaseBuckets(() => Iterator.from(frozen.leases()).filter(({ id }) => id !== RESTORE_LEASE)),
    key: () => historyOf(frozen.records(), revision, compactRevision),
  };
  return (function* () {
    while (!frozen.sortLeases()) yield;
    return yield* layOutBoltFile(buckets);
  })();
}

function leaseBuckets(leases: FrozenData["leases"]): Buckets {
  const pool = new BytePool();
  const numberOf = (value: number | bigint) => pool.bytesOf((writer) => writeNumber(value, writer));
  return {
    *lease() {
      for (const { id, ttlSeconds: ttl } of leases()) {
        // Safety: unless lease checkpoints are enabled, etcd never clears a stored remaining TTL,
        // and every renewal would extend the lease by only that much. Ref: etcd lessor.go, Renew.
        const stored = { id, ttl, remainingTtl: 0 };
        yield [numberOf(id), pool.bytesOf((writer) => encode(StoredLease, stored, writer))];
      }
    },
    *[LEASE_ENDS_BUCKET]() {
      for (const { id, endsMs } of leases()) yield [numberOf(id), numberOf(endsMs)];
    },
  };
}

function* historyOf(
  records: Iterable<RecordAddress>,
  revision: number,
  compactRevision: number,
): Generator<Pair> {
  const pool = new BytePool();
  let storedRevision = Math.max(1, compactRevision);
  for (const { segment, offset } of records) {
    const isTombstone = segment.isTombstone(offset);
    const record = isTombstone
      ? create(KeyValue, { key: segment.key(offset) })
      : new RecordKeyValue(segment, offset);
    const key = { main: segment.main(offset), sub: segment.sub(offset), isTombstone };
    yield [
      pool.bytesOf((writer) => writeRevision(key, writer)),
      pool.bytesOf((writer) => encode(KeyValue, record, writer)),
    ];
    storedRevision = Math.max(storedRevision, key.main);
  }
  if (storedRevision === revision) return;
  // etcd takes its revision from its last record. Without this one, it would reuse the revisions
  // that Kvorum skipped, and a watcher that resumes after them would miss events.
  yield [
    encodeRevision({ main: revision, sub: 0, isTombstone: true }),
    encodeToBytes(KeyValue, create(KeyValue, { key: REVISION_MARKER_KEY })),
  ];
}

function metaOf({ store }: Machine, { index, term }: SnapshotOrigin): Pair[] {
  const values: Record<string, Uint8Array> = {
    consistent_index: encodeNumber(index),
    term: encodeNumber(Math.max(1, term)),
    confState: encodeUtf8(CONF_STATE),
  };
  if (store.compactRevision > 0) {
    // If records are left to remove, etcd removes them with its next compaction.
    values.scheduledCompactRev = values.finishedCompactRev = encodeRevision({
      main: store.compactRevision,
      sub: 0,
      isTombstone: false,
    });
  }
  return Object.entries(values).map(([name, value]) => [encodeUtf8(name), value]);
}
