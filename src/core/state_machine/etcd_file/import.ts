/**
 * Conversion between the state machine and etcd's database file: `importFromEtcd` here and
 * `exportToEtcd` in `export.ts`. The `bolt_` files handle the file format, and `schema.ts` the
 * contents of etcd's buckets.
 */
import { ByteWriter } from "../../../base/byte_writer.ts";
import { latin1 } from "../../../base/bytes.ts";
import { NO_MEMBER } from "../../../base/ids.ts";
import { AUTH_LEVEL, DATABASES_LEVEL } from "../../../base/level.ts";
import { LEASE_TTL_SECONDS_MAX } from "../../../base/limits.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import { HistoryImport } from "../../mvcc/history_import.ts";
import { type Permission, PermissionType, Role, User } from "../../../proto/auth.ts";
import { decode } from "../../../proto/codec.ts";
import { encodeBatch, stampBatch } from "../../../proto/command.ts";
import { KeyValue } from "../../../proto/kv.ts";
import { grants } from "../auth/scoped_logins.ts";
import { hasDatabases } from "../databases/layout.ts";
import { Machine } from "../machine.ts";
import { raiseLevelCommand } from "../own_commands.ts";
import { BoltReader, type ByteSource, fail } from "./bolt_reader.ts";
import {
  decodeNumber,
  decodeRevision,
  EXPORT_BUCKET,
  LEASE_ENDS_BUCKET,
  StoredLease,
} from "./schema.ts";

/** The state read from an etcd database, and its position in etcd's log. */
export interface ImportedState {
  readonly machine: Machine;
  readonly index: number;
  readonly term: number;
}

/**
 * Reads the history, leases, users and roles of an etcd database. Members and alarms are left out.
 *
 * @param machine An empty state machine, which receives the data.
 * @throws {MalformedBytesError} if the file is not such a database, or is corrupted.
 */
export function importFromEtcd(source: ByteSource, machine = new Machine()): ImportedState {
  const file = new BoltReader(source);
  if (!file.has("key") || !file.has("meta")) fail('it lacks the bucket "key" or "meta"');
  const meta = valuesOf(file, "meta");
  const compactRevision = Math.max(...["scheduledCompactRev", "finishedCompactRev"].map((name) => {
    const bytes = meta.get(name);
    return bytes === undefined ? 0 : decodeRevision(bytes).main;
  }));
  const index = numberIn(meta, "consistent_index");
  const exported = valuesOf(file, EXPORT_BUCKET);
  // Deno KV entries store their expiry as a time on the exporter's lease clock.
  machine.leases.advance(numberIn(exported, "leaseClockMs"));
  // Once etcd has run on an exported file, it may have renewed the leases without recording that.
  const isUnused = numberIn(exported, "index") === index && valuesOf(file, "members").size === 0;
  importLeases(file, machine, isUnused ? valuesOf(file, LEASE_ENDS_BUCKET) : new Map());
  importHistory(file, machine, compactRevision, numberIn(exported, "revision"));
  importAuth(file, machine);
  if (hasDatabases(machine.store)) raiseLevel(machine, DATABASES_LEVEL);
  return { machine, index, term: numberIn(meta, "term") };
}

/** A bucket's values, by the Latin-1 text of their keys. */
type Values = ReadonlyMap<string, Uint8Array>;

function valuesOf(file: BoltReader, bucket: string): Values {
  return new Map(Array.from(file.pairs(bucket), ([key, value]) => [latin1(key), value]));
}

/** The number stored under `name`, or 0 if there is none. */
function numberIn(values: Values, name: string): number {
  const bytes = values.get(name);
  return bytes === undefined ? 0 : decodeNumber(bytes);
}

/** Imports the leases. One without a deadline in `ends` gets the time that etcd would give it. */
function importLeases(file: BoltReader, { leases }: Machine, ends: Values): void {
  for (const [key, value] of file.pairs("lease")) {
    const { id, ttl, remainingTtl } = decode(StoredLease, value);
    if (id === 0n || ttl < 0 || ttl > LEASE_TTL_SECONDS_MAX) fail("a lease is malformed");
    const seconds = remainingTtl > 0 ? Math.min(remainingTtl, ttl) : ttl;
    const endsMs = numberIn(ends, latin1(key)) || leases.clockMs + 1_000 * seconds;
    if (!leases.grant(id, ttl, endsMs)) fail(`lease ${id} exists twice`);
  }
}

