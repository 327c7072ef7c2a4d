import { compareBytes } from "../../../base/bytes.ts";
import type { LeaseId } from "../../../base/ids.ts";
import type { Leases } from "../../lease/leases.ts";
import { keyInterval, type KeyRange } from "../../mvcc/key_interval.ts";
import { EVERY_KEY, KeySet } from "../../mvcc/key_set.ts";
import { type Permission, PermissionType } from "../../../proto/auth.ts";
import { DATABASE_KEYS } from "../databases/layout.ts";

/** The keys of a list of permissions, by permission type. They never include database keys. */
export type GrantedKeys = ReadonlyMap<number, KeySet>;

/** Converts permissions to key sets. */
export function grantedKeys(permissions: readonly Permission[]): GrantedKeys {
  const spansByType = new Map<number, KeyRange[]>();
  for (const permission of permissions) {
    const spans = spansByType.get(permission.permType) ?? [];
    spansByType.set(permission.permType, spans);
    for (const span of outsideOfDatabases(permission)) spans.push(span);
  }
  return new Map([...spansByType].map(([type, spans]) => [type, new KeySet(spans)]));
}

/** The combined permissions of a user's roles. Immutable: any auth change creates new instances. */
export class UserRights {
  readonly name: string;
  readonly roles: readonly string[];
  /** Whether the user has the root role, which permits everything. */
  readonly isRoot: boolean;
  readonly #readable: PermittedKeys;
  readonly #writable: PermittedKeys;
  readonly #leases: Leases;

  constructor(
    name: string,
    roles: readonly string[],
    isRoot: boolean,
    grants: readonly GrantedKeys[],
    leases: Leases,
    hasDatabases: () => boolean,
  ) {
    this.name = name;
    this.roles = roles;
    this.isRoot = isRoot;
    this.#leases = leases;
    const setsOf = (type: number) => grants.flatMap((granted) => granted.get(type) ?? []);
    const both = new PermittedKeys(setsOf(PermissionType.READWRITE), hasDatabases);
    const withBoth = (sets: readonly KeySet[]) =>
      sets.length === 0 ? both : new PermittedKeys([both, ...sets], hasDatabases);
    this.#readable = withBoth(setsOf(PermissionType.READ));
    this.#writable = withBoth(setsOf(PermissionType.WRITE));
  }

  /** Whether all keys of a request's interval may be read. */
  mayRead(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    return this.isRoot || this.#readable.covers(key, rangeEnd);
  }

  /** All keys that may be read. */
  get readable(): KeySet {
    return this.isRoot ? EVERY_KEY : this.#readable;
  }

  /** All keys that may be written. */
  get writable(): KeySet {
    return this.isRoot ? EVERY_KEY : this.#writable;
  }

  /** Whether all keys of a request's interval may be written. */
  mayWrite(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    return this.isRoot || this.#writable.covers(key, rangeEnd);
  }

  /** Whether all keys on a lease may be read. */
  mayReadKeysOf(id: LeaseId): boolean {
    return this.isRoot || this.#readable.coversKeysOf(id, this.#leases);
  }

  /** Whether the user may write at least one key. */
  get mayWriteAny(): boolean {
    return this.isRoot || this.#writable.intervals.length > 0;
  }

  /** Whether all keys on a lease may be written. Revoking the lease deletes them. */
  mayWriteKeysOf(id: LeaseId): boolean {
    return this.isRoot || id === 0n || this.#writable.coversKeysOf(id, this.#leases);
  }
}

/** The keys that a non-root user may access, with a cache of lease checks. */
class PermittedKeys extends KeySet {
  readonly #hasDatabases: () => boolean;
  #keyCheck: ((id: LeaseId) => boolean) | undefined;

  constructor(sets: readonly KeySet[], hasDatabases: () => boolean) {
    super([], sets);
    this.#hasDatabases = hasDatabases;
  }

  /**
   * Whether all keys of a request's interval are in the set. Only root may access database keys,
   * but an interval that spans their prefix, such as "all keys", is allowed while no database
   * exists.
   */
  override covers(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const parts = outsideOfDatabases({ key, rangeEnd });
    if (parts.length < 2) return super.covers(key, rangeEnd);
    return !this.#hasDatabases() && parts.every((part) => super.covers(part.key, part.rangeEnd));
  }

  /** Whether all keys on a lease are in the set. `leases` must be the same in every call. */
  coversKeysOf(id: LeaseId, leases: Leases): boolean {
    return (this.#keyCheck ??= leases.keyCheckOf(this))(id);
  }
}

/** Splits a request's interval into its parts before and after the database prefix. */
function outsideOfDatabases(span: KeyRange): KeyRange[] {
  const { start, end } = DATABASE_KEYS;
  if (compareBytes(span.key, end) >= 0) return [span];
  const interval = keyInterval(span.key, span.rangeEnd);
  if (interval === null) return [span];
  if (interval.end !== null && compareBytes(interval.end, start) <= 0) return [span];
  const parts: KeyRange[] = [];
  if (compareBytes(interval.start, start) < 0) parts.push({ key: interval.start, rangeEnd: start });
  if (interval.end === null || compareBytes(end, interval.end) < 0) {
    parts.push({ key: end, rangeEnd: span.rangeEnd });
  }
  return parts;
}
