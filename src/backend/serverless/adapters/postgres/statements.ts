/**
 * The SQL of the PostgreSQL adapter. `$1` is always the store's name.
 *
 * Each operation locks rows in one statement, so it takes one round trip and holds no lock while an
 * instance is frozen. None depends on session state, which makes them safe behind a transaction
 * pooler.
 *
 * While a synchronous standby is away, a commit waits without limit and outlives its connection. So
 * each write either does not wait for the standby, or holds a lock on which the next one times out.
 */
import { BYTES_PER_READ_MAX } from "../../database.ts";
import { exposedTables, type Tables } from "./tables.ts";

/** Entries in one read. */
export const ENTRIES_PER_READ_MAX = 1_000;

/**
 * An ordered append is declined if its writer would miss more entries. This bounds the response.
 */
const MISSED_ENTRIES_MAX = 500;

/** Barriers of one store that commit side by side, and so can wait for an absent standby. */
const BARRIER_LOCKS = 8;

const NOW_MS = "floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint";
/**
 * When the server last started, if it has synchronous standbys. After the crash of one backend it
 * recovers under the same postmaster, and only the reset of its statistics shows that.
 */
const RESTARTED_MS = `CASE WHEN current_setting('synchronous_standby_names') <> ''
    AND current_setting('synchronous_commit') <> 'local'
  THEN ceil(extract(epoch FROM
    greatest(pg_postmaster_start_time(), pg_stat_get_bgwriter_stat_reset_time())) * 1000)::bigint END`;
/**
 * Stands for the timeline on a server that refuses to tell it. The start time identifies the
 * server's process, so it differs after each failover, but also after a harmless restart.
 */
const SERVER_RUN = "(extract(epoch FROM pg_postmaster_start_time()) * 1e6)::bigint::text";
/**
 * The server's timeline, which each promotion of a standby changes. It is used only if every role
 * may read it, as by default, or two roles would each take the other's record for a failover.
 */
const TIMELINE =
  `CASE WHEN has_function_privilege('public', 'pg_current_wal_lsn()'::regprocedure, 'EXECUTE')
    AND has_function_privilege('public', 'pg_walfile_name(pg_lsn)'::regprocedure, 'EXECUTE')
  THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) ELSE ${SERVER_RUN} END`;
/** Keeps a server with `synchronous_commit = off` from acknowledging what a crash would lose. */
const DURABLE = `CASE current_setting('synchronous_commit') WHEN 'off'
  THEN set_config('synchronous_commit', 'on', true) END`;
/** A true condition that makes the commit asynchronous, for writes whose loss is harmless. */
const NOT_DURABLE = "(SELECT set_config('synchronous_commit', 'off', true)) IS NOT NULL";

/**
 * A condition on a row of the log. Every entry holds its id, with its length, from its second byte
 * on.
 */
function startsWithId(parameter: string): string {
  return `substring(bytes FROM 2 FOR length(${parameter}::bytea)) = ${parameter}`;
}

/**
 * Tells whether the server is a standby. It also ends its own session if that is read-only only by
 * a default of its database or role which has since been removed: a session keeps the defaults of
 * its start, and a pooler keeps the session.
 *
 * Why not `SET`: that would also override a later read-only setting of the whole server.
 */
export const CHECK_SESSION = `SELECT pg_is_in_recovery() AS is_standby, (
  SELECT pg_terminate_backend(pg_backend_pid()) FROM pg_settings
  WHERE name = 'default_transaction_read_only' AND setting = 'on'
    AND source IN ('global', 'database', 'user', 'database user') AND NOT coalesce((
      SELECT split_part(config, '=', 2)::boolean
      FROM pg_db_role_setting, unnest(setconfig) AS config
      WHERE starts_with(config, 'default_transaction_read_only=')
        AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
        AND setrole IN (0, (SELECT oid FROM pg_roles WHERE rolname = session_user))
      ORDER BY setrole DESC, setdatabase DESC LIMIT 1), false))`;

/** The name of a statement. */
export type StatementName =
  | "addStore"
  | "read"
  | "append"
  | "appendOrdered"
  | "readMissed"
  | "announce"
  | "confirm"
  | "recordTimeline"
  | "post"
  | "postBarrier"
  | "trim"
  | "notify"
  | "readSnapshot"
  | "publishSnapshot"
  | "putObject"
  | "getObjects"
  | "listObjects"
  | "deleteObjects";

/**
 * @param channel The channel on which `announce` sends `store index entryId`.
 * @param readsTimeline False for a server that refuses to tell its timeline.
 */
