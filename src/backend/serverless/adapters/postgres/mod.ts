/**
 * PostgreSQL as the database of a serverless store, for Deno, Node and Bun. `postgresDatabase`
 * implements `SharedDatabase` with one statement per call, over a pool that closes idle
 * connections.
 *
 * @module
 */
export * from "../common_exports.ts";
export type { PostgresOptions, PostgresPool, PostgresPoolClient } from "./options.ts";
export { postgresDatabase } from "./postgres_database.ts";