/** @param exportedRevision The revision at which Kvorum exported the file, or 0. */
function importHistory(
  file: BoltReader,
  { store, leases }: Machine,
  compactRevision: number,
  exportedRevision: number,
): void {
  const history = new HistoryImport(store.hashSeed);
  let last = { main: 1, sub: Infinity };
  for (const [key, value] of file.pairs("key")) {
    const { main, sub, isTombstone } = decodeRevision(key);
    const record = decode(KeyValue, value);
    // etcdutl's --bump-revision marks the new revision with an empty record.
    if (value.length === 0 && main <= compactRevision) continue;
    // bbolt has no checksums, but after the last compaction no revision may be missing, except
    // those that Kvorum skipped before an export.
    const isNext = main <= Math.max(compactRevision, exportedRevision)
      ? main > last.main || sub > last.sub
      : main === last.main
      ? sub === last.sub + 1
      : main === Math.max(last.main, compactRevision) + 1 && sub === 0;
    if (!isNext || sub >= 2 ** 32) fail(`the history has a gap before revision ${main}`);
    const isValid = record.key.length > 0 && (isTombstone ||
      (record.modRevision === main && record.version > 0 && record.createRevision <= main));
    if (!isValid) fail(`a record of revision ${main} is malformed`);
    history.append(main, sub, isTombstone, record);
    last = { main, sub };
  }
  store.endRestore(history.finish(Math.max(last.main, compactRevision)));
  for (const { key, lease } of history.leasedKeys()) {
    // In etcd, a key whose lease is missing never expires.
    if (!leases.has(lease)) leases.grant(lease, LEASE_TTL_SECONDS_MAX);
    leases.attach(lease, key);
  }
  if (compactRevision === 0) return;
  store.compact(compactRevision);
  while (!store.compactStep(Infinity));
}

function importAuth(file: BoltReader, machine: Machine): void {
  const { auth } = machine;
  for (const [, value] of file.pairs("authRoles")) {
    const { name, keyPermission } = decode(Role, value);
    if (auth.addRole(decodeUtf8(name)) !== null) fail("a role is malformed");
    for (const permission of mergePermissions(keyPermission)) {
      // etcd 3.4 stores empty ranges, which grant nothing and are rejected here.
      auth.grantPermission(decodeUtf8(name), permission);
    }
  }
  for (const [, value] of file.pairs("authUsers")) {
    const user = decode(User, value);
    const name = decodeUtf8(user.name);
    const noPassword = user.options?.noPassword ?? false;
    if (auth.addUser(name, user.password.slice(), noPassword) !== null) fail("a user is malformed");
    // A role that does not exist is skipped: it grants nothing.
    for (const role of user.roles) auth.grantRole(name, role);
  }
  const settings = valuesOf(file, "auth");
  // Safety: a JWT is revoked once the auth revision has passed the one in the token. A lower
  // revision than etcd's would make revoked tokens valid again.
  auth.advanceRevision(numberIn(settings, "authRevision"));
  if (settings.get("authEnabled")?.[0] !== 1) return;
  raiseLevel(machine, AUTH_LEVEL);
  if (auth.enable() !== null) fail("authentication is enabled without a root user");
}

/**
 * Returns one permission per interval. etcd can store several for the same interval, when another
 * permission starts at the same key, and grants their union.
 */
function mergePermissions(permissions: readonly Permission[]): Iterable<Permission> {
  const { READ, WRITE, READWRITE } = PermissionType;
  const merged = new Map<string, Permission>();
  for (const permission of permissions) {
    if (!grants(permission, READ) && !grants(permission, WRITE)) continue;
    const { permType, rangeEnd } = permission;
    // etcd 3.4 stores ranges that start with the empty key.
    const isFromStart = permission.key.length === 0 && rangeEnd.length > 0;
    const key = isFromStart ? Uint8Array.of(0) : permission.key;
    const interval = `${key.length} ${latin1(key)}${latin1(rangeEnd)}`;
    const earlierType = merged.get(interval)?.permType ?? permType;
    merged.set(interval, {
      permType: earlierType === permType ? permType : READWRITE,
      key,
      rangeEnd,
    });
  }
  return merged.values();
}

function raiseLevel(machine: Machine, level: number): void {
  const commands = [raiseLevelCommand(level)];
  const writer = new ByteWriter();
  encodeBatch({ origin: NO_MEMBER, incarnation: 0, number: 0, commands }, writer);
  machine.apply(stampBatch(writer.view(), 0));
}
