/**
 * Server settings that end the sessions of a frozen instance. A backend that cannot send keeps its
 * snapshot, which stops VACUUM in the whole database, and a listening one also pins the
 * notification queue.
 * Ref: PostgreSQL manual, `tcp_user_timeout` (version 12) and `idle_session_timeout` (version 14).
 */

/** The server ends a session that is this much later than a running instance would be. */
export const FROZEN_MS = 10_000;
/**
 * The server drops a connection that accepts no data for this long. Longer than a statement's
 * timeout.
 */
const SEND_TIMEOUT_MS = 5_000;

/**
 * An expression that limits blocked sends. Other systems than Linux would log each use as
 * unsupported.
 */
export function limitSends(scope: "transaction" | "session"): string {
  return `CASE WHEN current_setting('tcp_user_timeout', true) IS NOT NULL AND version() LIKE '%linux%'
    THEN set_config('tcp_user_timeout', '${SEND_TIMEOUT_MS}', ${scope === "transaction"}) END`
    .replace(/\s+/g, " ");
}

/**
 * Expressions that end a transaction whose client's machine has vanished. If a statement arrives
 * without its commit, the session holds its locks and counts as active, so neither
 * `statement_timeout` nor an idle timeout ends it. Systems send at most 10 probes by default, so
 * the server notices within 25 s.
 */
export const PROBE_CLIENT: string = "set_config('tcp_keepalives_idle', '5', true), " +
  "set_config('tcp_keepalives_interval', '2', true)";

/**
 * A statement that limits how long the session may be idle, unless the operator has set a limit.
 */
export function limitIdleSession(timeoutMs: number): string {
  return `SELECT set_config('idle_session_timeout', '${timeoutMs}', false)
    WHERE current_setting('idle_session_timeout', true) = '0'`;
}

/**
 * A statement that returns whether the connection is direct, and if so limits its idle time. A
 * pooler's sessions serve other clients too.
 *
 * @param processId The server process that the handshake named.
 */
export function setUpIfDirect(processId: number, idleTimeoutMs: number): string {
  const isDirect = `pg_backend_pid() = ${Number(processId) || 0}`;
  return `SELECT ${isDirect}, (${limitIdleSession(idleTimeoutMs)} AND ${isDirect})`;
}
