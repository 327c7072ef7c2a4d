/**
 * The tables of the PostgreSQL adapter, and their row security.
 *
 * Providers such as Supabase grant every new table to a role that serves anonymous web requests.
 * The owner bypasses row security, and a policy admits the other roles that can be running
 * instances: those that logged in themselves, unless their grants may come from default privileges.
 */

/** The qualified names of the tables. */
export interface Tables {
  readonly stores: string;
  readonly log: string;
  readonly mail: string;
  readonly objects: string;
}

/** The policy that marks a table as secured, so that an operator's later changes stay. */
const POLICY = "kvorum_instances";

/** Finds the schemas whose store the search path does not reach. */
export const HIDDEN_TABLES = `SELECT relnamespace::regnamespace::text AS schema FROM pg_class
  WHERE relname = 'kvorum_stores' AND relkind = 'r' AND NOT pg_table_is_visible(oid) ORDER BY oid`;

/** @param schema A checked name, or undefined for the connection's search path. */
export function tablesIn(schema: string | undefined): Tables {
  const prefix = schema === undefined ? "kvorum_" : `"${schema}".kvorum_`;
  return {
    stores: `${prefix}stores`,
    log: `${prefix}log`,
    mail: `${prefix}mail`,
    objects: `${prefix}objects`,
  };
}

/** The rows of `pg_class` for the tables that have never been secured. */
export function exposedTables(tables: Tables): string {
  return `pg_class WHERE oid = ANY('{${
    Object.values(tables).join().replaceAll('"', '\\"')
  }}'::regclass[])
    AND NOT relrowsecurity
    AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = pg_class.oid AND polname = '${POLICY}')`;
}

/**
 * Creates and secures the tables. Without the lock, concurrent `CREATE TABLE IF NOT EXISTS` can
 * fail.
 */
export function createTables(schema: string | undefined): string {
  const tables = tablesIn(schema);
  // Even with IF NOT EXISTS, CREATE SCHEMA requires a privilege on the database.
  const createSchema = schema === undefined ? "" : `
    IF to_regnamespace('"${schema}"') IS NULL THEN CREATE SCHEMA IF NOT EXISTS "${schema}"; END IF;`;
  return `DO $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('kvorum'));
    ${createSchema}
    CREATE TABLE IF NOT EXISTS ${tables.stores} (
      store text PRIMARY KEY,
      tip_index bigint NOT NULL DEFAULT 0,
      tip_id text NOT NULL DEFAULT '',
      generation bigint NOT NULL DEFAULT 0,
      snapshot_index bigint NOT NULL DEFAULT 0,
      manifest text NOT NULL DEFAULT ''
    );
    CREATE TABLE IF NOT EXISTS ${tables.log} (
      store text, index bigint, time_ms bigint NOT NULL, bytes bytea NOT NULL, PRIMARY KEY (store, index)
    );
    CREATE TABLE IF NOT EXISTS ${tables.mail} (
      store text, id text, bytes bytea NOT NULL, PRIMARY KEY (store, id)
    );
    CREATE TABLE IF NOT EXISTS ${tables.objects} (
      store text, name text, bytes bytea NOT NULL, PRIMARY KEY (store, name)
    );
    ${enableRowSecurity(tables, "")}
  END $$`;
}

/** Row security does not cover TRUNCATE, triggers and foreign keys, so those grants are revoked. */
export function enableRowSecurity(tables: Tables, forEachTable: string): string {
  return `DECLARE target record; defaults name[]; grantee name; is_public boolean; BEGIN
    FOR target IN SELECT oid::regclass AS name, relowner, relnamespace, relacl
      FROM ${exposedTables(tables)}
    LOOP
      defaults := ARRAY(
        SELECT DISTINCT rolname FROM pg_default_acl, aclexplode(defaclacl) AS acl, pg_roles
        WHERE defaclobjtype = 'r' AND defaclrole = target.relowner
          AND defaclnamespace IN (0, target.relnamespace)
          AND pg_roles.oid = acl.grantee AND acl.grantee <> target.relowner);
      is_public := EXISTS (SELECT FROM aclexplode(target.relacl) AS acl WHERE acl.grantee = 0);
      EXECUTE format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY', target.name);
      EXECUTE format('DROP POLICY IF EXISTS ${POLICY} ON %s', target.name);
      EXECUTE format($p$CREATE POLICY ${POLICY} ON %s USING (
        %L::boolean AND current_user = session_user AND NOT EXISTS (
          SELECT FROM pg_roles WHERE rolname = ANY(%L::name[]) AND pg_has_role(oid, 'USAGE')))$p$,
        target.name, NOT is_public, defaults);
      EXECUTE format('REVOKE TRUNCATE, TRIGGER, REFERENCES ON %s FROM PUBLIC', target.name);
      FOREACH grantee IN ARRAY defaults LOOP
        EXECUTE format('REVOKE TRUNCATE, TRIGGER, REFERENCES ON %s FROM %I', target.name, grantee);
      END LOOP;
      ${forEachTable}
    END LOOP;
  END;`;
}
