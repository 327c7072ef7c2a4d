import { partitionPoint } from "../../../base/binary_search.ts";
import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { getOrInsert } from "../../../base/maps.ts";
import { decodeUtf8, encodeUtf8 } from "../../../base/utf8.ts";
import { type Permission, Role, User } from "../../../proto/auth.ts";
import { AUTH_LEVEL } from "../../../base/level.ts";
import { sha256 } from "../../../base/sha256.ts";
import { LeaseTable } from "../../lease/lease_table.ts";
import type { Leases } from "../../lease/leases.ts";
import { decode, encodeToBytes } from "../../../proto/codec.ts";
import { Login } from "../../../proto/login.ts";
import type { Reason } from "../result.ts";
import { LocalLogins, SIGN_IN_LOGINS_START } from "./local_logins.ts";
import { isScoped, type Scoped, ScopedRights } from "./scoped_logins.ts";
import { isSignIn, type SignIn, SignOuts } from "./sign_outs.ts";
import { type GrantedKeys, grantedKeys, UserRights } from "./user_rights.ts";

/**
 * The name of the superuser and of the role that permits everything. The role can be granted
 * without being added first.
 */
export const ROOT = "root";
/** The auth revision of a table that has never changed. */
const FIRST_REVISION = 1;
/** The range end that means "to the last key". */
const FROM_KEY_END = Uint8Array.of(0);
/** The permission reported for the root role: read and write on all keys. */
const ROOT_PERMISSION: Permission = {
  permType: 2,
  key: EMPTY_BYTES,
  rangeEnd: FROM_KEY_END,
};

/**
 * Users, roles and permissions, and whether authentication is enabled. A method that returns a
 * `Reason` has changed nothing. Ref: etcd server/auth/store.go.
 *
 * A _login_ is a number that identifies a user in tokens and log entries. Each user has two. One is
 * derived from the name and password hash, so changing the password invalidates it. The other is
 * derived from the name alone, for clients that authenticate without a password, such as by
 * certificate. Neither is valid while the user does not exist.
 *
 * Invariant: a user's roles and a role's permissions are sorted. Every granted role exists, except
 * possibly root. While authentication is enabled, the user root exists and has the role root.
 */
export class AuthTable {
  readonly #users = new Map<string, User>();
  readonly #roles = new Map<string, Role>();
  #revision = FIRST_REVISION;
  #isEnabled = false;
  #tokenSecret = EMPTY_BYTES;
  readonly #signOuts = new SignOuts();
  // The remaining fields are derived state and are not part of snapshots.
  readonly #logins = new Map<number, string>();
  readonly #rights = new Map<number, UserRights>();
  /**
   * The key sets of roles, shared by their users. Safety: a role whose permissions change in place
   * must be removed from here.
   */
  readonly #roleKeys = new WeakMap<Role, GrantedKeys>();
  readonly #scoped = new LocalLogins<Scoped>(0);
  readonly #signIns = new LocalLogins<SignIn>(SIGN_IN_LOGINS_START);
  readonly #observers = new Set<() => void>();
  readonly #leases: Leases;
  readonly #hasDatabases: () => boolean;
  #hadDatabases = false;
  /** The rights of the member itself, and of an application that embeds it. */
  readonly #ownRights: UserRights;
  #version = 0;

  /**
   * @param leases Used to check access to the keys attached to a lease.
   * @param hasDatabases Reports whether any KV Connect database exists. Only root may access their
   * keys.
   */
  constructor(leases: Leases = new LeaseTable(), hasDatabases: () => boolean = () => false) {
    this.#leases = leases;
    this.#hasDatabases = hasDatabases;
    this.#ownRights = new UserRights("", [ROOT], true, [], leases, hasDatabases);
  }

  /** Whether requests must be authenticated and authorized. */
  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** The secret that signs tokens. Empty until the first token is requested. */
  get tokenSecret(): Uint8Array {
    return this.#tokenSecret;
  }

