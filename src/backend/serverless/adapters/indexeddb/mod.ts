/**
 * IndexedDB as the database of a serverless store. The tabs and workers of a site share it, with
 * locks, elections and watches, and need no server.
 *
 * @module
 */
export * from "../common_exports.ts";
export { indexedDbDatabase, type IndexedDbOptions } from "./indexeddb_database.ts";
