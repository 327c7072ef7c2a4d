/**
 * Tracks which of a session's calls use each lock key. A session has one key per lock, so its calls
 * share that key.
 *
 * Safety: a failed call may delete the key only if no other call holds or awaits the lock with it.
 */

/** The calls that use one key. */
interface Users {
  pendingCount: number;
  /** The fencing token while a call holds the lock, and otherwise null. */
  heldToken: number | null;
  /** Whether a put of the key has failed, and may still arrive. */
  hasFailedPut: boolean;
  /** Whether several calls have used the key at once. */
  wasShared?: boolean;
}

/** The calls that use each lock key, by session and then by key. */
const sessions = /* @__PURE__ */ new WeakMap<object, Map<string, Users>>();

/** Records that a call begins to acquire a lock. */
export function beginAcquire(session: object, key: string): void {
  update(session, key, (users) => {
    users.wasShared ||= users.pendingCount > 0 || users.heldToken !== null;
    users.pendingCount++;
  });
}

/**
 * Records that a call has finished trying to acquire a lock.
 * @param token The fencing token, or null if the call did not acquire the lock.
 */
export function endAcquire(session: object, key: string, token: number | null): void {
  update(session, key, (users) => {
    users.pendingCount--;
    if (token !== null) users.heldToken = Math.max(token, users.heldToken ?? 0);
  });
}

/** Records that a put of the key has an unknown outcome. */
export function noteFailedPut(session: object, key: string): void {
  update(session, key, (users) => users.hasFailedPut = true);
}

/** Records that the lock key with this fencing token is being deleted. */
export function noteRelease(session: object, key: string, token: number): void {
  update(session, key, (users) => {
    if (users.heldToken === token) users.heldToken = null;
  });
}

/** The calls that hold or await a lock with this key. */
export function usersOf(session: object, key: string): Readonly<Users> {
  return sessions.get(session)?.get(key) ??
    { pendingCount: 0, heldToken: null, hasFailedPut: false };
}

function update(session: object, key: string, change: (users: Users) => void): void {
  const byKey = sessions.get(session) ?? new Map<string, Users>();
  sessions.set(session, byKey);
  const users = usersOf(session, key);
  change(users);
  if (users.pendingCount === 0 && users.heldToken === null) byKey.delete(key);
  else byKey.set(key, users);
}
