/**
 * Kvorum without servers: a store whose log is a shared database, such as Deno KV, PostgreSQL or
 * SQLite. Instances need no connection to each other, and may start, freeze and stop at any time.
 * This module also exports the client and its recipes.
 *
 * `openStore` serves a `SharedLog`, which applies the entries of a `SharedDatabase` to its own
 * state machine: `LogWriter` appends, `LogReader` catches up, and `ReadBarrier` decides when a read
 * must wait.
 *
 * @module
 */
export * from "./client.ts";
export * from "../host/serverless/mod.ts";
