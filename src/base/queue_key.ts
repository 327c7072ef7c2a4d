/**
 * The names of _queue entries_: the keys with which clients hold or await a lock, a permit or a
 * leadership. Clients and servers must agree on them, because data may share a queue's prefix.
 *
 * Safety: every etcd client's entries must be recognized. They are named after their lease, in
 * hexadecimal (Go, the lock service) or decimal (npm's etcd3), or are those of a read-write lock.
 */

const READ_OR_WRITE = /\/(read|write)\/\d{19,}$/;
const JOB_CLAIM = /\/hands\/(\d{5}\/)?\d{16,23}\.\d+$/;
const NUMBER = /^-?[0-9a-f]{1,20}$/;

/** The folders that hold the entries of the queue with this prefix, which ends with a slash. */
export function queueFolders(prefix: string): string[] {
  return [prefix, `${prefix}read/`, `${prefix}write/`];
}

/** A key up to and including its last slash. */
export function folderOf(key: string): string {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

/** Whether a key with this lease is named like a holder or waiter of a lock. */
export function isQueueKey(key: string, lease: bigint): boolean {
  const start = key.lastIndexOf("/") + 1;
  if (lease === 0n || start === 0) return false;
  return isNamedAfter(lease, key.slice(start)) || READ_OR_WRITE.test(key);
}

/**
 * Whether a key with this lease keeps other clients out: it is a queue entry, or a worker's claim
 * of a job. No wall clock may end such a key's lease.
 */
export function isExclusiveKey(key: string, lease: bigint): boolean {
  return isQueueKey(key, lease) || lease !== 0n && JOB_CLAIM.test(key) && key.includes("__");
}

/** Whether a key below `prefix` is an entry of the queue at `prefix`, and not of a nested queue. */
export function isKeyOfQueue(key: string, lease: bigint, prefix: string): boolean {
  if (lease === 0n) return false;
  const rest = key.slice(prefix.length);
  return isNamedAfter(lease, rest) || `/${rest}`.search(READ_OR_WRITE) === 0;
}

function isNamedAfter(lease: bigint, name: string): boolean {
  return NUMBER.test(name) &&
    [BigInt.asIntN(64, lease), BigInt.asUintN(64, lease)]
      .some((id) => name === id.toString(16) || name === id.toString());
}