  /** A local counter that changes whenever cached authorization decisions become invalid. */
  get version(): number {
    return this.#version;
  }

  /**
   * Calls `observer` after each change. It runs while an entry is being applied, so it should only
   * schedule work.
   */
  observe(observer: () => void): void {
    this.#observers.add(observer);
  }

  /**
   * Call after the store has changed.
   *
   * Safety: once the first database exists, only root may read "all keys", so open watches on that
   * range must be authorized again.
   */
  noteStore(): void {
    const hasDatabases = this.#isEnabled && this.#hasDatabases();
    if (hasDatabases && !this.#hadDatabases) this.#noteChange();
    this.#hadDatabases = hasDatabases;
  }

  /** Returns the rights of a login, or why it is not valid. */
  rightsOf(login: number): UserRights | "user name empty" | "old auth revision" {
    const known = this.#rights.get(login);
    if (known !== undefined) return known;
    if (login === Login.Anonymous) return "user name empty";
    if (login === Login.Internal) return this.#ownRights;
    if (isSignIn(login)) {
      const signIn = this.signInOf(login);
      return signIn === null ? "old auth revision" : this.rightsOf(signIn.login);
    }
    const name = this.#logins.get(login);
    const rights = name === undefined ? this.#makeScopedRights(login) : this.#makeRights(name);
    if (rights === null) return "old auth revision";
    this.#rights.set(login, rights);
    return rights;
  }

  /**
   * Returns the local login for a scoped token, or null if the token is invalid. Calls `verify`
   * unless the token is cached.
   */
  scopedLoginOf(token: string, verify: () => Scoped | null): number | null {
    const known = this.#scoped.find(token);
    if (known !== undefined) return known;
    const scoped = verify();
    return scoped && this.#scoped.add(token, scoped, (dropped) => this.#rights.delete(dropped));
  }

  /** {@linkcode AuthTable.rightsOf} for the bearer of a scoped token; null for any other login. */
  scopedRightsOf(login: number): ScopedRights | null {
    const rights = isScoped(login) ? this.rightsOf(login) : null;
    return rights instanceof ScopedRights ? rights : null;
  }

  #makeScopedRights(login: number): ScopedRights | null {
    const scoped = this.#scoped.get(login);
    if (scoped === undefined) return null;
    const issuer = this.rightsOf(scoped.issuer);
    if (typeof issuer === "string") return null;
    return new ScopedRights(scoped, issuer, this.#leases, this.#hasDatabases);
  }

  /** Returns the local login for the tokens of a sign-in. */
  signInLoginOf(signIn: SignIn): number {
    const key = `${signIn.login} ${signIn.id}`;
    return this.#signIns.find(key) ?? this.#signIns.add(key, signIn, () => {});
  }

  /** The sign-in that a login stands for. Null if it has ended, and for any other login. */
  signInOf(login: number): SignIn | null {
    const signIn = this.#signIns.get(login);
    const name = signIn && this.#logins.get(signIn.login);
    if (signIn === undefined || name === undefined) return null;
    return this.#signOuts.has(name, signIn.id) ? null : signIn;
  }

  /** The sign-ins that have ended. */
  get signOuts(): Pick<SignOuts, "count" | "highestOf"> {
    return this.#signOuts;
  }

  /** Ends a sign-in. The auth revision stays, because raising it would invalidate every JWT. */
  signOut({ login, id }: SignIn): void {
    const name = this.#logins.get(login);
    if (name === undefined || this.#signOuts.has(name, id)) return;
    this.#signOuts.add(name, id);
    this.#noteChange();
  }

  /** Returns a user's password login or passwordless login, or null if the user does not exist. */
  loginOf(name: string, hasPassword: boolean): number | null {
    const user = this.#users.get(name);
    return user === undefined ? null : loginOf(name, hasPassword ? user.password : EMPTY_BYTES);
  }

  #makeRights(name: string): UserRights {
    const { roles = [] } = this.#users.get(name) ?? {};
    const isRoot = roles.includes(ROOT);
    // Root needs no key sets, and its rights are rebuilt after each of the changes it makes.
    const grants = isRoot ? [] : roles.flatMap((role) => this.#keysOf(role) ?? []);
    return new UserRights(name, roles, isRoot, grants, this.#leases, this.#hasDatabases);
  }

  #keysOf(name: string): GrantedKeys | null {
    const role = this.#roles.get(name);
    if (role === undefined) return null;
    return getOrInsert(this.#roleKeys, role, () => grantedKeys(role.keyPermission));
  }

  /** Adds or replaces a user and updates the login index. */
  #setUser(name: string, user: User): void {
    this.#forgetLogins(name);
    this.#users.set(name, user);
    for (const password of [EMPTY_BYTES, user.password]) {
      this.#logins.set(loginOf(name, password), name);
    }
  }

  #forgetLogins(name: string): void {
    const user = this.#users.get(name);
    if (user === undefined) return;
    for (const password of [EMPTY_BYTES, user.password]) {
      this.#logins.delete(loginOf(name, password));
    }
  }

  /** Enables authentication. Does nothing if it is already enabled. */
  enable(): Reason | null {
    const reason = this.#isEnabled ? null : this.checkEnable();
    if (reason !== null || this.#isEnabled) return reason;
    this.#isEnabled = true;
    this.#noteChange();
    return null;
  }

  /**
   * Returns why authentication cannot be enabled, or null. Without a root user it could never be
   * disabled again.
   */
  checkEnable(): Reason | null {
    const root = this.#users.get(ROOT);
    if (root === undefined) return "no root user";
    return root.roles.includes(ROOT) ? null : "root lacks role";
  }

  /**
   * Disables authentication and discards the token secret, so existing tokens stay invalid if it is
   * enabled again.
   */
  disable(): Reason | null {
    if (!this.#isEnabled) return null;
    this.#scoped.clear();
    this.#isEnabled = false;
    this.#tokenSecret = EMPTY_BYTES;
    return this.#changed();
  }

  /** Sets the token secret. Several members may propose one concurrently; the first wins. */
  setTokenSecret(secret: Uint8Array): Reason | null {
    if (!this.#isEnabled) return "authentication off";
    if (this.#tokenSecret.length > 0) return null;
    this.#tokenSecret = secret.slice();
    this.#noteChange();
    return null;
  }

  /** The auth revision: starts at 1 and increases with each change. */
  get revision(): number {
    return this.#revision;
  }

  /** Raises the auth revision to that of an imported table. */
  advanceRevision(revision: number): void {
    this.#revision = Math.max(this.#revision, revision);
  }

  /** The names of all users, sorted. */
  users(): string[] {
    return sortedNames(this.#users);
  }

  /** The names of all roles, sorted. */
  roles(): string[] {
    return sortedNames(this.#roles);
  }

  /** A user, or null. */
  user(name: string): User | null {
    return this.#users.get(name) ?? null;
  }

  /** A copy of the permissions of a role, or null if it does not exist. */
  permissions(name: string): Permission[] | null {
    const role = this.#roles.get(name);
    if (role === undefined) return null;
    return name === ROOT ? [ROOT_PERMISSION] : role.keyPermission.slice();
  }

  /** Adds a user. `password` is a hash, and is ignored with `noPassword`. */
  addUser(name: string, password: Uint8Array, noPassword: boolean): Reason | null {
    if (name === "") return "user name empty";
    if (this.#users.has(name)) return "user exists";
    this.#setUser(name, {
      name: encodeUtf8(name),
      password: noPassword ? EMPTY_BYTES : password,
      roles: [],
      options: { noPassword },
    });
    return this.#changed();
  }

  /** Removes a user. */
  deleteUser(name: string): Reason | null {
    if (this.#isEnabled && name === ROOT) return "invalid auth management";
    this.#signOuts.forget(name);
    this.#forgetLogins(name);
    return this.#users.delete(name) ? this.#changed() : "user not found";
  }

  /** Sets a user's password hash. A user created with `noPassword` stays without one. */
  changePassword(name: string, password: Uint8Array): Reason | null {
    const user = this.#users.get(name);
    if (user === undefined) return "user not found";
    const hasNone = user.options?.noPassword === true;
    this.#setUser(name, { ...user, password: hasNone ? user.password : password });
    return this.#changed();
  }

  /** Grants a role to a user. Granting it again changes nothing. */
  grantRole(name: string, role: string): Reason | null {
    const user = this.#users.get(name);
    if (user === undefined) return "user not found";
    if (role !== ROOT && !this.#roles.has(role)) return "role not found";
    if (user.roles.includes(role)) return null;
    this.#users.set(name, { ...user, roles: [...user.roles, role].sort(compareNames) });
    return this.#changed();
  }

  /** Revokes a role from a user. */
  revokeRole(name: string, role: string): Reason | null {
    if (this.#isEnabled && name === ROOT && role === ROOT) return "invalid auth management";
    const user = this.#users.get(name);
    if (user === undefined) return "user not found";
    if (!user.roles.includes(role)) return "role not granted";
    this.#users.set(name, withoutRole(user, role));
    return this.#changed();
  }

  /** Adds a role without permissions. */
  addRole(name: string): Reason | null {
    if (name === "") return "role name empty";
    if (this.#roles.has(name)) return "role exists";
    this.#roles.set(name, { name: encodeUtf8(name), keyPermission: [] });
    return this.#changed();
  }

  /** Deletes a role and revokes it from all users. */
  deleteRole(name: string): Reason | null {
    if (this.#isEnabled && name === ROOT) return "invalid auth management";
    if (!this.#roles.delete(name)) return "role not found";
    for (const [key, user] of this.#users) {
      if (user.roles.includes(name)) this.#users.set(key, withoutRole(user, name));
    }
    return this.#changed();
  }

  /** Grants a permission to a role, replacing any permission for the same interval. */
  grantPermission(name: string, permission: Permission | undefined): Reason | null {
    if (permission === undefined) return "permission not given";
    if (!isInterval(permission)) return "invalid auth management";
    const role = this.#roles.get(name);
    if (role === undefined) return "role not found";
    const { index, isPresent } = findPermission(role.keyPermission, permission);
    const { permType, key, rangeEnd } = permission;
    // Copied, because the bytes are views into the log entry.
    const granted = { permType, key: key.slice(), rangeEnd: rangeEnd.slice() };
    // In place, because a copy for each grant makes filling a large role take minutes.
    role.keyPermission.splice(index, isPresent ? 1 : 0, granted);
    this.#roleKeys.delete(role);
    return this.#changed();
  }

  /** Revokes a role's permission for exactly this interval. */
  revokePermission(name: string, interval: Interval): Reason | null {
    const role = this.#roles.get(name);
    if (role === undefined) return "role not found";
    const { index, isPresent } = findPermission(role.keyPermission, interval);
    if (!isPresent) return "permission not granted";
    role.keyPermission.splice(index, 1);
    this.#roleKeys.delete(role);
    return this.#changed();
  }

  #changed(): null {
    this.#revision++;
    this.#noteChange();
    return null;
  }

  #noteChange(): void {
    this.#version++;
    this.#rights.clear();
    for (const observer of this.#observers) observer();
  }

  /**
   * Writes the whole table, or nothing if it has never changed.
   *
   * Safety: a backup omits the token secret, which would let any reader of the file forge tokens. A
   * restored cluster generates a new one.
   */
  snapshot(writer: ByteWriter, level: number, isBackup: boolean): void {
    if (this.#revision === FIRST_REVISION) return;
    writer.varint(this.#revision);
    writer.varint(this.#users.size);
    for (const name of this.users()) {
      writer.bytes(encodeToBytes(User, this.#users.get(name) as User));
    }
    writer.varint(this.#roles.size);
    for (const name of this.roles()) {
      writer.bytes(encodeToBytes(Role, this.#roles.get(name) as Role));
    }
    if (level < AUTH_LEVEL) return;
    writer.byte(this.#isEnabled ? 1 : 0);
    writer.bytes(isBackup ? EMPTY_BYTES : this.#tokenSecret);
    this.#signOuts.snapshot(writer);
  }

  /**
   * Replaces the table with what `snapshot` wrote. It must be the header's last table, because an
   * unchanged table is written as no bytes.
   */
  restore(reader: ByteReader, level: number): void {
    const secret = this.#tokenSecret;
    this.#users.clear();
    this.#roles.clear();
    this.#logins.clear();
    this.#isEnabled = false;
    this.#tokenSecret = EMPTY_BYTES;
    this.#revision = reader.remaining === 0 ? FIRST_REVISION : reader.varint();
    if (this.#revision !== FIRST_REVISION) this.#restoreTables(reader);
    if (this.#revision !== FIRST_REVISION && level >= AUTH_LEVEL) {
      this.#isEnabled = reader.byte() === 1;
      this.#tokenSecret = reader.bytes().slice();
    }
    this.#signOuts.restore(reader);
    if (!equalBytes(secret, this.#tokenSecret)) this.#scoped.clear();
    this.#noteChange();
  }

  #restoreTables(reader: ByteReader): void {
    for (let left = reader.varint(); left > 0; left--) {
      const user = decode(User, reader.bytes().slice());
      this.#setUser(decodeUtf8(user.name), user);
    }
    for (let left = reader.varint(); left > 0; left--) {
      const role = decode(Role, reader.bytes().slice());
      this.#roles.set(decodeUtf8(role.name), role);
    }
  }
}

/**
 * Derives a login from 53 bits of a SHA-256 digest, which makes accidental collisions negligible.
 */
function loginOf(name: string, password: Uint8Array): number {
  const bytes = encodeUtf8(name);
  const digest = sha256.create().update(encodeUtf8(`${bytes.length} `)).update(bytes)
    .update(password).digest();
  const view = new DataView(digest.buffer);
  const login = (view.getUint32(0) >>> 11) * 2 ** 32 + view.getUint32(4);
  return Math.max(login, Login.Internal + 1);
}

type Interval = Pick<Permission, "key" | "rangeEnd">;

function isInterval({ key, rangeEnd }: Interval): boolean {
  if (key.length === 0) return false;
  return rangeEnd.length === 0 || equalBytes(rangeEnd, FROM_KEY_END) ||
    compareBytes(key, rangeEnd) < 0;
}

/** The position of `interval` among a role's sorted permissions, or where it would be inserted. */
function findPermission(
  sorted: readonly Interval[],
  interval: Interval,
): { index: number; isPresent: boolean } {
  const index = partitionPoint(sorted.length, (i) => compareIntervals(sorted[i], interval) < 0);
  const isPresent = index < sorted.length && compareIntervals(sorted[index], interval) === 0;
  return { index, isPresent };
}

function compareIntervals(a: Interval, b: Interval): number {
  return compareBytes(a.key, b.key) || compareBytes(a.rangeEnd, b.rangeEnd);
}

function withoutRole(user: User, role: string): User {
  return { ...user, roles: user.roles.filter((other) => other !== role) };
}

function sortedNames(table: ReadonlyMap<string, unknown>): string[] {
  return [...table.keys()].sort(compareNames);
}

/** Orders names by their UTF-8 bytes, as etcd does. */
function compareNames(a: string, b: string): number {
  return compareBytes(encodeUtf8(a), encodeUtf8(b));
}
