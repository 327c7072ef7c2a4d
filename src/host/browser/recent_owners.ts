/**
 * The database that every sign-out deletes. It holds the list of owners whose copies this browser
 * stores, the most recent first, and the sign-in records.
 */
import { get, keys, set, type UseStore } from "idb-keyval";
import { UnconfirmedError } from "../../storage/web/early_commit.ts";
import { databaseNames, deleteDatabase, eraseDatabase, openDatabase } from "./databases.ts";
import { databaseOf, ownersDatabaseOf } from "./names.ts";

/** Copies per replica name. Opening another one deletes the least recently opened. */
const COPIES_MAX = 8;
const KEY = "owners";
const SIGN_IN_PREFIX = "signed in ";

/** This tab's running updates. They continue after a sign-out. */
const updates = new Set<Promise<unknown>>();

/** An entry of the list. */
export interface RecentOwner {
  readonly owner: string;
  /** The user name, or an empty string if it is not known. */
  readonly user: string;
}

/** Returns the list. */
export async function recentOwners(name: string): Promise<readonly RecentOwner[]> {
  return await read(name, (store) => get<RecentOwner[]>(KEY, store)) ?? [];
}

/** Returns undefined if the database does not exist, or another tab deletes it while it opens. */
async function read<T>(
  name: string,
  query: (store: UseStore) => Promise<T>,
): Promise<T | undefined> {
  const database = ownersDatabaseOf(name);
  if (!(await databaseNames()).includes(database)) return undefined;
  const store = await openDatabase(database);
  try {
    return store.isGone ? undefined : await query(store.use).finally(() => store.close());
  } catch (error) {
    // Without a failed request, the page was in the back/forward cache during the read.
    const { cause } = error as Error;
    if (!(cause instanceof UnconfirmedError) || cause.cause !== null) throw error;
    return await read(name, query);
  }
}

/** Puts an owner first, and deletes the copies that are `outdated` or exceed the limit. */
export function rememberOwner(
  name: string,
  entry: RecentOwner,
  outdated: (entry: RecentOwner) => boolean,
): Promise<void> {
  return tracked(putFirst(name, entry, outdated));
}

/** Returns a sign-in record, which exists until the next sign-out. Tabs reuse an existing one. */
export function recordSignIn(name: string): Promise<string> {
  return tracked(findOrAddSignIn(name));
}

/** Returns the sign-in records. Tabs that open at the same time may each have added one. */
export async function signInRecords(name: string): Promise<string[]> {
  const all = await read(name, keys<string>) ?? [];
  return all.filter((key) => key.startsWith(SIGN_IN_PREFIX));
}

async function findOrAddSignIn(name: string): Promise<string> {
  const [existing] = await signInRecords(name);
  if (existing !== undefined) return existing;
  const record = SIGN_IN_PREFIX + crypto.randomUUID();
  const store = await openDatabase(ownersDatabaseOf(name));
  await set(record, true, store.use).finally(() => store.close());
  return record;
}

function tracked<T>(work: Promise<T>): Promise<T> {
  const update = work.finally(() => updates.delete(update));
  updates.add(update);
  return update;
}

/** Waits for this tab's updates, and deletes the list if none of its copies exists. */
export async function deleteUnusedOwners(name: string): Promise<void> {
  await Promise.allSettled(updates);
  const owners = await recentOwners(name);
  const databases = await databaseNames();
  if (owners.some(({ owner }) => databases.includes(databaseOf(name, owner)))) return;
  if (databases.includes(ownersDatabaseOf(name))) await deleteDatabase(ownersDatabaseOf(name));
}

async function putFirst(
  name: string,
  { owner, user }: RecentOwner,
  outdated: (entry: RecentOwner) => boolean,
): Promise<void> {
  const before = await recentOwners(name);
  const known = before.find((entry) => entry.owner === owner);
  const others = before.filter((entry) => entry !== known && !outdated(entry));
  const after = [{ owner, user: user || (known?.user ?? "") }, ...others].slice(0, COPIES_MAX);
  const dropped = before.filter((entry) =>
    entry === known ? outdated(entry) : !after.includes(entry)
  );
  await Promise.all(dropped.map(async (entry) => {
    const erasure = await eraseDatabase(databaseOf(name, entry.owner));
    // A worker that is still running stores its copy again, so a later open has to erase it too.
    if (erasure !== "deleted" && entry !== known) after.push(entry);
  }));
  if (JSON.stringify(after) === JSON.stringify(before)) return;
  const store = await openDatabase(ownersDatabaseOf(name));
  await set(KEY, after, store.use).finally(() => store.close());
}