export function statementsFor(
  tables: Tables,
  channel: string,
  readsTimeline = true,
): Record<StatementName, string> {
  const { stores, log, mail, objects } = tables;
  const ofPrimary = readsTimeline ? TIMELINE : SERVER_RUN;
  // A standby has no timeline of its own yet.
  const timeline = `CASE WHEN NOT pg_is_in_recovery() THEN ${ofPrimary} END`;
  const isSameTimeline = `($7::text IS NULL OR ${timeline} = $7)`;
  // The recorded timeline is an object of the store '', which no store can be named. A role that
  // cannot record one takes no locks either, so it sees the current one as recorded.
  const recordedTimeline = `CASE WHEN has_table_privilege('${objects}', 'INSERT')
    THEN (SELECT encode(bytes, 'escape') FROM ${objects} WHERE store = '' AND name = $1)
    ELSE ${timeline} END`;
  // The entries of one response. `length` does not fetch a large value.
  const entriesWhere = (condition: string, countMax: number) => `(
      SELECT index, time_ms, bytes,
        sum(length(bytes)) OVER (ORDER BY index ROWS UNBOUNDED PRECEDING) - length(bytes) AS bytes_before
      FROM ${log} WHERE store = $1 AND ${condition} ORDER BY index LIMIT ${countMax}
    ) AS entries WHERE bytes_before < ${BYTES_PER_READ_MAX}`;
  // $3: the manifest of the snapshot that allows a deletion, or null.
  const mayCleanUp =
    `($3::text IS NULL OR EXISTS (SELECT FROM ${stores} WHERE store = $1 AND manifest = $3))`;
  const statements: Record<StatementName, string> = {
    addStore: `INSERT INTO ${stores} (store) VALUES ($1) ON CONFLICT DO NOTHING`,

    // $2: the first index. A standby may lag, so it reports itself in place of the tip.
    // Row security hides rows without an error, which would look like an empty store.
    read: `
      SELECT CASE WHEN pg_is_in_recovery() THEN 'standby'
          WHEN tip_index IS NULL AND row_security_active('${stores}') THEN 'hidden'
          WHEN current_setting('transaction_read_only') = 'on' THEN 'read-only tip' ELSE 'tip' END AS kind,
        coalesce(tip_index, 0) AS index, coalesce(tip_id, '') AS id, ${NOW_MS} AS time_ms,
        NULL::bytea AS bytes, CASE WHEN tip_index >= $2 THEN ${RESTARTED_MS} END AS restarted_ms,
        ${timeline} AS timeline, ${recordedTimeline} AS recorded_timeline
      FROM (SELECT) AS one LEFT JOIN ${stores} ON store = $1
      UNION ALL (
        SELECT 'entry', index, '', time_ms, bytes, NULL, NULL, NULL
        FROM ${entriesWhere("index >= $2", ENTRIES_PER_READ_MAX)}
      )
      UNION ALL (SELECT 'mail', 0, id, 0, bytes, NULL, NULL, NULL FROM ${mail} WHERE store = $1 LIMIT 64)
      ORDER BY index`,

    // $2, $3: the expected tip's index and id. $4, $5: the entry's id and bytes. $6: mail ids.
    // $7: the timeline in which the writer has read that tip, or null.
    append: `
      WITH moved AS (
        UPDATE ${stores} SET tip_index = tip_index + 1, tip_id = $4
        WHERE store = $1 AND ${isSameTimeline} AND tip_index = $2 AND tip_id = $3
        RETURNING tip_index, ${NOW_MS} AS time_ms
      ), added AS (
        INSERT INTO ${log} SELECT $1, tip_index, time_ms, $5 FROM moved
      ), taken AS (
        DELETE FROM ${mail} WHERE store = $1 AND id = ANY($6) AND EXISTS (SELECT FROM moved)
      )
      SELECT time_ms, ${DURABLE} FROM moved`,

    // The parameters of `append`, and $8, $9: the bytes that name entry $2, and its time if that is
    // part of its id. Only the locked row is current after a wait; other rows are as the statement
    // began. Writers queue for the advisory lock in order, whereas all would race for the row after
    // each commit.
    appendOrdered: `
      WITH previous AS (
        SELECT tip_id AS id FROM ${stores}
        WHERE store = $1 AND tip_index BETWEEN $2 AND $2 + ${MISSED_ENTRIES_MAX}
          AND (tip_index = $2 AND tip_id = $3 OR EXISTS (
            SELECT FROM ${log} WHERE store = $1 AND index = $2 AND ${startsWithId("$8")}
              AND time_ms = coalesce($9, time_ms)))
          AND ${isSameTimeline}
          AND (SELECT pg_advisory_xact_lock(hashtext('${stores}'), hashtext($1))) IS NOT NULL
        FOR NO KEY UPDATE
      ), moved AS (
        UPDATE ${stores} SET tip_index = tip_index + 1, tip_id = $4::text || '@' || ${NOW_MS}
        FROM previous WHERE store = $1
        RETURNING tip_index, tip_id, split_part(tip_id, '@', 2)::bigint AS time_ms, id AS previous_id
      ), added AS (
        INSERT INTO ${log}
        SELECT $1, tip_index, time_ms, $5::bytea || convert_to(previous_id, 'UTF8') FROM moved
      ), taken AS (
        DELETE FROM ${mail} WHERE store = $1 AND id = ANY($6) AND EXISTS (SELECT FROM moved)
      )
      SELECT tip_index, tip_id, time_ms, ${DURABLE} FROM moved`,

    // $2: the writer's last entry. $3, $4: the bytes that name its new entry, and that entry's
    // length. Of its own entry, the writer needs only what the database has added.
    readMissed: `
      (
        SELECT CASE WHEN ${startsWithId("$3")} THEN 'own' ELSE 'entry' END, index::text, time_ms,
          CASE WHEN ${startsWithId("$3")} THEN substring(bytes FROM $4::int + 1) ELSE bytes END
        FROM ${entriesWhere("index > $2", MISSED_ENTRIES_MAX + 1)} ORDER BY entries.index
      )
      UNION ALL (SELECT 'mail', id, 0, bytes FROM ${mail} WHERE store = $1 LIMIT 64)`,

    // $2: the entry's id. If the tip has moved past that entry, its writer announces the newer one.
    // A transaction that notifies holds one lock for the whole server until its commit ends, so
    // this runs after the append's commit, and does not wait for the disk or a standby.
    announce: `
      SELECT pg_notify('${channel}', concat_ws(' ', store, tip_index, tip_id)),
        set_config('lock_timeout', '1s', true)
      FROM ${stores} WHERE store = $1 AND split_part(tip_id, '@', 1) = $2 AND ${NOT_DURABLE}`,

    // A commit that changes nothing. When it succeeds, the standby has all earlier ones too.
    confirm: `UPDATE ${stores} SET tip_id = tip_id WHERE store = $1 RETURNING ${DURABLE}`,

    recordTimeline: `
      INSERT INTO ${objects} SELECT '', $1, decode($2, 'escape')
      WHERE ${timeline} = $2 AND ${NOT_DURABLE}
      ON CONFLICT (store, name) DO UPDATE SET bytes = excluded.bytes`,

    // Mail with one id always has the same bytes.
    post: `INSERT INTO ${mail} SELECT $1, $2, $3 WHERE ${NOT_DURABLE} ON CONFLICT DO NOTHING`,

    postBarrier: `
      INSERT INTO ${mail} SELECT $1::text, $2::text, $3 FROM pg_advisory_xact_lock(
        hashtext('kvorum barrier ' || abs(hashtext($2) % ${BARRIER_LOCKS})), hashtext($1))
      ON CONFLICT (store, id) DO UPDATE SET bytes = excluded.bytes RETURNING ${DURABLE}`,

    trim:
      `DELETE FROM ${log} WHERE store = $1 AND index <= $2 AND ${mayCleanUp} AND ${NOT_DURABLE}`,

    notify: `SELECT $1::text, pg_notify('${channel}', $2)`,

    // may_secure is null if all tables are secured.
    readSnapshot: `
      SELECT generation, snapshot_index, manifest, may_secure
      FROM (SELECT bool_and(pg_has_role(relowner, 'USAGE')) AS may_secure FROM ${
        exposedTables(tables)
      }) AS exposed
      LEFT JOIN ${stores} ON store = $1`,

    // $5: the snapshot's objects.
    publishSnapshot: `
      UPDATE ${stores} SET generation = $2, snapshot_index = $3, manifest = $4
      WHERE store = $1 AND generation = $2::bigint - 1
        AND NOT EXISTS (SELECT unnest($5::text[]) EXCEPT SELECT name FROM ${objects} WHERE store = $1)
      RETURNING ${DURABLE}`,

    putObject: `
      INSERT INTO ${objects} SELECT $1::text, $2, $3
      FROM pg_advisory_xact_lock(hashtext('kvorum'), hashtext($1))
      ON CONFLICT DO NOTHING RETURNING ${DURABLE}`,

    getObjects: `SELECT name, bytes FROM ${objects} WHERE store = $1 AND name = ANY($2)`,

    listObjects: `SELECT name FROM ${objects} WHERE store = $1`,

    deleteObjects:
      `DELETE FROM ${objects} WHERE store = $1 AND name = ANY($2) AND ${mayCleanUp} AND ${NOT_DURABLE}`,
  };
  // Through a pooler, the text is sent with every call.
  for (const name of ["read", "append", "appendOrdered", "readMissed", "announce"] as const) {
    statements[name] = statements[name].replace(/\s+/g, " ");
  }
  return statements;
}
